//! `ApplicationMasterProtocol` and `ContainerManagementProtocol`: the executors' containers of one attempt.

use super::client::container_size;
use super::launch::{self, ContainerCredentials, ProgramsArchive};
use super::messages::{self, AllocateResponse, ContainerId, Priority, Resource, ResourceRequest};
use super::rpc::{HadoopConf, Login, Service};
use super::{OVERHEAD_FACTOR, shortened};
use crate::{
    Container, ContainerManager, ContainerState, ManagerError, Obstacle, Outcome, Role, SparkConf,
    executor_variables,
};
use async_trait::async_trait;
use firesteel_common::{Resources, Secret, with_hint};
use futures::{StreamExt, stream};
use hadoop_native::security::user::Token;
use prost::Message;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const MASTER_PROTOCOL: &str = "org.apache.hadoop.yarn.api.ApplicationMasterProtocolPB";
const CONTAINER_PROTOCOL: &str = "org.apache.hadoop.yarn.api.ContainerManagementProtocolPB";
const STARTS_AT_ONCE: usize = 25;
const FINISH_PAUSE: Duration = Duration::from_millis(50);
/// A request that has waited so long is worth a notice.
const LONG_WAIT: Duration = Duration::from_secs(10);

/// What the containers of an application are started with.
pub struct ExecutorContainers {
    pub conf: SparkConf,
    pub hadoop: HadoopConf,
    pub programs: ProgramsArchive,
    pub worker_launch: Secret,
}

enum Stage {
    Requested(Instant),
    Started { id: ContainerId, host: String },
    Ended { cause: String, is_failure: bool },
}

struct Slot {
    size: Resources,
    priority: usize,
    stage: Stage,
}

pub struct ApplicationMaster {
    containers: ExecutorContainers,
    resource_manager: Service,
    registration: messages::RegisterApplicationMasterRequest,
    delegation_tokens: Vec<Token>,
    /// By a NodeManager's address. The ResourceManager sends each once.
    node_tokens: BTreeMap<String, Token>,
    largest: Resource,
    headroom: Option<Resource>,
    response_id: i32,
    slots: BTreeMap<u32, Slot>,
    /// By priority, because YARN keeps one size for each.
    sizes: Vec<Resource>,
    /// By priority, how many containers the ResourceManager is known to owe.
    owed: BTreeMap<usize, usize>,
    releases: Vec<ContainerId>,
    /// The last heartbeat may have arrived. The ResourceManager then repeats its answer, and does not read the next.
    is_answer_lost: bool,
    is_last_attempt: bool,
}

impl ApplicationMaster {
    /// Sends nothing yet. `host`, `port` and `ui_url` are the master's, and appear in the application's report.
    pub fn new(
        containers: ExecutorContainers,
        credentials: &ContainerCredentials,
        (host, port): (&str, u16),
        ui_url: &str,
        is_last_attempt: bool,
    ) -> Result<Self, ManagerError> {
        let login = Login::Token(credentials.master_token()?);
        let addresses = containers.hadoop.scheduler_addresses();
        Ok(Self {
            resource_manager: Service::new(&containers.hadoop, MASTER_PROTOCOL, addresses, login),
            registration: messages::RegisterApplicationMasterRequest {
                host: host.to_owned(),
                rpc_port: port.into(),
                tracking_url: ui_url.to_owned(),
            },
            containers,
            delegation_tokens: credentials.delegation_tokens(),
            node_tokens: BTreeMap::new(),
            largest: Resource::default(),
            headroom: None,
            response_id: 0,
            slots: BTreeMap::new(),
            sizes: Vec::new(),
            owed: BTreeMap::new(),
            releases: Vec::new(),
            is_answer_lost: false,
            is_last_attempt,
        })
    }

    pub async fn register(&mut self) -> Result<(), ManagerError> {
        let answer = self.resource_manager.call("registerApplicationMaster", &self.registration).await;
        match answer {
            Ok(messages::RegisterApplicationMasterResponse { maximum_capability }) => {
                self.largest = maximum_capability
            }
            // The answer to an earlier call was lost.
            Err(failure) if failure.error.to_string().contains("already registered") => {
                self.largest = Resource { memory: i64::MAX, virtual_cores: i32::MAX };
            }
            Err(failure) => return Err(failure.into()),
        }
        self.response_id = 0;
        self.owed.clear();
        Ok(())
    }

    /// A ResourceManager that has taken over keeps the containers, but has to hear of this process again.
    async fn call<R: Message + Default>(
        &mut self,
        method: &str,
        request: &impl Message,
    ) -> Result<R, ManagerError> {
        match self.resource_manager.call(method, request).await {
            Err(failure) if failure.exception == "ApplicationMasterNotRegisteredException" => {
                self.register().await?;
                Err(ManagerError::Unreachable("another ResourceManager has taken over".to_owned()))
            }
            answer => Ok(answer?),
        }
    }

    fn requested(&self, priority: usize) -> impl Iterator<Item = u32> {
        let is_requested =
            move |slot: &Slot| slot.priority == priority && matches!(slot.stage, Stage::Requested(_));
        self.slots.iter().filter(move |(_, slot)| is_requested(slot)).map(|(number, _)| *number)
    }

    async fn allocate(&mut self) -> Result<AllocateResponse, ManagerError> {
        let conf = &self.containers.conf;
        let wanted = BTreeMap::from_iter(
            (0..self.sizes.len()).map(|priority| (priority, self.requested(priority).count())),
        );
        let changed = wanted.iter().filter(|(priority, count)| self.owed.get(priority) != Some(count));
        let ask = changed.map(|(&priority, &count)| ResourceRequest {
            // The application master's own is 0.
            priority: Priority { priority: priority as i32 + 1 },
            resource_name: "*".to_owned(),
            capability: self.sizes[priority].clone(),
            num_containers: count.try_into().unwrap_or(i32::MAX),
            node_label_expression: conf.get("spark.yarn.executor.nodeLabelExpression").map(str::to_owned),
        });
        let request = messages::AllocateRequest {
            ask: ask.collect(),
            release: self.releases.clone(),
            blacklist_request: messages::ResourceBlacklistRequest {
                blacklist_additions: conf.list("spark.yarn.exclude.nodes").map(str::to_owned).collect(),
            },
            response_id: self.response_id,
            progress: 0.1,
        };

        let was_answer_lost = std::mem::replace(&mut self.is_answer_lost, true);
        let response: AllocateResponse = self.call("allocate", &request).await?;
        self.is_answer_lost = false;
        self.response_id = response.response_id;
        if was_answer_lost {
            self.owed.clear();
        } else {
            self.owed = wanted;
            self.releases.clear();
        }
        Ok(response)
    }

    /// Gives each container to a request. YARN counts a repeated request again, so some may be left over.
    fn assign(&mut self, allocated: Vec<messages::Container>) -> Vec<(u32, messages::Container)> {
        let mut assigned = Vec::new();
        for container in allocated {
            let priority = usize::try_from(container.priority.priority - 1).unwrap_or(usize::MAX);
            self.owed.remove(&priority);

            let number = self.requested(priority).next();
            match number.and_then(|number| Some((number, self.slots.get_mut(&number)?))) {
                Some((number, slot)) => {
                    slot.stage =
                        Stage::Started { id: container.id.clone(), host: container.node_id.host.clone() };
                    assigned.push((number, container));
                }
                None => self.releases.push(container.id),
            }
        }
        assigned
    }

    async fn start(&self, number: u32, container: &messages::Container) -> Result<(), String> {
        let ExecutorContainers { conf, hadoop, programs, worker_launch } = &self.containers;
        let address = container.node_id.address();
        let token =
            self.node_tokens.get(&address).ok_or("the ResourceManager has sent no token for its node")?;
        let size = self.slots.get(&number).map(|slot| slot.size).unwrap_or_default();

        let container_mib = conf.container_mib(Role::Executor, size.memory_mib, OVERHEAD_FACTOR);
        let own = executor_variables(number, size, container_mib.map_err(|error| error.to_string())?);
        let variables = conf.public_variables("spark.executorEnv.").chain(own);
        let launch = worker_launch.expose().as_bytes();
        let request = messages::StartContainerRequest {
            container_launch_context: launch::context(
                "executor",
                launch,
                programs,
                &self.delegation_tokens,
                variables,
                conf,
            ),
            container_token: container.container_token.clone(),
        };
        let request = messages::StartContainersRequest { start_container_request: vec![request] };

        let mut node = Service::new(hadoop, CONTAINER_PROTOCOL, vec![address], Login::Token(token.clone()));
        let answer = node.call::<messages::StartContainersResponse>("startContainers", &request).await;
        match answer.map_err(|failure| failure.error.to_string())?.failed_requests.first() {
            Some(failed) => Err(shortened(&failed.exception.message)),
            None => Ok(()),
        }
    }

    async fn start_all(&mut self, assigned: Vec<(u32, messages::Container)>) {
        let this = &*self;
        let starts = stream::iter(assigned).map(async |(number, container)| {
            let result = this.start(number, &container).await;
            (number, container, result)
        });
        for (number, container, result) in starts.buffer_unordered(STARTS_AT_ONCE).collect::<Vec<_>>().await {
            if let (Err(why), Some(slot)) = (result, self.slots.get_mut(&number)) {
                let cause = format!(
                    "{} could not be started on {}: {why}",
                    container.id.name(),
                    container.node_id.host
                );
                slot.stage = Stage::Ended { cause, is_failure: true };
                self.releases.push(container.id);
            }
        }
    }

    fn note_end(&mut self, status: &messages::ContainerStatus) {
        for slot in self.slots.values_mut() {
            if let Stage::Started { id, host } = &slot.stage
                && id.id == status.container_id.id
            {
                slot.stage = ended(&format!("{} on {host}", id.name()), status);
            }
        }
    }

    fn obstacle(&self, slot: &Slot, since: Instant) -> Option<Obstacle> {
        let size = self.sizes.get(slot.priority).filter(|_| since.elapsed() >= LONG_WAIT)?;
        let left = self
            .headroom
            .as_ref()
            .map_or(String::new(), |room| format!("; the queue has {} MiB left", room.memory.max(0)));
        Some(Obstacle {
            cause: format!("executors wait for YARN to grant containers of {} MiB{left}", size.memory),
            is_error: false,
        })
    }
}

/// By Hadoop's `ContainerExitStatus`.
fn ended(container: &str, status: &messages::ContainerStatus) -> Stage {
    const OVER_VIRTUAL_MEMORY: i32 = -103;
    const OVER_MEMORY: i32 = -104;
    // Aborted, its disks failed, preempted, and killed by us or by YARN.
    const TAKEN_AWAY: [i32; 7] = [0, -100, -101, -102, -105, -106, -107];

    // A worker that ends in order on YARN's SIGTERM gets the status 0, and only the diagnostics keep the reason.
    let code = match status.exit_status.unwrap_or(-1000) {
        0 if status.diagnostics.contains("'PHYSICAL' memory limit") => OVER_MEMORY,
        0 if status.diagnostics.contains("'VIRTUAL' memory limit") => OVER_VIRTUAL_MEMORY,
        code => code,
    };
    let diagnostics = shortened(&status.diagnostics);
    let for_memory =
        format!("{container} was killed for its memory: {}", diagnostics.lines().next().unwrap_or_default());
    let cause = match code {
        OVER_MEMORY => with_hint(for_memory, "raise spark.executor.memoryOverhead"),
        OVER_VIRTUAL_MEMORY => with_hint(
            for_memory,
            "raise spark.executor.memoryOverhead, or turn yarn.nodemanager.vmem-check-enabled off",
        ),
        _ => format!("{container} has ended with code {code}\n{diagnostics}").trim_end().to_owned(),
    };
    Stage::Ended { cause, is_failure: !TAKEN_AWAY.contains(&code) }
}

#[async_trait(?Send)]
impl ContainerManager for ApplicationMaster {
    async fn request(&mut self, number: u32, size: Resources) -> Result<(), ManagerError> {
        let wanted = container_size(&self.containers.conf, Role::Executor, size, &self.largest)?;
        let priority = self.sizes.iter().position(|size| *size == wanted).unwrap_or(self.sizes.len());
        if priority == self.sizes.len() {
            self.sizes.push(wanted);
        }
        self.slots.insert(number, Slot { size, priority, stage: Stage::Requested(Instant::now()) });
        Ok(())
    }

    async fn release(&mut self, number: u32) -> Result<(), ManagerError> {
        if let Some(Slot { stage: Stage::Started { id, .. }, .. }) = self.slots.remove(&number) {
            self.releases.push(id);
        }
        Ok(())
    }

    /// This is also the heartbeat, which carries the requests and releases since the last.
    async fn list(&mut self) -> Result<Vec<Container>, ManagerError> {
        let response = self.allocate().await?;
        if let Some(token) = response.am_rm_token {
            self.resource_manager.replace_login(Login::Token(token.into()));
        }
        self.node_tokens
            .extend(response.nm_tokens.into_iter().map(|node| (node.node_id.address(), node.token.into())));
        self.headroom = response.limit;

        let assigned = self.assign(response.allocated_containers);
        self.start_all(assigned).await;
        response.completed_container_statuses.iter().for_each(|status| self.note_end(status));

        let state = |slot: &Slot| match &slot.stage {
            Stage::Requested(since) => ContainerState::Pending(self.obstacle(slot, *since)),
            Stage::Started { .. } => ContainerState::Running,
            Stage::Ended { cause, is_failure } => {
                ContainerState::Ended { cause: cause.clone(), is_failure: *is_failure }
            }
        };
        Ok(self.slots.iter().map(|(&number, slot)| Container { number, state: state(slot) }).collect())
    }

    /// YARN stops the containers itself. It begins another attempt if this one ends without having unregistered.
    async fn finish(&mut self, outcome: &Outcome) -> Result<(), ManagerError> {
        let (final_application_status, diagnostics) = match outcome.clone() {
            Outcome::Succeeded => (messages::APP_SUCCEEDED, String::new()),
            Outcome::Failed(_) if !self.is_last_attempt => return Ok(()),
            Outcome::Failed(cause) => (messages::APP_FAILED, cause),
            Outcome::Killed(cause) => (messages::APP_KILLED, cause),
        };

        let request = messages::FinishApplicationMasterRequest { diagnostics, final_application_status };
        while !self
            .call::<messages::FinishApplicationMasterResponse>("finishApplicationMaster", &request)
            .await?
            .is_unregistered
        {
            tokio::time::sleep(FINISH_PAUSE).await;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn end(exit_status: i32, diagnostics: &str) -> (String, bool) {
        let status = messages::ContainerStatus {
            exit_status: Some(exit_status),
            diagnostics: diagnostics.to_owned(),
            ..Default::default()
        };
        let Stage::Ended { cause, is_failure } = ended("container_1", &status) else {
            panic!("it has ended")
        };
        (cause, is_failure)
    }

    #[test]
    fn a_kill_for_memory_is_a_failure_although_the_worker_ends_in_order() {
        let diagnostics = "Container is running 5B beyond the 'PHYSICAL' memory limit.";
        for exit_status in [-104, 0] {
            let (cause, is_failure) = end(exit_status, diagnostics);
            assert!(is_failure && cause.contains("spark.executor.memoryOverhead"), "{cause}");
        }
        assert!(!end(0, "").1);
        assert!(!end(-102, "Container preempted by scheduler").1);
    }
}
