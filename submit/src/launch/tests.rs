//! The same job and settings under each name of the program.

use super::*;
use crate::application::Work;
use crate::invocation::Invocation;
use firesteel_common::DeployMode;
use std::ffi::OsString;

const SQL_COMMANDS: [&str; 6] = [
    "submit FLAGS job.sql",
    "firesteel run FLAGS job.sql",
    "firesteel sql FLAGS job.sql",
    "/opt/spark/bin/spark-submit FLAGS job.sql",
    "spark3-submit FLAGS job.sql",
    "spark-sql FLAGS -f job.sql",
];
const PYTHON_COMMANDS: [&str; 3] =
    ["submit FLAGS job.py", "firesteel run FLAGS job.py", "spark-submit FLAGS job.py"];
const TEAM_DEFAULTS: &str = "spark.sql.ansi.enabled false\nspark.sql.sources.partitionOverwriteMode dynamic\n\
    spark.hadoop.fs.defaultFS hdfs://team\nspark.executor.memory 3g";

fn launch(command: &str, flags: &str) -> Result<Launch, Failure> {
    let arguments = command.replace("FLAGS", flags).split_whitespace().map(OsString::from).collect();
    let Ok(Invocation::Submit(cli)) = Invocation::parse(arguments) else { panic!("{command}") };

    let resource = cli.submission.words[0].to_string_lossy().into_owned();
    let program = Program {
        name: resource.clone(),
        arguments: Vec::new(),
        files: Vec::new(),
        pyspark: Some(PySpark::default()),
    };
    let work = match resource.ends_with(".py") {
        true => Work::Program { program, files: Vec::new(), not_here: None },
        false => Work::Script { text: "SELECT 7 / 2".to_owned() },
    };
    let sources =
        Sources { defaults: settings::parse_properties("team.conf", TEAM_DEFAULTS)?, ..Sources::default() };

    Launch::resolve(LaunchInputs {
        common: &cli.common,
        flags: &cli.submission,
        sources: &sources,
        application: &Application { path: resource.clone().into(), resource, work },
        may_use_s3: false,
        machine: || Machine { cores: 4, memory_mib: 8192 },
    })
}

#[test]
fn a_job_means_the_same_under_every_name() {
    for flags in [
        "--master firesteel://h",
        "--master local[3] --conf spark.sql.session.timeZone=Asia/Tokyo",
        "--master firesteel://h --num-executors 5 --executor-cores 2 --queue etl --name nightly",
        "--master firesteel://h --conf spark.sql.ansi.enabled=true --conf firesteel.execution.mode=staged",
    ] {
        for commands in [&SQL_COMMANDS[..], &PYTHON_COMMANDS] {
            let first = launch(commands[0], flags).unwrap();
            assert_eq!(first.settings.spec.conf["spark.sql.sources.partitionOverwriteMode"], "dynamic");

            for command in commands {
                let other = launch(command, flags).unwrap();
                assert_eq!(
                    (&other.settings.spec, &other.local),
                    (&first.settings.spec, &first.local),
                    "{command}"
                );
                assert_eq!(other.settings.ignored, first.settings.ignored, "{command}");
            }
        }
    }
}

#[test]
fn names_differ_only_in_their_defaults() {
    let cluster_mode = "--master firesteel://h --deploy-mode cluster";
    let waited = launch(SQL_COMMANDS[0], cluster_mode).unwrap().settings.spec;
    assert_eq!(waited.deploy_mode, DeployMode::Cluster);

    // Whether it runs here without a master, and whether it returns at once in cluster mode.
    let expected = [
        (false, Some(false)),
        (true, Some(false)),
        (true, Some(false)),
        (true, Some(true)),
        (true, Some(true)),
        (true, None),
    ];
    for (command, (is_local, detaches)) in SQL_COMMANDS.into_iter().zip(expected) {
        assert_eq!(launch(command, "").unwrap().local.is_some(), is_local, "{command}");

        let settings = launch(command, cluster_mode).ok().map(|launch| launch.settings);
        assert_eq!(settings.as_ref().map(|settings| settings.detach), detaches, "{command}");
        assert!(settings.is_none_or(|settings| settings.spec == waited), "{command}");
    }
}

#[test]
fn a_script_records_that_it_is_sparks_sql_and_the_old_dialect_is_refused() {
    for command in SQL_COMMANDS {
        for flags in ["--master local", "--master local --dialect spark"] {
            assert!(!launch(command, flags).unwrap().settings.spec.has_old_dialect(), "{command}");
        }
        let refusal = launch(command, "--master local --dialect firesteel").err().unwrap();
        assert!(
            refusal.message.contains("dialect `firesteel`") && refusal.hint.contains("One SQL"),
            "{refusal:?}"
        );
    }
}
