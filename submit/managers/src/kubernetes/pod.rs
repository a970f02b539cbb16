//! From settings and a template to a pod. Pure.

use super::{PREFIX, application_id, volumes};
use crate::{ManagerError, Role, SparkConf};
use firesteel_common::{Resources, with_hint};
use serde_json::{Value, json};

/// The variables that Spark's pods have, too.
pub const DRIVER_ADDRESS: &str = "SPARK_DRIVER_BIND_ADDRESS";
pub const EXECUTOR_ADDRESS: &str = "SPARK_EXECUTOR_POD_IP";
pub const LOCAL_DIRS: &str = "SPARK_LOCAL_DIRS";

pub(super) const APPLICATION_LABEL: &str = "spark-app-selector";
pub(super) const ROLE_LABEL: &str = "spark-role";
pub(super) const NUMBER_LABEL: &str = "spark-exec-id";

/// A pod's name is also its host's, which has at most 63 characters. This leaves room for `-ID-exec-NUMBER`.
const NAME_CHARS_MAX: usize = 30;

fn image(conf: &SparkConf, role: Role) -> Result<&str, ManagerError> {
    let own = conf.get(&format!("{PREFIX}{role}.container.image"));
    own.or(conf.get("spark.kubernetes.container.image")).ok_or_else(|| {
        ManagerError::InvalidSetting(with_hint(
            format!("no image is named for the {role}'s pod"),
            "give --conf spark.kubernetes.container.image=IMAGE with an image of Firesteel; \
             or firesteel.kubernetes.master names a standing cluster that runs the job instead",
        ))
    })
}

/// An application's name as the beginning of a pod's name, or as a label.
pub fn pod_name_prefix(application_name: &str) -> String {
    let lower = application_name.to_ascii_lowercase();
    let words =
        Vec::from_iter(lower.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()));
    let joined: String = words.join("-").chars().take(NAME_CHARS_MAX).collect();
    let name = joined.trim_start_matches(|c: char| !c.is_ascii_alphabetic()).trim_end_matches('-');
    if name.is_empty() { "spark".to_owned() } else { name.to_owned() }
}

/// A pod, with the container that runs our process held apart.
#[derive(Debug, Clone)]
pub(super) struct PodBuilder {
    pub pod: Value,
    pub container: Value,
}

/// Appends to a list that may be missing.
pub(super) fn push(list: &mut Value, entry: Value) {
    match list.as_array_mut() {
        Some(entries) => entries.push(entry),
        None => *list = json!([entry]),
    }
}

impl PodBuilder {
    /// All that is the same for each pod of a role. `template` is the text of its `podTemplateFile`.
    pub fn new(conf: &SparkConf, role: Role, template: Option<&str>) -> Result<Self, ManagerError> {
        let mut builder = Self::from_template(conf, role, template)?;
        builder.add_metadata(conf, role)?;
        builder.add_placement(conf, role);
        builder.add_image(conf, role)?;
        builder.add_environment(conf, role)?;
        volumes::add(&mut builder, conf, role)?;
        Ok(builder)
    }

    fn from_template(conf: &SparkConf, role: Role, template: Option<&str>) -> Result<Self, ManagerError> {
        let invalid =
            |why: &str| ManagerError::InvalidSetting(format!("{PREFIX}{role}.podTemplateFile: {why}"));
        let mut pod = match template.filter(|text| !text.trim().is_empty()) {
            Some(text) => serde_saphyr::from_str(text)
                .map_err(|error| invalid(error.to_string().lines().next().unwrap_or_default()))?,
            None => json!({}),
        };
        // Indexing a JSON value of another kind would panic.
        let maps =
            ["", "/metadata", "/metadata/labels", "/metadata/annotations", "/spec", "/spec/nodeSelector"];
        let is_no_map = |value: &Value| !value.is_object() && !value.is_null();
        if let Some(path) = maps.iter().find(|path| pod.pointer(path).is_some_and(is_no_map)) {
            return Err(invalid(&format!("it is no pod: {path}/ has to be a mapping")));
        }

        let mut containers = pod["spec"]["containers"].as_array().cloned().unwrap_or_default();
        let index = match conf.get(&format!("{PREFIX}{role}.podTemplateContainerName")) {
            Some(name) => containers.iter().position(|container| container["name"] == name).unwrap_or(0),
            None => 0,
        };
        let mut container = if containers.is_empty() { json!({}) } else { containers.remove(index) };
        let maps = ["", "/resources", "/resources/requests", "/resources/limits"];
        if let Some(path) = maps.iter().find(|path| container.pointer(path).is_some_and(is_no_map)) {
            return Err(invalid(&format!("it is no pod: containers{path} has to hold a mapping")));
        }

        if container["name"].is_null() {
            container["name"] = format!("spark-kubernetes-{role}").into();
        }
        // A crash's last lines are then in the pod's status.
        container["terminationMessagePolicy"] = "FallbackToLogsOnError".into();
        pod["apiVersion"] = "v1".into();
        pod["kind"] = "Pod".into();
        pod["spec"]["containers"] = containers.into();
        pod["spec"]["restartPolicy"] = "Never".into();
        Ok(Self { pod, container })
    }

    fn add_metadata(&mut self, conf: &SparkConf, role: Role) -> Result<(), ManagerError> {
        let id = application_id(conf)?;
        let metadata = &mut self.pod["metadata"];
        metadata["namespace"] = super::namespace(conf).into();
        for (kind, field) in [("label", "labels"), ("annotation", "annotations")] {
            for (name, value) in conf.with_prefix(&format!("{PREFIX}{role}.{kind}.")) {
                metadata[field][name] = value.replace("{{APP_ID}}", id).into();
            }
        }

        let labels = &mut metadata["labels"];
        labels[APPLICATION_LABEL] = id.into();
        labels[ROLE_LABEL] = role.to_string().into();
        labels["spark-app-name"] = pod_name_prefix(conf.get("spark.app.name").unwrap_or_default()).into();
        Ok(())
    }

    fn add_placement(&mut self, conf: &SparkConf, role: Role) {
        let spec = &mut self.pod["spec"];
        for prefix in [PREFIX.to_owned(), format!("{PREFIX}{role}.")] {
            for (name, value) in conf.with_prefix(&format!("{prefix}node.selector.")) {
                spec["nodeSelector"][name] = value.into();
            }
            if let Some(scheduler) = conf.get(&format!("{prefix}scheduler.name")) {
                spec["schedulerName"] = scheduler.into();
            }
        }

        // As in Spark, an executor's template comes before the driver's account.
        let account = |role: Role| conf.get(&format!("{PREFIX}authenticate.{role}.serviceAccountName"));
        let has_account = spec["serviceAccountName"].is_string() || spec["serviceAccount"].is_string();
        if let Some(account) = account(role).or(account(Role::Driver).filter(|_| !has_account)) {
            spec["serviceAccountName"] = account.into();
            spec["serviceAccount"] = account.into();
        }
    }

    fn add_image(&mut self, conf: &SparkConf, role: Role) -> Result<(), ManagerError> {
        match image(conf, role) {
            Ok(image) => self.container["image"] = image.into(),
            Err(_) if self.container["image"].is_string() => {}
            Err(error) => return Err(error),
        }

        let policy = conf.get("spark.kubernetes.container.image.pullPolicy");
        if policy.is_some() || self.container["imagePullPolicy"].is_null() {
            self.container["imagePullPolicy"] = policy.unwrap_or("IfNotPresent").into();
        }
        for name in conf.list("spark.kubernetes.container.image.pullSecrets") {
            push(&mut self.pod["spec"]["imagePullSecrets"], json!({"name": name}));
        }
        Ok(())
    }

    fn add_environment(&mut self, conf: &SparkConf, role: Role) -> Result<(), ManagerError> {
        let (prefix, address) = match role {
            Role::Driver => (super::DRIVER_ENV, DRIVER_ADDRESS),
            Role::Executor => ("spark.executorEnv.", EXECUTOR_ADDRESS),
        };
        self.set_variables([("SPARK_APPLICATION_ID".to_owned(), application_id(conf)?.to_owned())]);
        push(
            &mut self.container["env"],
            json!({"name": address, "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}),
        );

        let references = format!("{PREFIX}{role}.secretKeyRef.");
        for (name, reference) in conf.with_prefix(&references) {
            let (secret, key) = reference.split_once(':').ok_or_else(|| {
                ManagerError::InvalidSetting(format!("{references}{name}: expected SECRET:KEY"))
            })?;
            let source = json!({"secretKeyRef": {"name": secret, "key": key}});
            push(&mut self.container["env"], json!({"name": name, "valueFrom": source}));
        }
        self.set_variables(conf.public_variables(prefix));
        Ok(())
    }

    pub fn set_variables(&mut self, variables: impl IntoIterator<Item = (String, String)>) {
        for (name, value) in variables {
            push(&mut self.container["env"], json!({"name": name, "value": value}));
        }
    }

    /// `source` is a volume without its name.
    pub fn mount(&mut self, name: &str, mut source: Value, mut mount: Value) {
        source["name"] = name.into();
        mount["name"] = name.into();
        push(&mut self.pod["spec"]["volumes"], source);
        push(&mut self.container["volumeMounts"], mount);
    }

    /// Returns the container's memory in MiB.
    pub fn set_size(
        &mut self,
        conf: &SparkConf,
        role: Role,
        size: Resources,
        default_factor: f64,
    ) -> Result<u64, ManagerError> {
        let factor = conf.factor("spark.kubernetes.memoryOverheadFactor")?.unwrap_or(default_factor);
        let memory_mib = conf.container_mib(role, size.memory_mib, factor)?;
        let memory = format!("{memory_mib}Mi");
        let cores = conf.get(&format!("{PREFIX}{role}.request.cores"));

        let resources = &mut self.container["resources"];
        resources["requests"]["cpu"] =
            cores.map_or_else(|| size.cores.max(1).to_string(), str::to_owned).into();
        resources["requests"]["memory"] = memory.as_str().into();
        resources["limits"]["memory"] = memory.into();
        if let Some(limit) = conf.get(&format!("{PREFIX}{role}.limit.cores")) {
            resources["limits"]["cpu"] = limit.into();
        }
        Ok(memory_mib)
    }

    /// Ours is the first container, where `kubectl logs` and [`super::status`] look.
    pub fn build(self, name: &str, arguments: &[String]) -> Value {
        let Self { mut pod, mut container } = self;
        container["args"] = arguments.into();
        pod["metadata"]["name"] = name.into();

        let sidecars = pod["spec"]["containers"].as_array().cloned().unwrap_or_default();
        pod["spec"]["containers"] = std::iter::once(container).chain(sidecars).collect();
        pod
    }
}

/// What Spark adds to a pod's memory unless it is told otherwise: more for Python than for a jar.
pub(super) fn default_overhead_factor(conf: &SparkConf) -> f64 {
    if conf.get("spark.kubernetes.resource.type") == Some("java") { 0.1 } else { 0.4 }
}

/// Kubernetes deletes an object together with the pod that owns it.
pub(super) fn owned_by(pod: &Value) -> Value {
    let metadata = &pod["metadata"];
    json!([{"apiVersion": "v1", "kind": "Pod", "name": metadata["name"], "uid": metadata["uid"], "controller": true}])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn executor(settings: &[(&str, &str)], template: Option<&str>) -> Result<Value, ManagerError> {
        let mut conf = SparkConf::from_iter([
            ("spark.app.id", "spark-1"),
            ("spark.kubernetes.container.image", "image"),
        ]);
        settings.iter().for_each(|(key, value)| conf.set(&format!("{PREFIX}{key}"), *value));

        let mut builder = PodBuilder::new(&conf, Role::Executor, template)?;
        builder.set_size(&conf, Role::Executor, Resources::new(2, 4096), default_overhead_factor(&conf))?;
        Ok(builder.build("pod", &["executor".to_owned()]))
    }

    #[test]
    fn settings_shape_the_pod_as_in_spark() {
        let settings = [
            ("authenticate.driver.serviceAccountName", "spark"),
            ("executor.label.team", "etl-{{APP_ID}}"),
            ("executor.limit.cores", "3"),
            ("executor.secretKeyRef.PASSWORD", "database:password"),
            ("executor.node.selector.pool", "spot"),
            ("node.selector.pool", "any"),
        ];
        let pod = executor(&settings, None).unwrap();

        assert_eq!(pod["metadata"]["labels"]["team"], "etl-spark-1");
        assert_eq!(pod["spec"]["nodeSelector"], json!({"pool": "spot"}));
        assert_eq!(pod["spec"]["serviceAccountName"], "spark");

        let container = &pod["spec"]["containers"][0];
        assert_eq!(container["name"], "spark-kubernetes-executor");
        assert_eq!(
            container["resources"],
            json!({"requests": {"cpu": "2", "memory": "5734Mi"}, "limits": {"cpu": "3", "memory": "5734Mi"}})
        );
        let reference = json!({"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "database", "key": "password"}}});
        assert!(container["env"].as_array().unwrap().contains(&reference));
    }

    #[test]
    fn a_template_keeps_its_sidecars_and_what_no_setting_names() {
        let template = "
spec:
  tolerations: [{key: spot, operator: Exists}]
  containers:
    - {name: logs, image: shipper}
    - {name: main, resources: {limits: {ephemeral-storage: 50Gi}}}
";
        let pod = executor(&[("executor.podTemplateContainerName", "main")], Some(template)).unwrap();

        assert_eq!(pod["spec"]["tolerations"][0]["key"], "spot");
        assert_eq!(pod["spec"]["containers"][0]["resources"]["limits"]["ephemeral-storage"], "50Gi");
        assert_eq!(pod["spec"]["containers"][0]["image"], "image");
        assert_eq!(pod["spec"]["containers"][1], json!({"name": "logs", "image": "shipper"}));
    }

    #[test]
    fn a_template_that_is_no_pod_is_refused() {
        for template in [
            "text",
            "[1]",
            "spec: 1",
            "spec: {containers: [1]}",
            "metadata: {labels: [a]}",
            "a: [",
            "spec: {containers: [{resources: 1}]}",
        ] {
            let error = executor(&[], Some(template)).unwrap_err();
            assert!(error.to_string().starts_with("spark.kubernetes.executor.podTemplateFile: "), "{error}");
        }
    }

    #[test]
    fn any_name_becomes_one_that_kubernetes_takes() {
        assert_eq!(pod_name_prefix("2026 Daily_Report (EU).py"), "daily-report-eu-py");
        assert_eq!(pod_name_prefix("报表"), "spark");
        assert_eq!(pod_name_prefix(&"abcd ".repeat(20)), "abcd-abcd-abcd-abcd-abcd-abcd");
    }
}
