//! What only the leader can do for sessions: start them, be sure that there is none, and end those that get no driver.

use super::call::Call;
use super::{application, check_owner, fault};
use crate::access::{Access, Principal};
use crate::actions;
use crate::audit::By;
use crate::cluster::{Cluster, now_ms};
use crate::peers;
use firesteel_common::settings::SESSION_WAIT;
use firesteel_common::{ApplicationSpec, sessions};
use firesteel_master_core::{Application, Command};
use firesteel_proto::{convert, v1};
use std::time::Duration;
use tonic::{Code, Status};
use uuid::Uuid;

const LOOK: Duration = Duration::from_secs(1);
/// For the leader's answer, and for this master to catch up with it.
const PATIENCE: Duration = Duration::from_secs(10);

/// Returns when this master knows of the call's session what the leader knows. `start` is submitted if that knows nothing.
pub(super) async fn ask(
    cluster: &Cluster,
    call: &Call,
    start: Option<&ApplicationSpec>,
) -> Result<(), Status> {
    let request = v1::FindSessionRequest {
        cluster_id: cluster.cluster_id().to_owned(),
        session_id: call.session.to_string(),
        user: call.by.name().to_owned(),
        start: start.map(Into::into),
        stop: call.is_release(),
    };
    let asking = async {
        let mut published = cluster.published();
        let leader = published.borrow().leader_id.filter(|id| *id != cluster.member_id());
        let found = match leader {
            Some(id) => peers::client(cluster, id).await?.find_session(request).await?.into_inner(),
            None => find(cluster, &call.by, request).await?,
        };
        drop(published.wait_for(|now| now.applied >= found.applied).await);
        Ok::<_, Status>(())
    };
    let asked = tokio::time::timeout(PATIENCE, asking).await;
    asked.unwrap_or_else(|_| Err(Status::unavailable("the leader does not answer"))).map_err(|why| match why
        .code()
    {
        // Clients try again, with pauses that grow.
        Code::Unavailable | Code::Unknown | Code::Cancelled | Code::Internal => {
            Status::unavailable(why.message())
        }
        _ if firesteel_proto::masters::not_leader(&why).is_some() => Status::unavailable(why.message()),
        Code::Unimplemented => {
            fault::no_session(&Status::unimplemented("the leader is of a build that knows no sessions"))
        }
        _ => fault::no_session(&why),
    })
}

/// For another master, which has looked at the caller's token.
pub async fn find_for_peer(
    cluster: &Cluster,
    request: v1::FindSessionRequest,
) -> Result<v1::FindSessionResponse, Status> {
    let by = By { principal: Principal { name: request.user.clone(), access: Access::Operate }, peer: None };
    find(cluster, &by, request).await
}

async fn find(
    cluster: &Cluster,
    by: &By,
    request: v1::FindSessionRequest,
) -> Result<v1::FindSessionResponse, Status> {
    let session =
        Uuid::try_parse(&request.session_id).map_err(|error| Status::invalid_argument(error.to_string()))?;
    cluster.read_barrier().await?;
    let before = cluster.published().borrow().clone();
    match application(&before.state, session, by.name()) {
        Some(app) if request.stop && !app.state.is_final() => {
            check_owner(cluster, by, app)?;
            actions::kill(cluster, by, app.id.as_str()).await?;
        }
        None if request.start.is_some() => {
            let spec = convert::application_spec(request.start)?;
            // The ticket is later than all that is forgotten. A client of such a session hears from the new driver that it has changed.
            let ticket = before.applied.saturating_add(1);
            match actions::submit(cluster, by, spec, sessions::key(session.as_u128()), ticket).await {
                // Another call was faster, and has decided what the application is.
                Err(why) if why.code() == Code::AlreadyExists => {}
                submitted => drop(submitted?),
            }
        }
        _ => {}
    }
    Ok(v1::FindSessionResponse { applied: cluster.published().borrow().applied })
}

/// How long a session has waited for its driver, if that is longer than it may.
fn overdue(app: &Application, now_ms: u64) -> Option<Duration> {
    let most =
        (app.spec.is_session() && app.needs_driver()).then(|| SESSION_WAIT.read(&app.spec.conf).ok())??;
    (Duration::from_millis(now_ms.saturating_sub(app.submitted_ms)) >= most).then_some(most)
}

/// Ends sessions for which there is no room, so that their clients hear why. Runs until the master stops, and acts while it leads.
pub async fn run(cluster: Cluster) {
    while cluster.stopping().run_until_cancelled(tokio::time::sleep(LOOK)).await.is_some() {
        if cluster.must_lead().is_err() {
            continue;
        }
        let (state, at_ms) = (cluster.state(), now_ms());
        let end = |app: &Application| {
            let waited = overdue(app, at_ms)?.as_secs_f32();
            let why = cluster.explanations(&state).reasons().summary(&app.id)?.text;
            let message =
                format!("it has not started within {waited} s ({}). {why}", SESSION_WAIT.about.name);
            Some(Command::FinishApplication { application: app.id.clone(), success: false, message, at_ms })
        };
        let commands: Vec<_> = state.active().filter_map(|app| end(app)).collect();
        if !commands.is_empty()
            && let Err(error) = cluster.propose(commands).await
        {
            tracing::debug!(%error, "cannot end sessions that have waited too long");
        }
    }
}
