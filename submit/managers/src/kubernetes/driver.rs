//! The driver's pod, as `spark-submit` makes it in cluster mode and follows it.

use super::api::ApiServer;
use super::pod::{APPLICATION_LABEL, PodBuilder, default_overhead_factor, owned_by};
use super::{DRIVER_POD_NAME, PREFIX, application_id, executors, status};
use crate::{ContainerState, ManagerError, Role, SparkConf};
use base64::prelude::{BASE64_STANDARD, Engine};
use firesteel_common::{Resources, text};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// Where the pod finds [`DriverRequest::files`]. Spark's own `spark-submit` uses the same place and name.
pub const CONF_DIRECTORY: &str = "/opt/spark/conf";
pub const PROPERTIES_FILE: &str = "spark.properties";

const HADOOP_DIRECTORY: &str = "/opt/hadoop/conf";

/// These would give the driver another identity, and are not built.
const REFUSED: [&str; 6] = [
    "authenticate.driver.caCertFile",
    "authenticate.driver.client",
    "authenticate.driver.oauthToken",
    "kerberos.krb5.",
    "kerberos.tokenSecret.",
    "driver.pod.featureSteps",
];

pub struct DriverRequest<'a> {
    pub conf: &'a SparkConf,
    pub size: Resources,
    /// They follow the word `driver`.
    pub arguments: Vec<String>,
    pub variables: Vec<(String, String)>,
    /// By their paths below [`CONF_DIRECTORY`].
    pub files: BTreeMap<String, Vec<u8>>,
}

pub struct DriverPod {
    api: ApiServer,
    pub name: String,
}

pub struct DriverState {
    pub state: ContainerState,
    pub exit_code: Option<i64>,
    pub is_deleted: bool,
    pod: Value,
}

pub(super) fn read_template(conf: &SparkConf, key: &str) -> Result<Option<String>, ManagerError> {
    let Some(path) = conf.get(key) else { return Ok(None) };
    let local = path.strip_prefix("file://").or(path.strip_prefix("local://")).unwrap_or(path);
    let unreadable = |error| ManagerError::InvalidSetting(format!("{key}: cannot read {path}: {error}"));
    text::decode_read(std::fs::read(local)).map(Some).map_err(unreadable)
}

impl DriverRequest<'_> {
    fn name(&self) -> &str {
        self.conf.get(DRIVER_POD_NAME).unwrap_or_default()
    }

    fn files_name(&self) -> String {
        format!("{}-conf", self.name())
    }

    /// A key has few characters, and a file's name may have any.
    fn file_keys(&self) -> impl Iterator<Item = (String, &String, &Vec<u8>)> {
        self.files.iter().enumerate().map(|(index, (path, content))| (format!("file-{index}"), path, content))
    }

    fn files_object(&self, is_secret: bool) -> Value {
        let data = Map::from_iter(
            self.file_keys().map(|(key, _, content)| (key, BASE64_STANDARD.encode(content).into())),
        );
        let field = if is_secret { "data" } else { "binaryData" };
        json!({"metadata": {"name": self.files_name()}, "immutable": true, field: data})
    }

    /// `has_secret`: its files are in a Secret, and otherwise in a ConfigMap.
    pub fn pod(&self, has_secret: bool) -> Result<Value, ManagerError> {
        let conf = self.conf;
        let mut refused = conf.with_prefix(PREFIX).into_iter().map(|(key, _)| key);
        if let Some(key) = refused.find(|key| REFUSED.iter().any(|start| key.starts_with(start))) {
            return Err(ManagerError::InvalidSetting(format!(
                "{PREFIX}{key} is not supported\nhint: a service account, a pod template or Spark's own spark-submit can give the driver's pod the same"
            )));
        }

        let template = read_template(conf, "spark.kubernetes.driver.podTemplateFile")?;
        let mut builder = PodBuilder::new(conf, Role::Driver, template.as_deref())?;
        builder.set_size(conf, Role::Driver, self.size, default_overhead_factor(conf))?;
        builder.set_variables(self.variables.iter().cloned());

        let items = Vec::from_iter(self.file_keys().map(|(key, path, _)| json!({"key": key, "path": path})));
        let source = match has_secret {
            true => json!({"secret": {"secretName": self.files_name(), "items": items}}),
            false => json!({"configMap": {"name": self.files_name(), "items": items}}),
        };
        builder.mount("spark-conf-volume-driver", source, json!({"mountPath": CONF_DIRECTORY}));
        if let Some(name) = conf.get("spark.kubernetes.hadoop.configMapName") {
            builder.mount(
                "hadoop-properties",
                json!({"configMap": {"name": name}}),
                json!({"mountPath": HADOOP_DIRECTORY}),
            );
            builder.set_variables([("HADOOP_CONF_DIR".to_owned(), HADOOP_DIRECTORY.to_owned())]);
        }

        let arguments = std::iter::once("driver").chain(self.arguments.iter().map(String::as_str));
        // The kubelet would replace `$(NAME)`, and make one `$` of two.
        Ok(builder.build(self.name(), &Vec::from_iter(arguments.map(|word| word.replace('$', "$$")))))
    }

    pub async fn may_use_secret(&self, api: &ApiServer) -> Result<bool, ManagerError> {
        api.may_create("secrets", &self.files_object(true)).await
    }

    /// The pod comes first, so that it can own its files. It starts once they are there.
    pub async fn create(&self, api: ApiServer, has_secret: bool) -> Result<DriverPod, ManagerError> {
        let pod = api.create("pods", &self.pod(has_secret)?).await?;

        let mut files = self.files_object(has_secret);
        files["metadata"]["ownerReferences"] = owned_by(&pod);
        files["metadata"]["labels"] = json!({APPLICATION_LABEL: application_id(self.conf)?});
        if let Err(error) = api.create(if has_secret { "secrets" } else { "configmaps" }, &files).await {
            // The first error says more.
            let _ = api.delete("pods", self.name()).await;
            return Err(error);
        }
        Ok(DriverPod::named(api, self.name()))
    }
}

impl DriverPod {
    pub fn named(api: ApiServer, name: &str) -> Self {
        Self { api, name: name.to_owned() }
    }

    pub fn namespace(&self) -> &str {
        &self.api.namespace
    }

    /// What `spark-submit --kill` and `--status` take.
    pub fn submission_id(&self) -> String {
        format!("{}:{}", self.api.namespace, self.name)
    }

    pub async fn state(&self) -> Result<DriverState, ManagerError> {
        let pod = self.api.get("pods", &self.name).await?;
        Ok(DriverState {
            state: status::state(&pod, Role::Driver),
            exit_code: status::exit_code(&pod),
            is_deleted: status::is_deleted(&pod),
            pod,
        })
    }

    /// Why a pod has not started, where its status does not say.
    pub async fn warning(&self, state: &DriverState) -> Option<String> {
        let cause = self.api.last_warning(&state.pod).await?;
        Some(status::waiting_for(&state.pod, &cause).cause)
    }

    pub async fn delete(&self) -> Result<(), ManagerError> {
        self.api.delete("pods", &self.name).await
    }

    /// For a driver that was killed before it could do that itself.
    pub async fn delete_executors(&self, application_id: &str) -> Result<(), ManagerError> {
        executors::delete_all(&self.api, application_id).await
    }
}
