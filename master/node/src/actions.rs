//! What people do to applications and workers, by whichever way they ask: gRPC, pages or HTTP. Each is written into the audit trail.

use crate::access::Access;
use crate::artifacts::ArtifactError;
use crate::audit::By;
use crate::cluster::{Cluster, find, now_ms, rejected, status};
use crate::level;
use crate::owners::Owned;
use crate::peers::artifacts::{obtain, replicate};
use crate::services::artifact_status;
use firesteel_common::settings::WORKING_DIRECTORY;
use firesteel_common::{ApplicationId, ApplicationSpec, DeployMode, Program, Secret, with_hint};
use firesteel_master_core::{
    ClusterState, Command, GATEWAYS_LEVEL, MAX_ACTIVE_APPLICATIONS, Outcome, Rejection, Worker,
};
use firesteel_proto::channel::{self, Credentials};
use firesteel_proto::masters::not_leader;
use firesteel_proto::refusal::refused;
use firesteel_proto::v1::client_client::ClientClient;
use firesteel_proto::v1::{KillApplicationRequest, Reason};
use std::sync::Arc;
use std::time::Duration;
use tonic::{Code, Status};

const MAX_USER_BYTES: usize = 256;
/// An application that can never be placed waits for ever, so a single cron job could fill the queue for everybody.
pub const MAX_ACTIVE_PER_USER: usize = MAX_ACTIVE_APPLICATIONS / 2;

/// What became of a submission.
#[derive(Debug)]
pub struct Submitted {
    pub application_id: String,
    pub token: Secret,
    /// It is the application of an earlier submission with the same key.
    pub existed: bool,
}

fn check_user(user: &str) -> Result<(), Status> {
    match user.len() > MAX_USER_BYTES {
        true => Err(Status::invalid_argument("the user's name is longer than 256 bytes")),
        false => Ok(()),
    }
}

/// Whether the user may have one more application. A repetition, whose `key` is known, is none.
pub fn check_share(state: &ClusterState, user: &str, key: &str) -> Result<(), Status> {
    let (submitted, ended) = state.submitted_and_ended();
    let is_short = submitted.saturating_sub(ended) < MAX_ACTIVE_PER_USER as u64;
    if is_short || state.application_of_key(key).is_some() {
        return Ok(());
    }
    let own = state.active().filter(|app| app.spec.user == user).count();
    if own < MAX_ACTIVE_PER_USER {
        return Ok(());
    }
    Err(status(
        Code::ResourceExhausted,
        format!("{own} applications of {user} are waiting or running, and one user may have no more"),
        "submit list shows them, and why they wait; submit kill ends them",
    ))
}

/// Stores a small artifact on a majority's disks; its hash.
pub async fn store(cluster: &Cluster, bytes: &[u8]) -> Result<String, Status> {
    cluster.must_lead()?;
    let stored = async {
        let mut upload = cluster.artifacts().upload().await?;
        upload.write(bytes).await?;
        upload.finish().await
    };
    let (sha256, bytes) = stored.await.map_err(|e: ArtifactError| artifact_status(e))?;
    replicate(cluster, &sha256, bytes).await?;
    Ok(sha256)
}

/// Submits what has been uploaded. See [`Command::SubmitApplication`] for `key` and `ticket`. Where callers are known, the
/// application is the caller's, whoever it says it is: so nobody gets another's application, and its token, for knowing its key.
pub async fn submit(
    cluster: &Cluster,
    by: &By,
    mut spec: ApplicationSpec,
    key: String,
    ticket: u64,
) -> Result<Submitted, Status> {
    if cluster.security().is_some() {
        by.name().clone_into(&mut spec.user);
    }
    submit_audited(cluster, by, spec, key, ticket).await
}

/// As [`submit`], for Spark's `--proxy-user`: the application is that user's, with their queues, grants and bill.
pub async fn submit_for(
    cluster: &Cluster,
    by: &By,
    spec: ApplicationSpec,
    key: String,
    ticket: u64,
) -> Result<Submitted, Status> {
    if cluster.security().is_some() && spec.user != by.name() {
        let refused =
            |_: &Status| cluster.audit().refused(by, "proxy", &spec.user, "that takes an admin's token");
        by.principal.acting_for(&spec.user, Access::Operate).inspect_err(refused)?;
        cluster.audit().record(by, "proxy", &spec.user, "ok");
    }
    submit_audited(cluster, by, spec, key, ticket).await
}

async fn submit_audited(
    cluster: &Cluster,
    by: &By,
    spec: ApplicationSpec,
    key: String,
    ticket: u64,
) -> Result<Submitted, Status> {
    let name = spec.name.clone();
    let submitted = submit_unseen(cluster, spec, key, ticket).await;
    // Its id says more than its name, where it has got one.
    let object = submitted.as_ref().map_or(name, |submitted| submitted.application_id.clone());
    by.does(cluster.audit(), "submit", &object, std::future::ready(submitted)).await
}

async fn submit_unseen(
    cluster: &Cluster,
    spec: ApplicationSpec,
    key: String,
    ticket: u64,
) -> Result<Submitted, Status> {
    cluster.must_lead()?;
    level::settle(cluster).await;
    if crate::queues::are_awaited(cluster, &cluster.state()) {
        return Err(Status::unavailable("the queues of --queues-file have yet to be made"));
    }
    if crate::warehouse::is_awaited(cluster, &cluster.state()) {
        return Err(Status::unavailable("the warehouse of --warehouse has yet to be recorded"));
    }
    check_share(&cluster.state(), &spec.user, &key)?;
    check_launchable(cluster, &spec).await?;
    let token = firesteel_security::new_token().map_err(|e| Status::internal(e.to_string()))?;
    tracing::debug!(name = spec.name, user = spec.user, "submission");
    let differing = cluster
        .state()
        .application_of_key(&key)
        .map(|known| differences(known.submitted_spec.as_ref().unwrap_or(&known.spec), &spec));
    let command = Command::SubmitApplication { spec, token: token.clone(), key, ticket, at_ms: now_ms() };
    match cluster.change(command).await? {
        Ok(Outcome::Submitted { id }) => {
            tracing::info!(application = %id, "submitted");
            // A repeated submission has the token of the first.
            let state = cluster.state();
            let first = state.application(&id).map(|app| app.token.clone());
            let first = first.ok_or_else(|| Status::internal("the submission is not in the state"))?;
            let existed = !first.matches(token.expose());
            Ok(Submitted { application_id: id.to_string(), token: first, existed })
        }
        Ok(_) => Err(Status::internal("the submission has no id")),
        Err(why @ Rejection::KeyReused { .. }) if differing.is_some() => {
            let message = format!("{why}; what differs: {}", differing.unwrap_or_default());
            Err(status(Code::AlreadyExists, message, "give another submission another --idempotency-key"))
        }
        Err(why) => Err(level::refusal(&cluster.state(), cluster.member_id(), &why)),
    }
}

/// Whether all masters know what the application asks for, and this one has its files.
pub(crate) async fn check_launchable(cluster: &Cluster, spec: &ApplicationSpec) -> Result<(), Status> {
    if spec.program().is_some_and(Program::has_fetched_files) {
        level::require(cluster, GATEWAYS_LEVEL, "files at URLs").await?;
    }
    if spec.runs_on_spark() {
        level::require(cluster, GATEWAYS_LEVEL, "applications on Spark").await?;
    }
    if spec.deploy_mode == DeployMode::Cluster {
        for artifact in spec.artifacts() {
            if !obtain(cluster, artifact).await.unwrap_or(false) {
                let message = format!("the file {artifact} has not been uploaded to this master");
                let message = with_hint(message, "upload it first; unused files are kept for an hour");
                return Err(refused(&message, Reason::NotUploaded, None));
            }
        }
    }
    Ok(())
}

/// Gives an application a time limit; false if it has ended.
pub async fn limit(cluster: &Cluster, application: ApplicationId, timeout_ms: u64) -> Result<bool, Status> {
    Ok(cluster.change(Command::LimitApplication { application, timeout_ms, at_ms: now_ms() }).await?.is_ok())
}

/// What a submission has other than the one that its key names: names alone, as values may be secrets.
fn differences(known: &ApplicationSpec, new: &ApplicationSpec) -> String {
    let keys: std::collections::BTreeSet<_> = known.conf.keys().chain(new.conf.keys()).collect();
    let settings = keys.into_iter().filter(|key| known.conf.get(*key) != new.conf.get(*key)).take(10).map(
        |key| match key == WORKING_DIRECTORY.about.name {
            true => "the directory in which submit is called",
            false => key,
        },
    );
    let parts = [
        ("the script or program", (&known.artifact, &known.resource) != (&new.artifact, &new.resource)),
        ("arguments or files", known.kind != new.kind),
        ("the name", known.name != new.name),
        ("the queue", known.queue != new.queue),
        ("the user", known.user != new.user),
        ("the deploy mode", (known.deploy_mode, known.supervise) != (new.deploy_mode, new.supervise)),
        ("the format of results", known.output != new.output),
        (
            "executors, cores or memory",
            (known.driver, known.executor, known.executors) != (new.driver, new.executor, new.executors),
        ),
    ];
    parts
        .into_iter()
        .filter(|(_, differs)| *differs)
        .map(|(name, _)| name)
        .chain(settings)
        .collect::<Vec<_>>()
        .join(", ")
}

/// Kills the application that `id` (or a piece of it) names; its full id.
pub async fn kill(cluster: &Cluster, by: &By, id: &str) -> Result<String, Status> {
    by.does(cluster.audit(), "kill", id, kill_unseen(cluster, by, id, by.name())).await
}

/// As [`kill`], on any master: one that does not lead asks the leader, with the caller's `token`. It waits out an election.
pub async fn kill_through_leader(
    cluster: &Cluster,
    by: &By,
    token: Option<&str>,
    id: &str,
) -> Result<(), Status> {
    const ATTEMPTS: u32 = 40;
    const PAUSE: Duration = Duration::from_millis(250);

    let attempt = async || {
        let leader = cluster.published().borrow().leader_id.filter(|id| *id != cluster.member_id());
        let Some(leader) = leader.and_then(|id| cluster.addresses().get(id)) else {
            return kill(cluster, by, id).await.map(drop);
        };
        let tls = cluster.security().map(|security| security.to_leader.clone());
        let credentials = Credentials { tls, token: token.map(Secret::new) };
        let channel = channel::connect(&leader.client, &credentials).await;
        let channel = channel.map_err(|error| Status::unavailable(error.to_string()))?;
        let request = KillApplicationRequest {
            application_id: id.to_owned(),
            user: by.name().to_owned(),
            is_timeout: false,
        };
        ClientClient::new(channel).kill_application(request).await.map(drop)
    };
    for _ in 1..ATTEMPTS {
        match attempt().await {
            Err(why) if why.code() == Code::Unavailable || not_leader(&why).is_some() => {}
            outcome => return outcome,
        }
        tokio::time::sleep(PAUSE).await;
    }
    attempt().await
}

/// As [`kill`], for a submitter whose clock has reached the time limit before the leader's.
pub async fn time_out(cluster: &Cluster, by: &By, id: &str) -> Result<String, Status> {
    let limit = find(&cluster.state(), id).ok().and_then(|app| app.time_limit);
    let killer = limit.map_or_else(|| by.name().to_owned(), |limit| limit.in_words());
    by.does(cluster.audit(), "kill", id, kill_unseen(cluster, by, id, &killer)).await
}

/// The full id of an application that the caller may do `action` to.
fn owned(cluster: &Cluster, by: &By, id: &str, action: &str) -> Result<ApplicationId, Status> {
    let state = cluster.state();
    let app = find(&state, id)?;
    Owned::application(app).check(cluster, &by.principal, action)?;
    Ok(app.id.clone())
}

async fn kill_unseen(cluster: &Cluster, by: &By, id: &str, user: &str) -> Result<String, Status> {
    check_user(user)?;
    cluster.read_barrier().await?;
    let id = owned(cluster, by, id, "kill it")?;
    let command = Command::KillApplication { application: id.clone(), by: user.to_owned(), at_ms: now_ms() };
    match cluster.change(command).await? {
        Ok(_) => {
            tracing::info!(application = %id, user, "killed");
            Ok(id.to_string())
        }
        Err(why) => Err(rejected(&why)),
    }
}

/// Holds the application that `id` (or a piece of it) names, or takes that back; its full id. Twice is harmless.
pub async fn set_held(cluster: &Cluster, by: &By, id: &str, held: bool) -> Result<String, Status> {
    let action = if held { "hold" } else { "resume" };
    by.does(cluster.audit(), action, id, set_held_unseen(cluster, by, id, held)).await
}

async fn set_held_unseen(cluster: &Cluster, by: &By, id: &str, held: bool) -> Result<String, Status> {
    let user = by.name();
    check_user(user)?;
    cluster.read_barrier().await?;
    let id = owned(cluster, by, id, "hold or resume it")?;
    let (application, by) = (id.clone(), user.to_owned());
    match cluster.change(Command::SetApplicationHeld { application, held, by, at_ms: now_ms() }).await? {
        Ok(_) => {
            tracing::info!(application = %id, user, held, "held, or resumed");
            Ok(id.to_string())
        }
        Err(Rejection::Held(_)) if held => Ok(id.to_string()),
        Err(why) => Err(rejected(&why)),
    }
}

/// Drains the worker that `worker` names, or takes that back; its id. Twice is harmless.
pub async fn set_draining(
    cluster: &Cluster,
    by: &By,
    worker: &str,
    draining: bool,
) -> Result<String, Status> {
    let action = if draining { "drain" } else { "undrain" };
    by.does(cluster.audit(), action, worker, set_draining_unseen(cluster, worker, by.name(), draining)).await
}

async fn set_draining_unseen(
    cluster: &Cluster,
    worker: &str,
    user: &str,
    draining: bool,
) -> Result<String, Status> {
    check_user(user)?;
    cluster.read_barrier().await?;
    let state = cluster.state();
    let worker = find_worker(&state, worker)?;
    let id = worker.id.to_string();
    let command = Command::SetWorkerDraining {
        id: worker.id.clone(),
        incarnation: worker.incarnation,
        draining,
        at_ms: now_ms(),
    };
    match cluster.change(command).await? {
        Ok(_) => {
            tracing::info!(worker = id, user, draining, "an operator drains a worker, or takes that back");
            Ok(id)
        }
        Err(Rejection::StatusUnchanged(_)) => Ok(id),
        Err(why) => Err(rejected(&why)),
    }
}

/// The worker with this id, the only one whose id starts or ends with `text`, or the only one on that host. Those that are alive come
/// first: the dead ones of a long history shall not make a name ambiguous.
pub fn find_worker<'a>(state: &'a ClusterState, text: &str) -> Result<&'a Arc<Worker>, Status> {
    if let Some(exact) = text.parse().ok().and_then(|id| state.worker(&id)) {
        return Ok(exact);
    }
    let named = |worker: &&Arc<Worker>| {
        let id = worker.id.as_str();
        !text.is_empty() && (id.starts_with(text) || id.ends_with(text) || worker.host == text)
    };
    let mut matches: Vec<_> = state.alive_workers().filter(named).collect();
    if matches.is_empty() {
        matches = state.workers().filter(named).collect();
    }
    match matches.as_slice() {
        [one] => Ok(one),
        [] => {
            let text: String = text.chars().take(128).collect();
            let message = format!("there is no worker {text:?}");
            Err(status(Code::NotFound, message, "submit workers shows their ids"))
        }
        several => {
            let ids: Vec<&str> = several.iter().take(5).map(|worker| worker.id.as_str()).collect();
            let message = format!("{text:?} could be {}", ids.join(" or "));
            Err(status(Code::InvalidArgument, message, "give more of the id"))
        }
    }
}
