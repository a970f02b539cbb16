//! From a command line, files and variables to what is submitted.

use super::*;
use firesteel_common::settings::STORE;
use firesteel_common::{ExecutorCount, Program, Resources};
use std::ffi::OsString;

fn resolved(line: &str, file: &str, environment: Option<&str>) -> Result<Settings, Failure> {
    let cli = crate::cli::parse(format!("submit {line}").split_whitespace().map(OsString::from)).unwrap();
    let properties = parse_properties("p.conf", file)?;
    let program = Program { pyspark: None, name: "job".into(), arguments: vec![], files: vec![] };
    let resource = cli.submission.words[0].to_string_lossy().into_owned();
    let kind = match resource.as_str() {
        "job" => ApplicationKind::Program(program),
        _ => ApplicationKind::Sql,
    };
    let set = |variable: &str| environment.filter(|_| variable == "FIRESTEEL_MASTER").map(str::to_owned);
    let sources = Sources { file: properties, environment: super::environment(set), ..Default::default() };
    resolve(&cli.common, &cli.submission, &sources, kind, &resource)
}

fn message(line: &str, file: &str) -> String {
    resolved(line, file, Some("firesteel://h")).unwrap_err().message
}

#[test]
fn the_built_in_values_are_modest() {
    let settings = resolved("x.sql", "", Some("firesteel://h")).unwrap();
    assert_eq!(settings.spec.executors, ExecutorCount::Exactly(2));
    assert_eq!(settings.spec.executor, Resources::new(1, 1024));
    assert_eq!(settings.spec.driver, Resources::new(0, 512));
    assert_eq!(settings.spec.deploy_mode, DeployMode::Client);
    assert_eq!(settings.spec.name, "x.sql");
}

#[test]
fn a_program_takes_a_core_and_no_executor_unless_it_is_told() {
    let h = Some("firesteel://h");
    let settings = resolved("job", "", h).unwrap();
    assert_eq!(settings.spec.executors, ExecutorCount::Exactly(0));
    assert_eq!(settings.spec.driver, Resources::new(1, 512));
    assert_eq!(settings.spec.name, "job");
    let settings = resolved("--driver-cores 0 --total-executor-cores 2 job", "", h).unwrap();
    assert_eq!(settings.spec.executors, ExecutorCount::TotalCores(2));
    assert_eq!(settings.spec.driver.cores, 0);
    assert_eq!(resolved("job", "spark.executor.instances 3", h).unwrap().spec.executor_target(), 3);
}

#[test]
fn flags_beat_conf_beats_file_beats_environment() {
    let file = "spark.executor.memory 3g\nspark.executor.cores=3\nfiresteel.driver.memory = 3g\nspark.master spark://file:1";
    let line = "--executor-memory 5g --conf spark.executor.memory=4g --conf spark.executor.cores=4 x.sql";
    let settings = resolved(line, file, Some("firesteel://env:1")).unwrap();
    assert_eq!(settings.spec.executor, Resources::new(4, 5 * 1024));
    assert_eq!(settings.spec.driver.memory_mib, 3 * 1024);
    assert_eq!(settings.master().unwrap().to_string(), "firesteel://file:1");
    let line = "--master firesteel://flag:1 x.sql";
    assert_eq!(resolved(line, file, None).unwrap().master().unwrap().to_string(), "firesteel://flag:1");
    assert_eq!(
        resolved("x.sql", "", Some("firesteel://env:1")).unwrap().master().unwrap().to_string(),
        "firesteel://env:1"
    );
}

#[test]
fn the_last_of_several_values_counts_whatever_its_spelling() {
    let settings = resolved(
        "--master firesteel://h --conf spark.executor.cores=4 --conf firesteel.executor.cores=2 x.sql",
        "",
        None,
    );
    assert_eq!(settings.unwrap().spec.executor.cores, 2);
}

#[test]
fn only_what_has_no_flag_travels_to_the_driver() {
    let settings = resolved(
        "--conf firesteel.a=1 --conf datafusion.format.null=x=y --conf firesteel.executor.cores=2 --conf spark.eventLog.enabled=true job",
        "firesteel.a 7\nfiresteel.speculation false\nfiresteel.master.port 1\nfiresteel.worker.cores 2",
        Some("firesteel://h"),
    )
    .unwrap();
    let conf: Vec<_> = settings.spec.conf.iter().map(|(k, v)| (k.as_str(), v.as_str())).collect();
    assert_eq!(
        conf,
        [
            ("datafusion.format.null", "x=y"),
            ("firesteel.a", "1"),
            ("firesteel.speculation", "false"),
            ("spark.eventLog.enabled", "true")
        ]
    );
}

#[test]
fn supervision_is_for_cluster_mode() {
    let h = Some("firesteel://h");
    let supervise =
        |line: &str, file: &str| resolved(line, file, h).map(|s| (s.spec.supervise, s.ignored.len()));
    assert_eq!(supervise("--deploy-mode cluster --supervise x.sql", ""), Ok((true, 0)));
    assert_eq!(supervise("--deploy-mode cluster x.sql", "spark.driver.supervise true"), Ok((true, 0)));
    assert_eq!(supervise("--deploy-mode cluster x.sql", ""), Ok((false, 0)));
    // A file that is shared with cluster-mode submissions.
    assert_eq!(supervise("x.sql", "spark.driver.supervise true"), Ok((false, 1)));
    assert!(message("--supervise x.sql", "").contains("--supervise needs --deploy-mode cluster"));
    assert!(message("x.sql", "spark.driver.supervise perhaps").starts_with("p.conf:1: \"perhaps\""));
}

#[test]
fn the_number_of_executors_comes_from_one_layer() {
    let h = Some("firesteel://h");
    let settings = resolved("--num-executors 3 x.sql", "spark.cores.max 8", h).unwrap();
    assert_eq!(settings.spec.executors, ExecutorCount::Exactly(3));
    let settings = resolved("x.sql", "spark.cores.max 8", h).unwrap();
    assert_eq!(settings.spec.executors, ExecutorCount::TotalCores(8));
    let error = message("x.sql", "spark.cores.max 8\nspark.executor.instances 2");
    assert_eq!(error, "p.conf:2 and p.conf:1 contradict each other");
}

#[test]
fn errors_name_where_the_value_was_written() {
    assert!(message("x.sql", "\n# c\nspark.executor.memory lots").starts_with("p.conf:3: \"lots\""));
    assert!(
        message("--conf spark.executor.cores=x x.sql", "").starts_with("--conf spark.executor.cores: \"x\"")
    );
    assert!(message("x.sql", "spark.submit.deployMode yarn").starts_with("p.conf:1: \"yarn\""));
    assert!(message("x.sql", "lonely").starts_with("p.conf:1: expected NAME=VALUE"));
    assert!(
        message("x.sql", "executor.memory 1g").contains("p.conf:1: \"executor.memory\" is not a setting")
    );
    assert!(message("--conf novalue x.sql", "").contains("is not KEY=VALUE"));
    assert!(message("--executor-cores 0 x.sql", "").contains("at least one core"));
}

#[test]
fn what_cannot_work_is_refused() {
    assert!(message("--detach x.sql", "").contains("--detach needs --deploy-mode cluster"));
    let error = resolved("x.sql", "", None).unwrap().master().unwrap_err();
    assert_eq!(error.message, "no master given");
    let no_url = resolved("--master h:7077 x.sql", "", None).unwrap().master().unwrap_err();
    assert!(no_url.message.contains("no scheme"), "{}", no_url.message);
}

#[test]
fn commands_find_their_master_in_the_same_places() {
    let cli = crate::cli::parse(["submit", "list"].map(OsString::from)).unwrap();
    let file = parse_properties("p", "spark.master spark://file:1").unwrap();
    let defaults = parse_properties("d", "firesteel.master firesteel://default:1").unwrap();
    let url = |file: &[Property], env: Option<&str>, defaults: &[Property]| {
        let environment =
            environment(|variable| env.filter(|_| variable == "FIRESTEEL_MASTER").map(str::to_owned));
        let sources =
            Sources { file: file.to_vec(), environment, defaults: defaults.to_vec(), ..Default::default() };
        resolve_master(&cli.common, &sources).map(|url| url.to_string())
    };
    assert_eq!(url(&file, Some("firesteel://env:1"), &defaults), Ok("firesteel://file:1".into()));
    assert_eq!(url(&[], Some("firesteel://env:1"), &defaults), Ok("firesteel://env:1".into()));
    assert_eq!(url(&[], Some(""), &defaults), Ok("firesteel://default:1".into()));
    assert!(url(&[], None, &[]).is_err());
}

#[test]
fn every_layer_has_its_place_and_every_value_its_origin() {
    let cli = crate::cli::parse(
        ["submit", "--num-executors", "5", "--conf", "firesteel.executor.memory=4g", "x.sql"]
            .map(OsString::from),
    )
    .unwrap();
    let layer = |name: &str, text: &str| parse_properties(name, text).unwrap();
    let variables = [("FIRESTEEL_DRIVER_MEMORY", "600m"), ("FIRESTEEL_EXECUTOR_CORES", "2")];
    let sources = Sources {
        file: layer("f", "firesteel.executor.cores 3\nfiresteel.speculation false"),
        environment: environment(|name| {
            variables.iter().find(|(variable, _)| *variable == name).map(|(_, value)| (*value).to_owned())
        }),
        defaults: layer(
            "d",
            "firesteel.driver.cores 1\nfiresteel.driver.memory 700m\nfiresteel.speculation true",
        ),
        ..Default::default()
    };
    let settings = resolve(&cli.common, &cli.submission, &sources, ApplicationKind::Sql, "x.sql").unwrap();
    let origins: Vec<_> = settings
        .report
        .iter()
        .chain(&settings.travelling)
        .map(|p| format!("{} {} {}", p.key.trim_start_matches("firesteel."), p.value, p.origin))
        .collect();
    assert_eq!(
        origins,
        [
            "submit.deployMode client built-in",
            "app.name x.sql built-in",
            "driver.memory 600m FIRESTEEL_DRIVER_MEMORY",
            "driver.cores 1 d:1",
            "executor.memory 4g --conf firesteel.executor.memory",
            "executor.cores 3 f:1",
            "executor.instances 5 --num-executors",
            "driver.supervise false built-in",
            "speculation false f:2",
            "sql.dialect spark built-in",
        ]
    );
}

#[test]
fn s3_is_reached_as_by_the_aws_command_line_unless_settings_say_otherwise() {
    let cli = crate::cli::parse(["submit", "x.sql"].map(OsString::from)).unwrap();
    let variables = [
        ("AWS_ACCESS_KEY_ID", "me"),
        ("AWS_SECRET_ACCESS_KEY", "mine"),
        ("AWS_SESSION_TOKEN", ""),
        ("AWS_REGION", "eu-1"),
        ("AWS_ENDPOINT_URL", "http://minio:9000"),
    ];
    let store = |defaults: &str| {
        let sources = Sources {
            defaults: parse_properties("d", defaults).unwrap(),
            aws: aws_environment(|name| {
                variables.iter().find(|(variable, _)| *variable == name).map(|(_, value)| (*value).to_owned())
            }),
            ..Default::default()
        };
        let settings = resolve(&cli.common, &cli.submission, &sources, ApplicationKind::Sql, "x").unwrap();
        let shown = settings.travelling.iter().filter(|p| p.key.starts_with(STORE));
        let shown = shown.map(|p| format!("{} {} {}", p.key.trim_start_matches(STORE), p.value, p.origin));
        shown.collect::<Vec<_>>()
    };
    let region = "aws_region eu-1 AWS_REGION";
    let all = [
        "allow_http true AWS_ENDPOINT_URL",
        "aws_access_key_id me AWS_ACCESS_KEY_ID",
        "aws_endpoint_url http://minio:9000 AWS_ENDPOINT_URL",
        region,
        "aws_secret_access_key mine AWS_SECRET_ACCESS_KEY",
    ];
    assert_eq!(store(""), all);
    // One of a pair replaces the pair, by any of its names.
    assert_eq!(
        store(
            "firesteel.store.access_key_id you\nfiresteel.store.aws_endpoint https://s3\nfiresteel.store.timeout 5s"
        ),
        ["access_key_id you d:1", "aws_endpoint https://s3 d:2", region, "timeout 5s d:3"]
    );
    let refused = store("firesteel.store.aws_allow_http false");
    assert_eq!((refused.len(), refused[1].as_str()), (5, "aws_allow_http false d:1"));
    let ignored = aws_environment(|name| match name {
        "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS" => Some("True".to_owned()),
        "AWS_ENDPOINT_URL" | "AWS_ENDPOINT_URL_S3" => Some("http://minio:9000".to_owned()),
        _ => None,
    });
    assert_eq!(ignored.len(), 0);
}

#[test]
fn a_misspelt_setting_is_refused_with_the_right_one() {
    let refused = |line: &str, file: &str| {
        let failure = resolved(line, file, Some("firesteel://h")).unwrap_err();
        format!("{} | {}", failure.message, failure.hint)
    };
    for (conf, meant) in [
        ("firesteel.executor.memry", "firesteel.executor.memory"),
        ("executor.cores", "firesteel.executor.cores"),
        ("firestel.driver.cores", "firesteel.driver.cores"),
        ("firesteel.speculaton", "firesteel.speculation"),
        ("firesteel.execution.speculation", "firesteel.speculation"),
        ("firesteel.store.aws_regoin", "firesteel.store.aws_region"),
        ("datafusion.execution.batchsize", "datafusion.execution.batch_size"),
    ] {
        let expected = format!("--conf {conf}: {conf:?} is not a setting | did you mean {meant}?");
        let line = format!("--deploy-mode cluster --conf {conf}=1 x.sql");
        let refused = refused(&line, "");
        assert!(refused.starts_with(&expected), "{refused}");
    }
    assert!(refused("--conf zzz=1 x.sql", "").contains("submit config list"));
    assert!(
        refused("x.sql", "\nfiresteel.speculaton false").starts_with("p.conf:2: \"firesteel.speculaton\"")
    );
    assert!(refused("--conf firesteel.worker.cores=1 x.sql", "").contains("firesteel-worker"));
    // A program may read what nobody else knows, but not by a slip of the finger.
    assert!(resolved("--conf firesteel.x=1 job", "", Some("firesteel://h")).is_ok());
    assert!(refused("--conf firesteel.speculaton=false job", "").contains("did you mean"));
}

#[test]
fn a_wrong_value_is_refused_with_its_type_and_an_example() {
    let refused = |line: &str| message(&format!("{line} x.sql"), "");
    assert_eq!(
        refused("--conf firesteel.speculation=maybe"),
        "--conf firesteel.speculation: \"maybe\": expected true or false, as in firesteel.speculation=true"
    );
    for (conf, expected) in [
        ("firesteel.execution.mode=magic", "auto, pipelined or staged"),
        ("firesteel.executor.memoryFraction=2", "a number from 0.01 to 0.95"),
        ("datafusion.execution.batch_size=0", "a whole number from 1"),
        ("firesteel.sandbox.require=moon", "identity, files"),
    ] {
        let refused = refused(&format!("--conf {conf}"));
        assert!(refused.contains(expected), "{refused}");
    }
    // What a stronger one replaces does not matter.
    assert!(
        resolved("--conf firesteel.speculation=false x.sql", "firesteel.speculation maybe", None).is_ok()
    );
}

#[test]
fn yarn_and_kubernetes_stand_for_the_cluster_that_is_named() {
    for (master, setting) in
        [("yarn", "firesteel.yarn.master"), ("k8s://https://api:6443", "firesteel.kubernetes.master")]
    {
        let line = format!("--master {master} --queue etl x.sql");
        let settings = resolved(&line, &format!("{setting} firesteel://h"), None).unwrap();
        assert_eq!(settings.master().unwrap().to_string(), "firesteel://h:7077");
        assert!(settings.spec.queue == "etl" && settings.spec.conf.keys().eq(["firesteel.sql.dialect"]));

        let refusal = resolved(&line, "", Some("firesteel://other")).unwrap().master().unwrap_err();
        assert!(format!("{refusal:?}").contains(setting));
    }
}
