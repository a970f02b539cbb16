//! The executors' pods of one application.

use super::api::ApiServer;
use super::pod::{
    APPLICATION_LABEL, NUMBER_LABEL, PodBuilder, ROLE_LABEL, default_overhead_factor, owned_by,
};
use super::{DRIVER_POD_NAME, EXECUTOR_TEMPLATE, application_id, pod_name_prefix, status};
use crate::{
    Container, ContainerManager, ContainerState, ManagerError, Outcome, Role, SparkConf, executor_variables,
};
use async_trait::async_trait;
use firesteel_common::{Resources, Secret};
use futures::{StreamExt, TryStreamExt, stream};
use kube::api::ListParams;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Where a pod finds the master's address and its worker's keys: in a Secret, or in the variable if the driver may make none.
pub const WORKER_LAUNCH_FILE: &str = "/etc/firesteel-worker/launch";
pub const WORKER_LAUNCH_VARIABLE: &str = "FIRESTEEL_WORKER_LAUNCH";

/// A pod that has not started after so long is looked up in the events.
const EVENTS_INTERVAL: Duration = Duration::from_secs(10);
const DELETIONS_AT_ONCE: usize = 16;

pub struct ExecutorPods {
    api: ApiServer,
    conf: SparkConf,
    template: PodBuilder,
    name_prefix: String,
    secret: Option<String>,
    /// With `deleteOnTermination=false`, the pods that have ended and stay to be looked at.
    kept: Option<BTreeSet<u32>>,
    ended: BTreeSet<u32>,
    events_read: Instant,
}

/// The pod that this process runs in, which then owns the executors.
async fn owner(api: &ApiServer, conf: &SparkConf) -> Result<Option<Value>, ManagerError> {
    if let Some(name) = conf.get(DRIVER_POD_NAME) {
        return api.get("pods", name).await.map(Some);
    }

    // A notebook's or Airflow's pod may be in another namespace, or another cluster.
    let Ok(name) = std::env::var("KUBERNETES_SERVICE_HOST").and(std::env::var("HOSTNAME")) else {
        return Ok(None);
    };
    let own_address = conf.get("spark.driver.host");
    let found = api.get("pods", &name).await.ok();
    Ok(found.filter(|pod| pod["status"]["podIP"].as_str() == own_address))
}

impl ExecutorPods {
    /// Refuses settings that no pod could be made of.
    pub fn check(conf: &SparkConf, template: Option<&str>) -> Result<(), ManagerError> {
        let mut builder = PodBuilder::new(conf, Role::Executor, template)?;
        builder.set_size(conf, Role::Executor, Resources::new(1, 1), 0.0).map(drop)
    }

    pub fn read_template(conf: &SparkConf) -> Result<Option<String>, ManagerError> {
        super::driver::read_template(conf, EXECUTOR_TEMPLATE)
    }

    pub async fn new(api: ApiServer, conf: SparkConf, worker_launch: &Secret) -> Result<Self, ManagerError> {
        let mut template = PodBuilder::new(&conf, Role::Executor, Self::read_template(&conf)?.as_deref())?;
        let id = application_id(&conf)?;
        let own_prefix = || {
            let unique: String = pod_name_prefix(id).chars().rev().take(12).filter(|c| *c != '-').collect();
            format!("{}-{unique}", pod_name_prefix(conf.get("spark.app.name").unwrap_or_default()))
        };
        let name_prefix =
            conf.get("spark.kubernetes.executor.podNamePrefix").map_or_else(own_prefix, str::to_owned);

        let mut metadata =
            json!({"generateName": format!("{name_prefix}-keys-"), "labels": {APPLICATION_LABEL: id}});
        if let Some(owner) = owner(&api, &conf).await? {
            metadata["ownerReferences"] = owned_by(&owner);
            template.pod["metadata"]["ownerReferences"] = owned_by(&owner);
        }

        let secret = json!({"metadata": metadata, "immutable": true, "stringData": {"launch": worker_launch.expose()}});
        let secret = match api.create("secrets", &secret).await {
            Ok(created) => Some(status::name(&created).to_owned()),
            Err(ManagerError::Forbidden(_) | ManagerError::QuotaExceeded(_)) => None,
            Err(error) => return Err(error),
        };
        match &secret {
            Some(name) => {
                let directory = WORKER_LAUNCH_FILE.trim_end_matches("/launch");
                template.mount(
                    "firesteel-worker",
                    json!({"secret": {"secretName": name}}),
                    json!({"mountPath": directory}),
                );
            }
            None => template
                .set_variables([(WORKER_LAUNCH_VARIABLE.to_owned(), worker_launch.expose().to_owned())]),
        }

        let keeps_pods = conf.flag("spark.kubernetes.executor.deleteOnTermination")? == Some(false);
        Ok(Self {
            api,
            conf,
            template,
            name_prefix,
            secret,
            kept: keeps_pods.then(BTreeSet::new),
            ended: BTreeSet::new(),
            events_read: Instant::now(),
        })
    }

    /// If so, whoever may read the pods can read the workers' keys.
    pub fn has_keys_in_pods(&self) -> bool {
        self.secret.is_none()
    }

    fn name(&self, number: u32) -> String {
        format!("{}-exec-{number}", self.name_prefix)
    }
}

async fn list_pods(api: &ApiServer, application_id: &str) -> Result<Vec<Value>, ManagerError> {
    let selector = format!("{APPLICATION_LABEL}={application_id},{ROLE_LABEL}=executor");
    let mut pods = api.list("pods", &ListParams::default().labels(&selector)).await?;
    pods.retain(|pod| !status::is_deleted(pod));
    Ok(pods)
}

/// One by one, because not every role may delete a collection.
pub(super) async fn delete_all(api: &ApiServer, application_id: &str) -> Result<(), ManagerError> {
    let pods = list_pods(api, application_id).await?;
    let deletions = stream::iter(&pods).map(|pod| api.delete("pods", status::name(pod)));
    deletions.buffer_unordered(DELETIONS_AT_ONCE).try_collect().await
}

#[async_trait(?Send)]
impl ContainerManager for ExecutorPods {
    async fn request(&mut self, number: u32, size: Resources) -> Result<(), ManagerError> {
        let mut builder = self.template.clone();
        let container_mib =
            builder.set_size(&self.conf, Role::Executor, size, default_overhead_factor(&self.conf))?;
        builder.set_variables(executor_variables(number, size, container_mib));

        let metadata = &mut builder.pod["metadata"];
        metadata["labels"][NUMBER_LABEL] = number.to_string().into();
        for field in ["labels", "annotations"] {
            for value in metadata[field].as_object_mut().into_iter().flat_map(|map| map.values_mut()) {
                if let Value::String(text) = value {
                    *text = text.replace("{{EXECUTOR_ID}}", &number.to_string());
                }
            }
        }

        self.events_read = Instant::now();
        self.api.create("pods", &builder.build(&self.name(number), &["executor".to_owned()])).await.map(drop)
    }

    async fn release(&mut self, number: u32) -> Result<(), ManagerError> {
        match &mut self.kept {
            Some(kept) if self.ended.contains(&number) => {
                kept.insert(number);
                Ok(())
            }
            _ => self.api.delete("pods", &self.name(number)).await,
        }
    }

    async fn list(&mut self) -> Result<Vec<Container>, ManagerError> {
        let mut containers = Vec::new();
        self.ended.clear();
        for pod in list_pods(&self.api, application_id(&self.conf)?).await? {
            let number =
                pod["metadata"]["labels"][NUMBER_LABEL].as_str().and_then(|number| number.parse().ok());
            let Some(number) = number.filter(|number| self.kept.iter().all(|kept| !kept.contains(number)))
            else {
                continue;
            };

            let mut state = status::state(&pod, Role::Executor);
            match &mut state {
                ContainerState::Pending(obstacle @ None) if self.events_read.elapsed() >= EVENTS_INTERVAL => {
                    self.events_read = Instant::now();
                    *obstacle =
                        self.api.last_warning(&pod).await.map(|cause| status::waiting_for(&pod, &cause));
                }
                ContainerState::Ended { .. } => drop(self.ended.insert(number)),
                _ => {}
            }
            containers.push(Container { number, state });
        }
        Ok(containers)
    }

    async fn finish(&mut self, _: &Outcome) -> Result<(), ManagerError> {
        // The worker of a pod that is kept ends by itself, without its master. One that has not started would wait for ever.
        if self.kept.is_none() {
            delete_all(&self.api, application_id(&self.conf)?).await?;
        } else {
            for container in self.list().await? {
                if matches!(container.state, ContainerState::Pending(_)) {
                    self.release(container.number).await?;
                }
            }
        }

        match &self.secret {
            Some(name) => self.api.delete("secrets", name).await,
            None => Ok(()),
        }
    }
}
