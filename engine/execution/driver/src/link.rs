//! The driver's line to the master: says hello, carries progress up and the list of executors down, and comes back
//! after every break. A running query does not notice a master that restarts, or another one that takes over.

use crate::fleet::Executor;
use crate::progress::ProgressBoard;
use firesteel_common::grants::ApplicationUser;
use firesteel_common::{ApplicationId, MasterUrl, Secret};
use firesteel_proto::channel::Credentials;
use firesteel_proto::masters::{FindLeaderError, Leader, Masters};
use firesteel_proto::v1;
use firesteel_proto::v1::drivers_client::DriversClient;
use firesteel_retry::Backoff;
use firesteel_security::ApplicationSecurity;
use firesteel_sources::authorization::Caller;
use futures::FutureExt;
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};

/// Progress travels at most this often; the last picture always does.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// Large pictures travel less often: each is whole, and masters pass it on to whoever watches.
const PROGRESS_BYTES_PER_SECOND: u32 = 1 << 20;
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);
const RECONNECT_MIN: Duration = Duration::from_millis(50);
const RECONNECT_MAX: Duration = Duration::from_secs(2);

/// What the master told last.
#[derive(Debug, Clone, Default)]
pub struct MasterView {
    /// `None` until the first update.
    pub executors: Option<Vec<Executor>>,
    /// Where each worker serves map outputs.
    pub hosts: BTreeMap<String, String>,
    /// Those of them that wait to be vacated.
    pub draining: BTreeSet<String>,
    /// While all executors are on one host: the address of a worker elsewhere that could take their place.
    pub spare_worker: Option<String>,
    pub target: u32,
    /// The masters take executors back.
    pub is_elastic: bool,
    /// Another queue may take executors away.
    pub is_preemptible: bool,
    /// It would get no further executor by asking.
    pub has_whole_cluster: bool,
    /// Others wait for the room of idle executors.
    pub is_idle_wanted: bool,
    /// So many executors may stay while others have too few.
    pub share: Option<u32>,
    pub waiting_reason: String,
    /// The application's page; empty from masters that do not say.
    pub ui_url: String,
    /// The application has ended in the master's eyes: why.
    pub stop: Option<String>,
}

/// Why the line cannot be used at all.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    #[error("{0}\nhint: {hint}", hint = .0.hint())]
    NoLeader(#[from] FindLeaderError),
    /// The master went away, or does not lead any more: another attempt may find the one that does.
    #[error("{0}")]
    Lost(String),
    #[error("the master does not accept this driver: {0}")]
    Refused(String),
}

#[derive(Clone)]
pub struct Link {
    masters: Masters,
    application: ApplicationId,
    token: Secret,
    progress: ProgressBoard,
    /// How many executors it asks for; `None`: those that the application was submitted for.
    executors: Option<u32>,
    /// What it has wished since; said again to each new leader.
    pub(super) wish: watch::Sender<Option<v1::ExecutorWish>>,
}

impl Link {
    pub fn new(
        url: MasterUrl,
        security: Option<&ApplicationSecurity>,
        application: ApplicationId,
        token: Secret,
        progress: ProgressBoard,
    ) -> Self {
        let credentials = security.map(|security| Credentials::tls(security.to_masters.clone()));
        let masters = Masters::with(&url, credentials.unwrap_or_default());
        Self { masters, application, token, progress, executors: None, wish: watch::Sender::default() }
    }

    /// A link that asks for so many executors. Masters grant that to programs alone.
    pub fn asking_for(self, executors: Option<u32>) -> Self {
        Self { executors, ..self }
    }

    /// Keeps the line up in the background, to whichever master leads.
    /// The view ends (its sender is dropped) only when the master refuses this driver.
    pub fn start(self) -> watch::Receiver<MasterView> {
        let (views, view) = watch::channel(MasterView::default());
        tokio::spawn(async move {
            let mut backoff = Backoff::new(RECONNECT_MIN, RECONNECT_MAX);
            loop {
                match self.attach(&views).await {
                    Ok(()) => backoff.reset(),
                    Err(LinkError::Refused(reason)) => {
                        views.send_modify(|v| v.stop = Some(reason));
                        return;
                    }
                    Err(error) => tracing::info!("lost the master, trying again: {error}"),
                }
                if views.borrow().stop.is_some() || views.is_closed() {
                    return;
                }
                tokio::time::sleep(backoff.pause()).await;
            }
        });
        view
    }

    /// One connection, from hello to its break. `Ok` when it worked for a while.
    async fn attach(&self, views: &watch::Sender<MasterView>) -> Result<(), LinkError> {
        let leader = self.masters.leader().await?;
        let mut client = DriversClient::new(leader.channel.clone());
        let (to_master, messages) = mpsc::channel(4);
        let hello = v1::driver_message::Kind::Hello(v1::DriverHello {
            application_id: self.application.to_string(),
            token: self.token.expose().to_owned(),
            executors: self.executors,
        });
        let _ = to_master.send(v1::DriverMessage { kind: Some(hello) }).await;
        let attached = client.attach(ReceiverStream::new(messages)).await;
        let mut updates = attached.map_err(|status| self.failed(&leader, &status))?.into_inner();
        let report = tokio::spawn(report_progress(self.progress.clone(), self.wish.subscribe(), to_master));
        let outcome = loop {
            match updates.message().await {
                Ok(Some(update)) => {
                    let view = read_update(update);
                    let stop = view.stop.is_some();
                    views.send_replace(view);
                    if stop {
                        break Ok(());
                    }
                }
                Ok(None) => {
                    self.masters.failed(&leader, None);
                    break Ok(());
                }
                Err(status) => match self.failed(&leader, &status) {
                    refused @ LinkError::Refused(_) => break Err(refused),
                    lost => {
                        tracing::info!("lost the master: {lost}");
                        break Ok(());
                    }
                },
            }
        };
        report.abort();
        outcome
    }

    /// What an answer of the master means. Unless it refuses this driver, the leader is looked for again.
    fn failed(&self, leader: &Leader, status: &Status) -> LinkError {
        if is_refusal(status.code()) {
            return LinkError::Refused(status.message().to_owned());
        }
        self.masters.failed(leader, Some(status));
        LinkError::Lost(status.message().to_owned())
    }

    /// Tells the master how the application ended; answered once that is committed.
    pub async fn finish(&self, success: bool, message: &str) -> Result<(), LinkError> {
        let request = v1::FinishRequest {
            application_id: self.application.to_string(),
            token: self.token.expose().to_owned(),
            success,
            message: message.to_owned(),
            progress: Some(self.progress.picture()),
        };
        self.call(request, |mut client, request| async move { client.finish(request).await }).await.map(drop)
    }

    /// Tells the master what a script has set, how far it is, and the exception that it ends with.
    pub async fn tell(
        &self,
        settings: BTreeMap<String, String>,
        failure: String,
    ) -> Result<v1::TellResponse, LinkError> {
        let request = v1::TellRequest {
            application_id: self.application.to_string(),
            token: self.token.expose().to_owned(),
            settings,
            failure,
            progress: Some(self.progress.picture()),
        };
        self.call(request, |mut client, request| async move { client.tell(request).await }).await
    }

    /// Whether a leader counts the application as ended. It waits for one.
    pub async fn has_ended(&self) -> Result<bool, LinkError> {
        let request = v1::TellRequest {
            application_id: self.application.to_string(),
            token: self.token.expose().to_owned(),
            ..Default::default()
        };
        let told = self.call(request, |mut client, request| async move { client.tell(request).await });
        Ok(told.await?.has_ended)
    }

    pub fn caller(self, user: ApplicationUser) -> Caller {
        let synced_tables = move || {
            let link = self.clone();
            let told = async move { link.tell(BTreeMap::new(), String::new()).await };
            told.map(|told| told.map(|told| told.synced_tables).map_err(|error| error.to_string())).boxed()
        };
        Caller { user, synced_tables: std::sync::Arc::new(synced_tables) }
    }

    /// Asks whichever master leads, until one answers. It never gives up: work that was done while no master led has to count.
    async fn call<Q: Clone, A, F: Future<Output = Result<tonic::Response<A>, Status>>>(
        &self,
        request: Q,
        call: impl Fn(DriversClient<firesteel_proto::channel::Channel>, Q) -> F,
    ) -> Result<A, LinkError> {
        let mut backoff = Backoff::new(RECONNECT_MIN, RECONNECT_MAX);
        loop {
            let outcome = async {
                let leader = self.masters.leader().await?;
                let answer = call(DriversClient::new(leader.channel.clone()), request.clone()).await;
                answer.map(tonic::Response::into_inner).map_err(|status| self.failed(&leader, &status))
            };
            match outcome.await {
                Err(error @ (LinkError::NoLeader(_) | LinkError::Lost(_))) => {
                    tracing::info!("cannot tell the master yet: {error}")
                }
                outcome => return outcome,
            }
            tokio::time::sleep(backoff.pause()).await;
        }
    }
}

/// How long to wait after this picture before the next.
pub(super) fn pause_after(picture: &v1::Progress) -> Duration {
    PROGRESS_INTERVAL.max(Duration::from_secs(1) * picture.encoded_len() as u32 / PROGRESS_BYTES_PER_SECOND)
}

/// Errors that no repetition will cure.
fn is_refusal(code: Code) -> bool {
    matches!(
        code,
        Code::Unauthenticated
            | Code::PermissionDenied
            | Code::NotFound
            | Code::InvalidArgument
            | Code::FailedPrecondition
            | Code::Unimplemented
    )
}

async fn report_progress(
    board: ProgressBoard,
    mut wish: watch::Receiver<Option<v1::ExecutorWish>>,
    to_master: mpsc::Sender<v1::DriverMessage>,
) {
    use v1::driver_message::Kind;
    let mut changes = board.changes();
    // A new leader knows nothing of what an earlier one was told.
    changes.mark_changed();
    wish.mark_changed();
    loop {
        let mut pause = PROGRESS_INTERVAL;
        let kind = tokio::select! {
            biased;
            Ok(()) = wish.changed() => match wish.borrow_and_update().clone() {
                Some(wish) => Kind::Executors(wish),
                None => continue,
            },
            Ok(()) = changes.changed() => {
                let picture = board.picture();
                pause = pause_after(&picture);
                Kind::Progress(picture)
            }
            () = tokio::time::sleep(HEARTBEAT_INTERVAL) => Kind::Heartbeat(v1::DriverHeartbeat {}),
        };
        if to_master.send(v1::DriverMessage { kind: Some(kind) }).await.is_err() {
            return;
        }
        tokio::time::sleep(pause).await;
    }
}

fn read_update(update: v1::DriverUpdate) -> MasterView {
    let executors = update
        .executors
        .into_iter()
        .filter_map(|info| {
            let state = firesteel_proto::convert::executor_state(info.state).ok()?;
            Some(Executor {
                number: info.number,
                state,
                address: info.address,
                worker: info.worker_id,
                host: info.host,
                resources: info.resources.map(Into::into).unwrap_or_default(),
                message: info.message,
                has_notice: info.has_notice,
            })
        })
        .collect();
    let draining = update
        .shuffle_hosts
        .iter()
        .filter(|host| host.is_draining)
        .map(|host| host.worker_id.clone())
        .collect();
    let hosts = update.shuffle_hosts.into_iter().map(|host| (host.worker_id, host.address)).collect();
    MasterView {
        executors: Some(executors),
        hosts,
        draining,
        spare_worker: update.spare_worker.map(|worker| worker.address),
        target: update.executor_target,
        is_elastic: update.elastic,
        is_preemptible: update.is_preemptible,
        has_whole_cluster: update.has_whole_cluster,
        is_idle_wanted: update.is_idle_wanted,
        share: update.executor_share,
        waiting_reason: update.waiting_reason,
        ui_url: update.ui_url,
        stop: update.stop.then_some(update.stop_reason),
    }
}
