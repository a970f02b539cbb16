//! What a request to submit something asks for.

use firesteel_common::settings::{APPLICATION_FILE, APPLICATION_KIND, Property, SCRIPT};
use firesteel_common::submission::Submission;
use firesteel_common::{ApplicationKind, ApplicationSpec, DeployMode, OutputFormat, Program, conf_lines};
use firesteel_proto::convert;
use serde::Deserialize;
use std::collections::BTreeMap;

/// Fields that Spark sends and that mean nothing here are left out: `clientSparkVersion`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Create {
    action: String,
    app_resource: String,
    #[serde(default)]
    main_class: Option<String>,
    #[serde(default)]
    app_args: Vec<String>,
    #[serde(default)]
    environment_variables: BTreeMap<String, String>,
    #[serde(default)]
    spark_properties: BTreeMap<String, String>,
}

#[derive(Debug)]
pub struct Plan {
    /// Without its artifact.
    pub spec: ApplicationSpec,
    pub source: Source,
}

#[derive(Debug, PartialEq)]
pub enum Source {
    Script(String),
    Artifact(String),
}

/// What a request asks for, or why that cannot be.
pub fn plan(request: Create, user: &str) -> Result<Plan, String> {
    if request.action != "CreateSubmissionRequest" {
        return Err(format!("{:?} is not CreateSubmissionRequest", request.action));
    }
    let main_class = request.main_class.filter(|class| !class.is_empty());
    // Spark's own clients send theirs unasked.
    if let Some(name) = request.environment_variables.keys().find(|name| !name.starts_with("SPARK_")) {
        return Err(format!(
            "environmentVariables: {name} would not reach the application; use sparkProperties, or arguments"
        ));
    }
    let mut properties = request.spark_properties;
    let mut script = properties.remove(SCRIPT.about.name);
    let lines = script.as_mut().map(conf_lines::take).transpose().map_err(|error| error.to_string())?;
    let kind = properties.remove(APPLICATION_KIND.about.name);
    let file = properties.remove(APPLICATION_FILE.about.name);
    let source = source(&request.app_resource, script)?;
    let name = file.clone().or_else(|| properties.get("spark.app.name").cloned());
    let resource = match &source {
        Source::Script(_) => request.app_resource,
        Source::Artifact(_) => name.unwrap_or_else(|| "application".to_owned()),
    };
    let kind = match (kind.as_deref(), &source) {
        (None, Source::Artifact(_)) if main_class.is_some() => ApplicationKind::Program(Program {
            name: file.unwrap_or_else(|| "application.jar".to_owned()),
            arguments: request.app_args.clone(),
            files: Vec::new(),
            pyspark: Some(firesteel_common::PySpark { main_class, ..Default::default() }),
        }),
        _ if main_class.is_some() => {
            return Err(format!(
                "mainClass needs an uploaded jar as appResource, and no {}",
                APPLICATION_KIND.about.name
            ));
        }
        (None | Some("sql"), _) => ApplicationKind::Sql,
        (Some("program"), Source::Artifact(_)) => ApplicationKind::Program(Program {
            name: file.unwrap_or_else(|| "program".to_owned()),
            arguments: request.app_args.clone(),
            files: Vec::new(),
            pyspark: None,
        }),
        (Some("program"), Source::Script(_)) => {
            return Err(format!("{} is an SQL script, not a program", SCRIPT.about.name));
        }
        (Some(other), _) => {
            return Err(format!("{}: {other:?} is neither sql nor program", APPLICATION_KIND.about.name));
        }
    };
    if !kind.takes_arguments() && !request.app_args.is_empty() {
        return Err("appArgs: an SQL script takes no arguments".to_owned());
    }
    // The request has found its master, by whatever name that was called.
    properties.remove("spark.master");
    // Spark's clients may send both; `submit` would refuse that.
    if properties.contains_key("spark.executor.instances") {
        properties.remove("spark.cores.max");
    }
    let said = properties.iter().map(|(key, value)| Property::of(key, value)).collect();
    let unless_said = vec![Property::of("spark.submit.deployMode", "cluster")];
    let submission = Submission {
        kind,
        resource,
        user: user.to_owned(),
        output: OutputFormat::default(),
        layers: vec![lines.unwrap_or_default().properties, said, unless_said],
    };
    let spec = submission.resolve().map_err(|error| error.to_string())?.spec;
    if spec.deploy_mode == DeployMode::Client {
        let key = "spark.submit.deployMode";
        return Err(format!("{key}: \"client\": only drivers under a worker can be submitted here"));
    }
    Ok(Plan { spec, source })
}

/// Where what runs comes from.
fn source(resource: &str, script: Option<String>) -> Result<Source, String> {
    match (resource.strip_prefix("sha256:"), script) {
        (None, Some(text)) => Ok(Source::Script(text)),
        (Some(hash), None) => {
            Ok(Source::Artifact(convert::sha256(hash).map_err(|error| error.to_string())?.to_owned()))
        }
        (Some(_), Some(_)) => Err(format!("appResource and {} both say what to run", SCRIPT.about.name)),
        (None, None) => Err(format!(
            "appResource {resource:?} is nothing that the master reads: give the text of a script in sparkProperties as \
             {}, or upload the file to /api/firesteel/v1/artifacts and name it as sha256:HASH",
            SCRIPT.about.name
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use firesteel_common::Resources;
    use serde_json::{Value, json};

    const SCRIPT: &str = super::SCRIPT.about.name;
    const KIND: &str = APPLICATION_KIND.about.name;
    const FILE: &str = APPLICATION_FILE.about.name;

    fn planned(resource: &str, properties: &[(&str, &str)]) -> Result<Plan, String> {
        let properties: BTreeMap<_, _> =
            properties.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let request = json!({
            "action": "CreateSubmissionRequest",
            "appResource": resource,
            "clientSparkVersion": "4.0.0",
            "environmentVariables": {"SPARK_ENV_LOADED": "1"},
            "sparkProperties": properties,
        });
        plan(serde_json::from_value(request).unwrap(), "ana")
    }

    #[test]
    fn a_script_or_an_uploaded_file_is_submitted_with_what_sparks_properties_ask_for() {
        let hash = "a".repeat(64);
        let script = planned(
            "/home/ana/report.sql",
            &[
                (SCRIPT, "SELECT 1"),
                ("spark.executor.memory", "2g"),
                ("spark.cores.max", "8"),
                ("spark.executor.cores", "2"),
                ("spark.driver.supervise", "true"),
                ("spark.eventLog.enabled", "true"),
                ("datafusion.execution.batch_size", "100"),
            ],
        )
        .unwrap();
        assert_eq!(script.source, Source::Script("SELECT 1".into()));
        let spec = script.spec;
        assert_eq!(
            (spec.name.as_str(), spec.user.as_str(), spec.executor_target()),
            ("report.sql", "ana", 4)
        );
        assert_eq!(spec.executor, Resources::new(2, 2048));
        assert!(spec.supervise);
        let travelling =
            ["datafusion.execution.batch_size", "firesteel.sql.dialect", "spark.eventLog.enabled"];
        assert_eq!(spec.conf.keys().collect::<Vec<_>>(), travelling, "{spec:?}");

        let both = [(SCRIPT, "SELECT 1"), ("spark.cores.max", "8"), ("spark.executor.instances", "3")];
        assert_eq!(planned("x.sql", &both).unwrap().spec.executor_target(), 3);

        let program =
            planned(&format!("sha256:{hash}"), &[(KIND, "program"), (FILE, "job"), ("spark.app.name", "n")]);
        let Plan { spec, source } = program.unwrap();
        assert_eq!(source, Source::Artifact(hash));
        assert_eq!(spec.program().unwrap().name, "job");
        assert_eq!((spec.name.as_str(), spec.executor_target(), spec.driver.cores), ("n", 0, 1));
    }

    #[test]
    fn what_cannot_be_is_refused_in_words() {
        let hash = format!("sha256:{}", "a".repeat(64));
        for (resource, properties, words) in [
            ("http://h/x.jar", &[][..], "nothing that the master reads"),
            ("sha256:../../etc/passwd", &[], "not a SHA-256"),
            (&hash, &[(SCRIPT, "SELECT 1")], "both say"),
            (&hash, &[(KIND, "jar")], "neither sql nor program"),
            (&hash, &[(KIND, "program"), (FILE, "../x")], "../x"),
            ("x.sql", &[(SCRIPT, "S"), (KIND, "program")], "not a program"),
            ("x.sql", &[(SCRIPT, "S"), ("spark.executor.memory", "lots")], "spark.executor.memory"),
            ("x.sql", &[(SCRIPT, "S"), ("spark.executor.cores", "0")], "at least one core"),
            ("x.sql", &[(SCRIPT, "S"), ("spark.submit.deployMode", "client")], "only drivers under a worker"),
            ("x.sql", &[(SCRIPT, "S"), ("hive.x", "1")], "not a setting"),
            (
                "x.sql",
                &[(SCRIPT, "S"), ("firesteel.speculaton", "false")],
                "did you mean firesteel.speculation?",
            ),
        ] {
            let why = planned(resource, properties).unwrap_err();
            assert!(why.contains(words), "{resource} {properties:?}: {why}");
        }
        let request = |change: Value| {
            let mut request = json!({"action": "CreateSubmissionRequest", "appResource": "x.sql",
                "sparkProperties": {SCRIPT: "S"}});
            request.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
            plan(serde_json::from_value(request).unwrap(), "ana").unwrap_err()
        };
        assert!(request(json!({"mainClass": "org.x.Main"})).contains("uploaded jar"));
        assert!(request(json!({"appArgs": ["1"]})).contains("takes no arguments"));
        assert!(request(json!({"environmentVariables": {"PATH": "/x"}})).contains("PATH would not reach"));
        assert!(request(json!({"action": "Other"})).contains("is not CreateSubmissionRequest"));
    }
}
