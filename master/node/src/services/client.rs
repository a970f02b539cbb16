//! What `submit` asks for.

use super::{Answers, fleet, gone, logs, stream};
use crate::access::Principal;
use crate::artifacts::ArtifactError;
use crate::audit::By;
use crate::cluster::{Cluster, find, now_ms, rejected, status};
use crate::peers::artifacts::replicate;
use crate::privacy::{self, Reader};
use crate::status::application_status;
use crate::{actions, billing, standing, syncs};
use firesteel_common::settings::SESSION_PROXY;
use firesteel_common::{ApplicationId, DeployMode};
use firesteel_master_core::{ClusterState, Command, Rejection, UsageBy, preview};
use firesteel_proto::{convert, v1};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tonic::{Code, Request, Response, Status, Streaming};

/// An upload that makes no progress for so long is given up.
pub const UPLOAD_IDLE: Duration = Duration::from_secs(30);
/// A busy cluster's state changes hundreds of times a second: who watches an application looks once at many of them.
const LOOK: Duration = Duration::from_millis(50);

pub struct ClientService {
    cluster: Cluster,
}

impl ClientService {
    pub fn new(cluster: Cluster) -> Self {
        Self { cluster }
    }

    fn standing_list(&self, by: &By) -> Response<v1::StandingList> {
        Response::new(standing::list(&Reader::new(&self.cluster, &by.principal).state(self.cluster.state())))
    }
}

#[tonic::async_trait]
impl v1::client_server::Client for ClientService {
    async fn upload_artifact(
        &self,
        request: Request<Streaming<v1::ArtifactChunk>>,
    ) -> Result<Response<v1::UploadArtifactResponse>, Status> {
        self.cluster.must_lead()?;
        let mut chunks = request.into_inner();
        let mut upload = self.cluster.artifacts().upload().await.map_err(artifact_status)?;
        loop {
            let chunk = tokio::time::timeout(UPLOAD_IDLE, chunks.message())
                .await
                .map_err(|_| Status::deadline_exceeded("the upload made no progress for 30 s"))??;
            let Some(chunk) = chunk else { break };
            upload.write(&chunk.data).await.map_err(artifact_status)?;
        }
        let (sha256, bytes) = upload.finish().await.map_err(artifact_status)?;
        replicate(&self.cluster, &sha256, bytes).await?;
        Ok(Response::new(v1::UploadArtifactResponse { sha256, bytes }))
    }

    async fn submit_application(
        &self,
        request: Request<v1::SubmitApplicationRequest>,
    ) -> Result<Response<v1::SubmitApplicationResponse>, Status> {
        let by = By::of(&request);
        let v1::SubmitApplicationRequest { spec, key, ticket, timeout_ms, proxy_user } = request.into_inner();
        let mut spec = convert::application_spec(spec)?;
        let by = by.called(&spec.user);
        if !proxy_user.is_empty() {
            spec.user = proxy_user;
            if spec.has_remote_client() {
                spec.conf.insert(SESSION_PROXY.about.name.to_owned(), by.name().to_owned());
            }
        } else if self.cluster.security().is_some() {
            by.name().clone_into(&mut spec.user);
        }

        let user = crate::owners::application_user(&self.cluster, &self.cluster.state(), &spec);
        let submitted = actions::submit_for(&self.cluster, &by, spec, key, ticket).await?;
        let id = convert::application_id(&submitted.application_id)?;
        // With its token, a user could give the executors plans that no driver has checked. A key may name an earlier application.
        let is_trusted = user.is_trusted
            || self.cluster.state().application(&id).is_some_and(|app| app.spec.has_trusted_driver());
        let token =
            if is_trusted && self.cluster.security().is_some() { "" } else { submitted.token.expose() };
        Ok(Response::new(v1::SubmitApplicationResponse {
            ui_url: self.cluster.application_url(&id),
            application_id: submitted.application_id,
            token: token.to_owned(),
            existed: submitted.existed,
            user: Some(user),
            warehouse: crate::warehouse::location(&self.cluster.state()),
            keeps_timeout: timeout_ms > 0 && actions::limit(&self.cluster, id, timeout_ms).await?,
        }))
    }

    type ReachDriverStream = Answers<v1::TunnelChunk>;

    async fn reach_driver(
        &self,
        request: Request<Streaming<v1::TunnelChunk>>,
    ) -> Result<Response<Self::ReachDriverStream>, Status> {
        let by = By::of(&request);
        crate::sessions::remote_client::reach(&self.cluster, &by, request.into_inner())
            .await
            .map(Response::new)
    }

    type WatchApplicationStream = Answers<v1::ApplicationStatus>;

    async fn watch_application(
        &self,
        request: Request<v1::WatchApplicationRequest>,
    ) -> Result<Response<Self::WatchApplicationStream>, Status> {
        self.cluster.read_barrier().await?;
        let who = By::of(&request).principal;
        let published = self.cluster.published().borrow().clone();
        let id = find(&published.state, &request.into_inner().application_id)?.id.clone();
        let cluster = self.cluster.clone();
        Ok(Response::new(stream(&self.cluster, |sender| watch(cluster, who, id, sender))))
    }

    async fn list_applications(
        &self,
        request: Request<v1::ListApplicationsRequest>,
    ) -> Result<Response<v1::ListApplicationsResponse>, Status> {
        self.cluster.read_barrier().await?;
        let state = self.cluster.state();
        let who = By::of(&request).principal;
        let reader = Reader::new(&self.cluster, &who);
        let mut newest_first: Vec<_> = state.applications().collect();
        newest_first.sort_by_key(|app| std::cmp::Reverse(app.sequence));
        let applications = newest_first
            .into_iter()
            .map(|app| application_status(&self.cluster, &state, &reader.application(&state, app)))
            .collect();
        Ok(Response::new(v1::ListApplicationsResponse { applications }))
    }

    async fn kill_application(
        &self,
        request: Request<v1::KillApplicationRequest>,
    ) -> Result<Response<v1::KillApplicationResponse>, Status> {
        let by = By::of(&request);
        let request = request.into_inner();
        let by = by.called(&request.user);
        let application_id = match request.is_timeout {
            true => actions::time_out(&self.cluster, &by, &request.application_id).await?,
            false => actions::kill(&self.cluster, &by, &request.application_id).await?,
        };
        Ok(Response::new(v1::KillApplicationResponse { application_id }))
    }

    async fn hold_application(
        &self,
        request: Request<v1::HoldApplicationRequest>,
    ) -> Result<Response<v1::HoldApplicationResponse>, Status> {
        let by = By::of(&request);
        let request = request.into_inner();
        let by = by.called(&request.user);
        let application_id = actions::set_held(&self.cluster, &by, &request.application_id, true).await?;
        Ok(Response::new(v1::HoldApplicationResponse { application_id }))
    }

    async fn resume_application(
        &self,
        request: Request<v1::ResumeApplicationRequest>,
    ) -> Result<Response<v1::ResumeApplicationResponse>, Status> {
        let by = By::of(&request);
        let request = request.into_inner();
        let by = by.called(&request.user);
        let application_id = actions::set_held(&self.cluster, &by, &request.application_id, false).await?;
        Ok(Response::new(v1::ResumeApplicationResponse { application_id }))
    }

    async fn get_usage(
        &self,
        request: Request<v1::GetUsageRequest>,
    ) -> Result<Response<v1::GetUsageResponse>, Status> {
        let request = request.into_inner();
        let by = match request.by() {
            v1::UsageBy::Unspecified => return Err(convert::InvalidMessage::Missing("by").into()),
            v1::UsageBy::User => UsageBy::User,
            v1::UsageBy::Application => UsageBy::Application,
            v1::UsageBy::Day => UsageBy::Day,
            v1::UsageBy::Queue => UsageBy::Queue,
        };
        self.cluster.read_barrier().await?;
        let rows = billing::account(
            &self.cluster.state(),
            by,
            &billing::period(&request.from, &request.to)?,
            now_ms(),
        );
        Ok(Response::new(v1::GetUsageResponse { rows, knows_periods: true }))
    }

    async fn put_standing(
        &self,
        request: Request<v1::PutStandingRequest>,
    ) -> Result<Response<v1::StandingList>, Status> {
        let by = By::of(&request);
        standing::put(&self.cluster, by.clone(), request.into_inner()).await?;
        Ok(self.standing_list(&by))
    }

    async fn change_standing(
        &self,
        request: Request<v1::ChangeStandingRequest>,
    ) -> Result<Response<v1::StandingList>, Status> {
        let (by, request) = (By::of(&request), request.into_inner());
        standing::change(&self.cluster, &by.clone().called(&request.user), &request.name, request.change())
            .await?;
        Ok(self.standing_list(&by))
    }

    async fn list_standing(
        &self,
        request: Request<v1::ListStandingRequest>,
    ) -> Result<Response<v1::StandingList>, Status> {
        let by = By::of(&request);
        self.cluster.read_barrier().await?;
        Ok(self.standing_list(&by))
    }

    async fn run_sync_statements(
        &self,
        request: Request<v1::SyncStatementsRequest>,
    ) -> Result<Response<v1::SyncStatementsResponse>, Status> {
        let by = By::of(&request).called(&request.get_ref().user);
        Ok(Response::new(syncs::run_statements(&self.cluster, &by, request.get_ref()).await?))
    }

    async fn report_driver_end(
        &self,
        request: Request<v1::ReportDriverEndRequest>,
    ) -> Result<Response<v1::ReportDriverEndResponse>, Status> {
        let by = By::stranger(&request);
        let request = request.into_inner();
        let id = convert::application_id(&request.application_id)?;
        let end = convert::process_end(request.end.ok_or(convert::InvalidMessage::Missing("end"))?)?;
        self.cluster.read_barrier().await?;
        let state = self.cluster.state();
        let proof = (&id, request.token.as_str());
        let spec = &self.cluster.authorised(&by, "Client/ReportDriverEnd", &state, proof)?.spec;
        if spec.deploy_mode == DeployMode::Cluster {
            return Err(Status::failed_precondition(
                "the driver of a cluster-mode application is its worker's to report",
            ));
        }
        let command = if !spec.kind.reports_result() {
            Command::ProgramEnded { application: id, end, at_ms: now_ms() }
        } else {
            let before = if end.is_success() { " before it reported a result" } else { "" };
            let message = format!("the driver {end}{before}");
            Command::FinishApplication { application: id, success: false, message, at_ms: now_ms() }
        };
        let was_the_end = match self.cluster.change(command).await? {
            Ok(_) => true,
            // It had reported its result, and then it ended: nothing is lost.
            Err(Rejection::ApplicationEnded { .. }) => false,
            Err(why) => return Err(rejected(&why)),
        };
        Ok(Response::new(v1::ReportDriverEndResponse { was_the_end: Some(was_the_end) }))
    }

    async fn list_workers(
        &self,
        _: Request<v1::ListWorkersRequest>,
    ) -> Result<Response<v1::ListWorkersResponse>, Status> {
        self.cluster.read_barrier().await?;
        let state = self.cluster.state();
        let workers = state.workers().map(|worker| fleet::info(&self.cluster, worker)).collect();
        Ok(Response::new(v1::ListWorkersResponse { workers, now_ms: now_ms() }))
    }

    async fn preview_application(
        &self,
        request: Request<v1::PreviewApplicationRequest>,
    ) -> Result<Response<v1::PreviewApplicationResponse>, Status> {
        let mut spec = request.into_inner().spec;
        // Nothing has been uploaded, so nothing has a hash yet.
        if let Some(spec) = &mut spec {
            let files = spec.program.iter_mut().flat_map(|program| &mut program.files);
            for hash in files.map(|file| &mut file.sha256).chain([&mut spec.artifact]) {
                *hash = "0".repeat(64);
            }
        }
        let spec = convert::application_spec(spec)?;
        self.cluster.read_barrier().await?;
        let preview = preview(&self.cluster.state(), spec, now_ms()).map_err(|why| rejected(&why))?;
        let executors = preview.executors.into_iter();
        Ok(Response::new(v1::PreviewApplicationResponse {
            driver_worker_id: preview.driver.map(|worker| worker.to_string()).unwrap_or_default(),
            executors: executors
                .map(|(worker, count)| v1::PreviewedExecutors { worker_id: worker.to_string(), count })
                .collect(),
            queue_position: preview.queue_position.unwrap_or(0),
            waiting: preview.waiting,
            fits_idle: preview.fits_idle,
        }))
    }

    type ReadLogStream = Answers<v1::LogChunk>;

    async fn read_log(
        &self,
        request: Request<v1::ReadLogRequest>,
    ) -> Result<Response<Self::ReadLogStream>, Status> {
        self.cluster.read_barrier().await?;
        let by = By::of(&request);
        let wanted =
            logs::Wanted::resolve(&self.cluster, &by.principal, request.into_inner(), logs::Source::Leader);
        if let Some(refusal) = wanted.as_ref().err().filter(|error| error.code() == Code::PermissionDenied) {
            self.cluster.audit().refused(&by, "Client/ReadLog", "", refusal.message());
        }
        let wanted = wanted?;
        let cluster = self.cluster.clone();
        Ok(Response::new(stream(&self.cluster, |sender| logs::relay(cluster, wanted, sender))))
    }
}

/// Sends the status at once and whenever it has changed; ends after a final state.
async fn watch(
    cluster: Cluster,
    who: Principal,
    id: ApplicationId,
    sender: mpsc::Sender<Result<v1::ApplicationStatus, Status>>,
) -> Result<(), Status> {
    let mut published = cluster.published();
    // Apart from `published`, to which what this one has seen is news.
    let mut ending = cluster.published();
    let mut progress = cluster.soft().progress(&id);
    // The progress apart: it is large, and another one is in another place.
    let mut last: Option<(v1::ApplicationStatus, Option<Arc<v1::Progress>>)> = None;
    loop {
        // Before the state: if the progress is gone by now, the state has the record that took its place.
        let mut newest_progress = progress.borrow_and_update().clone();
        let now = published.borrow_and_update().clone();
        cluster.leads(&now)?;
        let app = now
            .state
            .application(&id)
            .ok_or_else(|| Status::not_found(format!("application {id} is not remembered any more")))?;
        let app = &Reader::new(&cluster, &who).application(&now.state, app);
        let mut progress_error = String::new();
        if let Some(record) = &app.record {
            match cluster.history().load(record).await {
                Ok(recorded) => {
                    newest_progress = Some(recorded).filter(|progress| **progress != Default::default())
                }
                Err(error) => progress_error = error.to_string(),
            }
        }
        let status = crate::status::detailed_status(&cluster, &now.state, app);
        let status = v1::ApplicationStatus { progress_error, ..status };
        let driver_of = |state: &ClusterState| Some(state.application(&id)?.driver()?.0);
        let driver = driver_of(&now.state);
        let is_told = last.as_ref().is_some_and(|(told, told_progress)| {
            *told == status
                && told_progress.as_ref().map(Arc::as_ptr) == newest_progress.as_ref().map(Arc::as_ptr)
        });
        if !is_told {
            let mut progress =
                newest_progress.clone().map(|told| Arc::unwrap_or_clone(privacy::progress(app, told)));
            // It has a topic's data, which is not for all who may watch.
            progress.iter_mut().flat_map(|told| &mut told.console).for_each(|run| run.sample = None);
            sender.send(Ok(v1::ApplicationStatus { progress, ..status.clone() })).await.map_err(gone)?;
            last = Some((status, newest_progress));
        }
        if app.state.is_final() {
            return Ok(());
        }
        // An end is told at once, and so is a new driver: `submit` waits for it to copy its output.
        let is_urgent = ending
            .wait_for(|now| !now.leader || logs::ended(&now.state, &id) || driver_of(&now.state) != driver);
        let _ = tokio::time::timeout(LOOK, is_urgent).await;
        tokio::select! {
            changed = published.changed() => changed.map_err(|_| stopping())?,
            changed = progress.changed() => if changed.is_err() {
                progress = cluster.soft().progress(&id);
            },
        }
    }
}

pub(super) fn stopping() -> Status {
    Status::unavailable("this master is stopping")
}

pub fn artifact_status(error: ArtifactError) -> Status {
    match error {
        ArtifactError::TooLarge { .. } => {
            status(Code::InvalidArgument, error, "put data where workers can read it, and name it there")
        }
        ArtifactError::NoSpace { .. } => {
            status(Code::ResourceExhausted, error, "free space there, or put data where workers can read it")
        }
        ArtifactError::Hash { .. } => Status::data_loss(error.to_string()),
        ArtifactError::Io { .. } => status(
            Code::Internal,
            error,
            "look at the free space and the permissions of the master's data directory",
        ),
    }
}
