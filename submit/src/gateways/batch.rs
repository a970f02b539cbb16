//! Livy's batches as applications. Pure.

use firesteel_common::settings::{self, Property};
use firesteel_common::submission::Submission;
use firesteel_common::{ApplicationKind, ApplicationSpec, Program, PySpark, ShippedFile, hadoop};
use firesteel_proto::v1::{ApplicationState, ApplicationStatus};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The body of `POST /batches`. Clients send `null` for what they leave out.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct BatchRequest {
    file: String,
    pub proxy_user: Option<String>,
    class_name: Option<String>,
    args: Option<Vec<Value>>,
    jars: Option<Vec<String>>,
    py_files: Option<Vec<String>>,
    files: Option<Vec<String>>,
    archives: Option<Vec<String>>,
    driver_memory: Option<Value>,
    driver_cores: Option<Value>,
    executor_memory: Option<Value>,
    executor_cores: Option<Value>,
    num_executors: Option<Value>,
    queue: Option<Value>,
    name: Option<Value>,
    conf: Option<BTreeMap<String, Value>>,
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

impl BatchRequest {
    /// `defaults` are the gateway's layers of settings, the strongest first.
    pub fn specification(&self, user: &str, defaults: &[Vec<Property>]) -> Result<ApplicationSpec, String> {
        let fields = [
            (&settings::DRIVER_MEMORY.about, &self.driver_memory),
            (&settings::DRIVER_CORES.about, &self.driver_cores),
            (&settings::EXECUTOR_MEMORY.about, &self.executor_memory),
            (&settings::EXECUTOR_CORES.about, &self.executor_cores),
            (&settings::EXECUTORS.about, &self.num_executors),
            (&settings::QUEUE.about, &self.queue),
            (&settings::NAME.about, &self.name),
        ];
        let fields = fields
            .into_iter()
            .filter_map(|(about, value)| Some(Property::of(about.name, &text(value.as_ref()?))));
        let fixed = Property::of(settings::DEPLOY_MODE.about.name, "cluster");
        let conf = self.conf.iter().flatten().filter(|(_, value)| !value.is_null());
        let conf = conf.map(|(key, value)| Property::of(key, &text(value))).collect();

        let mut layers = vec![fields.chain([fixed]).collect(), conf];
        layers.extend_from_slice(defaults);
        layers.push(vec![Property::of("spark.hadoop.user.name", user)]);
        let said = layers.iter().rev().flatten().map(|said| (said.key.clone(), said.value.clone())).collect();

        let submission = Submission {
            kind: ApplicationKind::Program(self.program(&said)?),
            resource: self.file.clone(),
            user: user.to_owned(),
            layers,
            ..Submission::default()
        };
        let mut spec = submission.resolve().map_err(|error| error.to_string())?.spec;
        // Livy's own clusters are mostly YARN's.
        for prefix in ["spark.yarn.appMasterEnv.", "spark.kubernetes.driverEnv."] {
            crate::settings::add_driver_variables(&mut spec.conf, prefix);
        }
        Ok(spec)
    }

    /// The driver fetches all files, with its user's rights. The gateway opens none.
    fn program(&self, said: &BTreeMap<String, String>) -> Result<Program, String> {
        let main = Place::of(&self.file, said)?;
        let main_class = match main.name.rsplit('.').next().map(str::to_lowercase).as_deref() {
            Some("py") => None,
            Some("jar") => Some(self.class_name.clone().unwrap_or_default()),
            _ => return Err(format!("{} is neither a PySpark script (.py) nor a jar", main.name)),
        };
        let worker_paths = BTreeMap::from([(main.name.clone(), main.source)]);
        let mut script = PySpark { main_class, worker_paths, ..PySpark::default() };

        let mut files = Vec::new();
        let lists = [
            (&self.jars, "spark.jars"),
            (&self.py_files, "spark.submit.pyFiles"),
            (&self.files, "spark.files"),
            (&self.archives, "spark.archives"),
        ];
        for (given, key) in lists {
            let of_settings = said.get(key).into_iter().flat_map(|list| list.split(',')).map(str::trim);
            let entries = given.iter().flatten().map(String::as_str).chain(of_settings);
            for entry in entries.filter(|entry| !entry.is_empty()) {
                let Place { source, name, alias } = Place::of(entry, said)?;
                let name = if key == "spark.files" { alias.clone().unwrap_or(name) } else { name };
                if script.worker_paths.get(&name) == Some(&source) {
                    continue;
                }

                match key {
                    "spark.files" => {}
                    "spark.archives" => {
                        drop(script.archives.insert(name.clone(), alias.unwrap_or(name.clone())))
                    }
                    _ => script.py_files.push(name.clone()),
                }
                script.worker_paths.insert(name.clone(), source);
                files.push(ShippedFile { name, sha256: String::new() });
            }
        }

        let arguments = self.args.iter().flatten().map(text).collect();
        Ok(Program { name: main.name, arguments, files, pyspark: Some(script) })
    }
}

/// An entry of a request, such as `s3a://bucket/env.tar.gz#env`.
struct Place {
    /// A URL, or a path on the workers.
    source: String,
    name: String,
    alias: Option<String>,
}

impl Place {
    fn of(entry: &str, said: &BTreeMap<String, String>) -> Result<Self, String> {
        if entry.contains('?') || firesteel_common::gives_access(entry) {
            return Err(
                "a file's URL may have no query and no password, because everybody sees it".to_owned()
            );
        }

        let (uri, alias) =
            entry.split_once('#').map_or((entry, None), |(uri, alias)| (uri, Some(alias.to_owned())));
        let source = match ["local:", "file:"].iter().find_map(|scheme| uri.strip_prefix(scheme)) {
            Some(path) => path.strip_prefix("//").unwrap_or(path).to_owned(),
            None => hadoop::qualified(said, uri).unwrap_or_else(|| uri.to_owned()),
        };
        if !source.starts_with('/') && !source.contains(":/") {
            return Err(format!("{uri} is neither a URL nor an absolute path on the workers"));
        }
        Ok(Self { name: source.rsplit('/').next().unwrap_or_default().to_owned(), source, alias })
    }
}

/// The number at the end of an application's id, which every master knows.
pub fn batch_id(application_id: &str) -> Option<u64> {
    application_id.rsplit('-').next()?.parse().ok()
}

pub fn state(status: &ApplicationStatus) -> &'static str {
    match status.state() {
        ApplicationState::Waiting | ApplicationState::Unspecified => "starting",
        ApplicationState::Running => "running",
        ApplicationState::Finished => "success",
        ApplicationState::Failed => "dead",
        ApplicationState::Killed => "killed",
    }
}

pub fn description(status: &ApplicationStatus) -> Value {
    let spec = status.spec.clone().unwrap_or_default();
    let driver_log = (!status.driver.is_empty()).then(|| format!("{}/log/{}", status.ui_url, status.driver));
    json!({
        "id": batch_id(&status.application_id),
        "name": spec.name,
        "owner": spec.user,
        "proxyUser": null,
        "state": state(status),
        "appId": status.application_id,
        "appInfo": {"driverLogUrl": driver_log, "sparkUiUrl": status.ui_url},
        "log": Vec::from_iter(status.message.lines()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(request: Value) -> Result<ApplicationSpec, String> {
        let defaults =
            [vec![Property::of("spark.executor.memory", "3g"), Property::of("spark.master", "yarn")]];
        let request: BatchRequest = serde_json::from_value(request).map_err(|error| error.to_string())?;
        request.specification("ann", &defaults)
    }

    #[test]
    fn a_batch_names_files_that_only_its_driver_opens() {
        let spec = spec(json!({
            "file": "s3a://jobs/load.py",
            "args": ["a", 2],
            "pyFiles": ["local:///opt/lib.zip"],
            "archives": ["s3a://jobs/env.tar.gz#env"],
            "files": null,
            "numExecutors": 3,
            "conf": {"spark.files": "/etc/job/a.ini#b.ini", "spark.yarn.appMasterEnv.DAY": 7},
        }))
        .unwrap();

        let program = spec.program().unwrap();
        assert_eq!(program.arguments, ["a", "2"]);
        assert_eq!(program.worker_path("load.py"), Some("s3a://jobs/load.py"));
        assert_eq!(program.worker_path("lib.zip"), Some("/opt/lib.zip"));
        assert_eq!(program.worker_path("b.ini"), Some("/etc/job/a.ini"));
        assert_eq!(program.unpacked_as(&program.files[2]).unwrap(), "env");
        assert_eq!(
            (spec.executor_target(), spec.executor.memory_mib, spec.artifacts().count()),
            (3, 3072, 0)
        );
        assert_eq!(spec.conf["spark.driverEnv.DAY"], "7");

        for (request, words) in [
            (json!({"file": "job.py"}), "absolute path"),
            (json!({"file": "/job.R"}), "neither a PySpark script"),
            (json!({"file": "https://h/job.py?sig=1"}), "no query"),
            (json!({"file": "/job.py", "pyfiles": []}), "unknown field"),
            (json!({"file": "/job.py", "archives": ["/a.zip#../b"]}), "no name for a file"),
            (json!({"file": "/job.py", "files": ["/a/x", "/b/x"]}), "two files"),
        ] {
            let why = self::spec(request).unwrap_err();
            assert!(why.contains(words), "{why}");
        }
    }
}
