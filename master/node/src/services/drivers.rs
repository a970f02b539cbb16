//! Drivers: who their executors are, how far they have come, how they end.

use super::client::stopping;
use super::{Answers, first_message, gone, progress, stream};
use crate::audit::By;
use crate::cluster::{Cluster, now_ms, rejected};
use crate::soft::Soft;
use crate::status::driver_update;
use crate::{billing, exclusions};
use firesteel_common::ApplicationId;
use firesteel_common::redacted_code;
use firesteel_master_core::{Application, Command, Outcome, Rejection, Traffic, shuffle_workers};
use firesteel_proto::{convert, v1};
use prost::Message;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tonic::{Request, Response, Status, Streaming};

/// Of a script's exception, which goes into the log.
const FAILURE_CHARS_MAX: usize = 1000;
use v1::driver_message::Kind;

/// A larger picture of a job is not kept: a thousand of them would fill the master's memory.
const MAX_PROGRESS_BYTES: usize = 8 << 20;
/// Why an application waits, and what an elastic one shall give back, depends on all others, so it is looked at by the clock.
const REASON_LOOK: Duration = Duration::from_secs(1);
/// Workers that come and go ring no bell for the applications that they could take.
const SPARE_LOOK: Duration = Duration::from_secs(10);

pub struct DriversService {
    cluster: Cluster,
}

impl DriversService {
    pub fn new(cluster: Cluster) -> Self {
        Self { cluster }
    }
}

#[tonic::async_trait]
impl v1::drivers_server::Drivers for DriversService {
    type AttachStream = Answers<v1::DriverUpdate>;

    async fn attach(
        &self,
        request: Request<Streaming<v1::DriverMessage>>,
    ) -> Result<Response<Self::AttachStream>, Status> {
        let by = By::stranger(&request);
        let mut inbound = request.into_inner();
        let Some(Kind::Hello(hello)) = first_message(&mut inbound).await?.kind else {
            return Err(Status::invalid_argument("the first message of a driver must be hello"));
        };
        let id = convert::application_id(&hello.application_id)?;
        self.cluster.read_barrier().await?;
        let published = self.cluster.published().borrow().clone();
        let proof = (&id, hello.token.as_str());
        let app = self.cluster.authorised(&by, "Drivers/Attach", &published.state, proof)?;
        let wish = v1::ExecutorWish { maximum: hello.executors, ..Default::default() };
        propose(&self.cluster, executor_commands(app, &wish, now_ms())).await?;
        let cluster = self.cluster.clone();
        Ok(Response::new(stream(&self.cluster, |sender| serve(cluster, id, inbound, sender))))
    }

    async fn tell(&self, request: Request<v1::TellRequest>) -> Result<Response<v1::TellResponse>, Status> {
        let by = By::stranger(&request);
        let request = request.into_inner();
        let id = convert::application_id(&request.application_id)?;
        self.cluster.read_barrier().await?;
        let state = self.cluster.state();
        let app = self.cluster.authorised(&by, "Drivers/Tell", &state, (&id, request.token.as_str()))?;
        if let Some(progress) = request.progress {
            keep(&self.cluster, &id, progress, Soft::set_progress);
            propose(&self.cluster, billing::meter(&self.cluster, app).into_iter().collect()).await?;
        }
        if !request.failure.is_empty() {
            let failure = redacted_code(&request.failure).chars().take(FAILURE_CHARS_MAX).collect();
            propose(&self.cluster, vec![Command::NoteFailure { application: id.clone(), failure }]).await?;
        }
        let spec = app
            .spec
            .configured(&request.settings)
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        if spec != *app.spec {
            let firesteel_common::ApplicationSpec { name, executor, executors, conf, .. } = spec;
            let command = Command::ConfigureApplication {
                application: id.clone(),
                name,
                executor,
                executors,
                conf,
                at_ms: now_ms(),
            };
            propose(&self.cluster, vec![command]).await?;
        }
        let state = self.cluster.state();
        let executors = state.application(&id).into_iter().flat_map(|app| &app.executors);
        let ended =
            executors.filter(|(_, executor)| !executor.is_live()).map(|(number, _)| *number).collect();
        Ok(Response::new(v1::TellResponse {
            ended,
            has_ended: state.application(&id).is_none_or(|app| app.state.is_final()),
            synced_tables: crate::warehouse::synced_tables(&state, &id),
        }))
    }

    async fn finish(
        &self,
        request: Request<v1::FinishRequest>,
    ) -> Result<Response<v1::FinishResponse>, Status> {
        let by = By::stranger(&request);
        let request = request.into_inner();
        let id = convert::application_id(&request.application_id)?;
        self.cluster.read_barrier().await?;
        let proof = (&id, request.token.as_str());
        let app = self.cluster.authorised(&by, "Drivers/Finish", &self.cluster.state(), proof)?.clone();
        // Before the end is committed: whoever sees the end sees the last picture, too.
        if let Some(progress) = request.progress {
            keep(&self.cluster, &id, progress, Soft::set_final_progress);
        }
        let command = Command::FinishApplication {
            application: id.clone(),
            success: request.success,
            message: redacted_code(&request.message),
            at_ms: now_ms(),
        };
        // Both are in one write, and the bill comes first.
        let meter = propose(&self.cluster, billing::meter(&self.cluster, &app).into_iter().collect());
        let (metered, finished) = tokio::join!(biased; meter, self.cluster.change(command));
        match metered.and(finished)? {
            Ok(_) => {
                tracing::info!(application = %id, success = request.success, "finished");
                Ok(Response::new(v1::FinishResponse {}))
            }
            // Said twice, after an answer that was lost on the way. A killed application is not finished, though.
            Err(Rejection::ApplicationEnded { state, .. }) if state == outcome_of(request.success) => {
                Ok(Response::new(v1::FinishResponse {}))
            }
            Err(why) => Err(rejected(&why)),
        }
    }
}

/// What changes so that an application has the executors that its driver wants. Drivers say it again with every connection: mostly
/// nothing.
fn executor_commands(app: &Application, wish: &v1::ExecutorWish, at_ms: u64) -> Vec<Command> {
    let is_live = |number: &u32| app.executors.get(number).is_some_and(|executor| executor.is_live());
    let released: BTreeSet<u32> = wish.released.iter().copied().filter(is_live).collect();
    let application = &app.id;
    let release =
        |&number: &u32| Command::ReleaseExecutor { application: application.clone(), number, at_ms };
    let mut commands: Vec<Command> = released.iter().map(release).collect();
    if let Some(executors) = wish.maximum {
        // One that has notice counts no more.
        let fewer = released.iter().filter(|number| app.executors[*number].notice.is_none()).count() as u32;
        let (left, target) = (app.executors.staying() - fewer, app.executor_target().saturating_sub(fewer));
        if executors.max(left) != target || wish.minimum != app.executors_min {
            let (application, minimum) = (application.clone(), wish.minimum);
            commands.push(Command::AskForExecutors { application, executors, minimum, at_ms });
        }
    }
    commands
}

fn vacate_commands(app: &Application, vacated: &[String]) -> Vec<Command> {
    if vacated.is_empty() {
        return Vec::new();
    }
    let vacated: BTreeSet<&str> = vacated.iter().map(String::as_str).collect();
    let workers = shuffle_workers(app).into_iter().filter(|worker| vacated.contains(worker.as_str()));
    workers
        .map(|worker| Command::VacateWorker { application: app.id.clone(), worker: worker.clone() })
        .collect()
}

async fn propose(cluster: &Cluster, commands: Vec<Command>) -> Result<(), Status> {
    if commands.is_empty() {
        return Ok(());
    }
    for (_, outcome) in cluster.propose(commands).await.map_err(|error| cluster.propose_status(error))? {
        match outcome {
            // Something has ended meanwhile. The driver learns of that by an update.
            Outcome::Rejected(
                Rejection::ApplicationEnded { .. } | Rejection::ProcessState { .. } | Rejection::Outdated,
            ) => {}
            Outcome::Rejected(why) => return Err(rejected(&why)),
            _ => {}
        }
    }
    Ok(())
}

fn outcome_of(success: bool) -> firesteel_common::ApplicationState {
    match success {
        true => firesteel_common::ApplicationState::Finished,
        false => firesteel_common::ApplicationState::Failed,
    }
}

/// While it lives, the driver counts as attached.
struct Attached<'a> {
    cluster: &'a Cluster,
    id: &'a ApplicationId,
}

impl<'a> Attached<'a> {
    fn new(cluster: &'a Cluster, id: &'a ApplicationId) -> Self {
        cluster.soft().attach_driver(id);
        Self { cluster, id }
    }
}

impl Drop for Attached<'_> {
    fn drop(&mut self) {
        self.cluster.soft().detach_driver(self.id, Instant::now());
    }
}

async fn serve(
    cluster: Cluster,
    id: ApplicationId,
    inbound: Streaming<v1::DriverMessage>,
    sender: mpsc::Sender<Result<v1::DriverUpdate, Status>>,
) -> Result<(), Status> {
    let _attached = Attached::new(&cluster, &id);
    tokio::select! {
        end = hear(&cluster, &id, inbound) => end,
        end = tell(&cluster, &id, sender) => end,
    }
}

fn keep(
    cluster: &Cluster,
    id: &ApplicationId,
    mut progress: v1::Progress,
    set: fn(&Soft, &ApplicationId, v1::Progress),
) {
    // What has ended has had its last picture: history is not written again, and its token stays known to its processes.
    let state = cluster.state();
    let Some(app) = state.application(id).filter(|app| !app.state.is_final()) else { return };
    let bytes = progress.encoded_len();
    progress::bound(&mut progress, now_ms());
    progress::redact(&mut progress);
    let traffic = Traffic { shuffle_bytes: progress.shuffle_bytes, storage_bytes: progress.storage_bytes };
    cluster.soft().set_traffic(id, app.driver_starts(), traffic);
    if bytes <= MAX_PROGRESS_BYTES {
        set(cluster.soft(), id, progress);
    } else {
        tracing::warn!(application = %id, bytes, "a progress report is too large to keep");
    }
}

/// Ends when the driver has closed its side.
async fn hear(
    cluster: &Cluster,
    id: &ApplicationId,
    mut inbound: Streaming<v1::DriverMessage>,
) -> Result<(), Status> {
    while let Some(message) = inbound.message().await? {
        match message.kind {
            // Told on the way to another leader it would stay here, and get old.
            Some(Kind::Progress(progress)) if cluster.published().borrow().leader => {
                keep(cluster, id, progress, Soft::set_progress);
            }
            Some(Kind::Progress(_)) => {}
            Some(Kind::Heartbeat(_)) => {}
            Some(Kind::Executors(wish)) => {
                let state = cluster.state();
                if let Some(app) = state.application(id) {
                    let commands = [
                        exclusions::commands(&state, app, &wish.excluded, now_ms()),
                        executor_commands(app, &wish, now_ms()),
                        vacate_commands(app, &wish.vacated),
                    ];
                    propose(cluster, commands.concat()).await?;
                }
            }
            Some(Kind::Hello(_)) => return Err(Status::invalid_argument("hello is said once")),
            None => return Err(Status::invalid_argument("an empty message")),
        }
    }
    Ok(())
}

/// Sends the update at once and whenever it has changed; ends after `stop`.
async fn tell(
    cluster: &Cluster,
    id: &ApplicationId,
    sender: mpsc::Sender<Result<v1::DriverUpdate, Status>>,
) -> Result<(), Status> {
    let mut bell = cluster.dispatch().driver_bell(id);
    let mut last = None;
    loop {
        bell.mark_unchanged();
        let now = cluster.dispatch().published();
        cluster.leads(&now)?;
        let update = driver_update(cluster, &now.state, id);
        let stop = update.stop;
        let depends_on_others = now.state.application(id).is_some_and(|app| {
            app.missing_executors() > 0 || (app.spec.is_elastic() && app.executor_target() > 0)
        });
        drop(now);
        if last.as_ref() != Some(&update) {
            last = Some(update.clone());
            sender.send(Ok(update)).await.map_err(gone)?;
        }
        if stop {
            return Ok(());
        }
        tokio::select! {
            changed = bell.changed() => changed.map_err(|_| stopping())?,
            () = tokio::time::sleep(if depends_on_others { REASON_LOOK } else { SPARE_LOOK }) => {}
        }
    }
}
