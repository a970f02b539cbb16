//! `ApplicationClientProtocol`: submitting an application, following it, and killing it.

use super::launch::{self, ProgramsArchive};
use super::messages::{self, Priority, Resource, ResourceRequest};
use super::rpc::{HadoopConf, Keytab, Login, Service};
use super::{APP_MASTER_ENV, OVERHEAD_FACTOR, shortened};
use crate::{ManagerError, Outcome, Role, SparkConf};
use firesteel_common::{Resources, with_hint};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

const PROTOCOL: &str = "org.apache.hadoop.yarn.api.ApplicationClientProtocolPB";
const KILL_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplicationId {
    pub cluster_timestamp: i64,
    pub number: i32,
}

impl fmt::Display for ApplicationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "application_{}_{:04}", self.cluster_timestamp, self.number)
    }
}

impl FromStr for ApplicationId {
    type Err = ManagerError;

    fn from_str(text: &str) -> Result<Self, ManagerError> {
        let parts = text.strip_prefix("application_").and_then(|rest| rest.split_once('_'));
        let parsed = parts.and_then(|(time, number)| {
            Some(Self { cluster_timestamp: time.parse().ok()?, number: number.parse().ok()? })
        });
        parsed.ok_or_else(|| {
            ManagerError::InvalidSetting(format!(
                "{text:?} is no id of YARN, which begin with \"application\""
            ))
        })
    }
}

impl From<ApplicationId> for messages::ApplicationId {
    fn from(id: ApplicationId) -> Self {
        Self { id: id.number, cluster_timestamp: id.cluster_timestamp }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApplicationState {
    /// No queue has taken it yet.
    Submitted,
    /// It waits for its application master.
    Accepted,
    Running,
    Ended(Outcome),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    pub state: ApplicationState,
    pub attempt: i32,
    pub queue: String,
    pub diagnostics: String,
    /// Of the master, while the application runs.
    pub host: String,
    pub port: u16,
    pub ui_url: String,
}

impl From<messages::ApplicationReport> for Report {
    fn from(report: messages::ApplicationReport) -> Self {
        const ACCEPTED: i32 = 4;
        const RUNNING: i32 = 5;
        const FINISHED: i32 = 6;
        const KILLED: i32 = 8;

        let diagnostics = shortened(&report.diagnostics);
        let state = match (report.yarn_application_state, report.final_application_status) {
            (..ACCEPTED, _) => ApplicationState::Submitted,
            (ACCEPTED, _) => ApplicationState::Accepted,
            (RUNNING, _) => ApplicationState::Running,
            (FINISHED, messages::APP_SUCCEEDED) => ApplicationState::Ended(Outcome::Succeeded),
            (KILLED, _) | (_, messages::APP_KILLED) => {
                ApplicationState::Ended(Outcome::Killed(diagnostics.clone()))
            }
            _ => ApplicationState::Ended(Outcome::Failed(diagnostics.clone())),
        };
        Self {
            state,
            attempt: report.current_application_attempt_id.attempt_id,
            queue: report.queue,
            diagnostics,
            host: report.host,
            port: report.rpc_port.try_into().unwrap_or(0),
            ui_url: report.original_tracking_url,
        }
    }
}

/// An id, before anything is submitted under it.
pub struct NewApplication {
    pub id: ApplicationId,
    largest: Resource,
}

impl NewApplication {
    pub fn check_size(&self, conf: &SparkConf, role: Role, size: Resources) -> Result<(), ManagerError> {
        container_size(conf, role, size, &self.largest).map(drop)
    }
}

/// YARN would refuse a larger one only when it is asked for.
pub(super) fn container_size(
    conf: &SparkConf,
    role: Role,
    size: Resources,
    largest: &Resource,
) -> Result<Resource, ManagerError> {
    let memory = conf.container_mib(role, size.memory_mib, OVERHEAD_FACTOR)?;
    let wanted = Resource {
        memory: memory.try_into().unwrap_or(i64::MAX),
        virtual_cores: size.cores.max(1).try_into().unwrap_or(i32::MAX),
    };

    let too_large = |what: String, flag: &str, limit: &str| {
        let hint = format!("lower --{role}-{flag}, or raise yarn.scheduler.maximum-allocation-{limit}");
        Err(ManagerError::Rejected(with_hint(format!("the {role}'s container needs {what}"), &hint)))
    };
    if wanted.memory > largest.memory {
        return too_large(
            format!("{memory} MiB with its overhead, and YARN's largest has {} MiB", largest.memory),
            "memory",
            "mb",
        );
    }
    if wanted.virtual_cores > largest.virtual_cores {
        return too_large(
            format!("{} cores, and YARN's largest has {}", size.cores, largest.virtual_cores),
            "cores",
            "vcores",
        );
    }
    Ok(wanted)
}

pub struct Submission<'a> {
    pub application: &'a NewApplication,
    pub name: &'a str,
    pub queue: &'a str,
    pub conf: &'a SparkConf,
    /// Of the driver in cluster mode.
    pub driver: Option<Resources>,
    pub max_attempts: i32,
    pub programs: &'a ProgramsArchive,
    /// The content of a Hadoop token file, or nothing.
    pub delegation_tokens: &'a [u8],
    pub variables: Vec<(String, String)>,
    /// What the application master reads.
    pub launch: &'a [u8],
}

impl Submission<'_> {
    fn master_size(&self) -> Result<Resource, ManagerError> {
        if let Some(driver) = self.driver {
            return container_size(self.conf, Role::Driver, driver, &self.application.largest);
        }
        let memory = self.conf.mib("spark.yarn.am.memory")?.unwrap_or(512)
            + self.conf.mib("spark.yarn.am.memoryOverhead")?.unwrap_or(384);
        Ok(Resource {
            memory: memory.try_into().unwrap_or(i64::MAX),
            virtual_cores: self.conf.whole_number("spark.yarn.am.cores")?.unwrap_or(1),
        })
    }

    fn context(&self) -> Result<messages::ApplicationSubmissionContext, ManagerError> {
        let conf = self.conf;
        let resource = self.master_size()?;
        let on_labelled_node = conf.get("spark.yarn.am.nodeLabelExpression").map(|label| ResourceRequest {
            priority: Priority { priority: 0 },
            resource_name: "*".to_owned(),
            capability: resource.clone(),
            num_containers: 1,
            node_label_expression: Some(label.to_owned()),
        });
        let validity = conf.time("spark.yarn.am.attemptFailuresValidityInterval")?;

        let tokens = launch::parse_tokens(self.delegation_tokens)?;
        // The later of two variables counts.
        let variables = self.variables.iter().cloned().chain(conf.public_variables(APP_MASTER_ENV));
        Ok(messages::ApplicationSubmissionContext {
            application_id: self.application.id.into(),
            application_name: self.name.to_owned(),
            queue: self.queue.to_owned(),
            priority: conf.whole_number("spark.yarn.priority")?.map(|priority| Priority { priority }),
            am_container_spec: launch::context(
                "application-master",
                self.launch,
                self.programs,
                &tokens,
                variables,
                conf,
            ),
            max_app_attempts: self.max_attempts,
            resource,
            application_type: conf.get("spark.yarn.applicationType").unwrap_or("SPARK").to_owned(),
            application_tags: conf.list("spark.yarn.tags").map(str::to_owned).collect(),
            attempt_failures_validity_interval: validity.and_then(|time| time.as_millis().try_into().ok()),
            am_container_resource_request: Vec::from_iter(on_labelled_node),
        })
    }
}

pub struct ResourceManager(Service);

impl ResourceManager {
    /// Sends nothing yet. `user` counts only without Kerberos.
    pub fn new(conf: &HadoopConf, user: &str, keytab: Option<Keytab>) -> Result<Self, ManagerError> {
        let login = match keytab.filter(|_| conf.needs_kerberos()) {
            Some(keytab) => Login::with_keytab(keytab)?,
            None => Login::User(user.to_owned()),
        };
        Ok(Self(Service::new(conf, PROTOCOL, conf.client_addresses(), login)))
    }

    pub async fn new_application(&mut self) -> Result<NewApplication, ManagerError> {
        let answer: messages::GetNewApplicationResponse =
            self.0.call("getNewApplication", &messages::Empty {}).await?;
        let messages::ApplicationId { id, cluster_timestamp } = answer.application_id;
        Ok(NewApplication {
            id: ApplicationId { cluster_timestamp, number: id },
            largest: answer.maximum_capability,
        })
    }

    /// YARN takes one id once, so this may be repeated. An unknown queue is only in the report.
    pub async fn submit(&mut self, submission: &Submission<'_>) -> Result<(), ManagerError> {
        let request =
            messages::SubmitApplicationRequest { application_submission_context: submission.context()? };
        self.0.call::<messages::Empty>("submitApplication", &request).await?;
        Ok(())
    }

    pub async fn report(&mut self, id: ApplicationId) -> Result<Report, ManagerError> {
        let request = messages::ApplicationRequest { application_id: id.into() };
        let answer: messages::GetApplicationReportResponse =
            self.0.call("getApplicationReport", &request).await?;
        Ok(answer.application_report.into())
    }

    /// Returns once YARN has recorded the kill.
    pub async fn kill(&mut self, id: ApplicationId) -> Result<(), ManagerError> {
        let request = messages::ApplicationRequest { application_id: id.into() };
        while !self
            .0
            .call::<messages::KillApplicationResponse>("forceKillApplication", &request)
            .await?
            .is_kill_completed
        {
            tokio::time::sleep(KILL_PAUSE).await;
        }
        Ok(())
    }
}
