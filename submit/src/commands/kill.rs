//! `submit kill ID…`

use super::{about, current};
use crate::ask::{ask, can_ask};
use crate::display::one_line;
use crate::exit::{Exit, Failure, may_have_been_done};
use crate::master::{Cluster, RequestError, client};
use crate::output::print;
use crate::refusal::is_killed;
use firesteel_proto::v1::KillApplicationRequest;
use tonic::Code;

/// Kills each, after a question if there is anybody to answer it; one that cannot be killed does not save the others.
pub async fn run(cluster: &Cluster, ids: &[String], yes: bool) -> Result<Exit, Failure> {
    let mut ids = ids.to_vec();
    if !yes && can_ask() {
        let mut shown = Vec::new();
        for id in &mut ids {
            let status = current(cluster, id).await?;
            // What was shown is what goes, whatever is submitted meanwhile.
            *id = status.application_id.clone();
            let name = status.spec.unwrap_or_default().name;
            shown.push(one_line(&format!("{} ({name})", status.application_id)));
        }
        if !ask(format!("kill {}? [y/N] ", shown.join(", "))).await {
            return Err(Failure::new(Exit::ApplicationFailed, "nothing was killed"));
        }
    }
    let user = crate::user::name();
    let mut first_failure: Option<Failure> = None;
    for id in &ids {
        match kill(cluster, id, &user).await {
            Ok(killed) => print(&format!("{} killed\n", one_line(&killed)))?,
            Err(failure) => match &first_failure {
                None => first_failure = Some(failure),
                Some(_) => failure.report(),
            },
        }
    }
    first_failure.map_or(Ok(Exit::Success), Err)
}

/// The full id of what was killed.
async fn kill(cluster: &Cluster, id: &str, user: &str) -> Result<String, Failure> {
    let mut unsure = false;
    let asked = cluster
        .request(async |leader| {
            let request = KillApplicationRequest {
                is_timeout: false,
                application_id: id.to_owned(),
                user: user.to_owned(),
            };
            let answer = client(&leader).kill_application(request).await;
            unsure |= answer.as_ref().is_err_and(may_have_been_done);
            answer
        })
        .await;
    match asked {
        Ok(answer) => Ok(answer.into_inner().application_id),
        // The answer to an earlier attempt was lost, not the kill.
        Err(RequestError::Status(status)) if unsure && is_killed(&status) => {
            Ok(current(cluster, id).await.map_or_else(|_| id.to_owned(), |status| status.application_id))
        }
        Err(error) => {
            let ended = matches!(&error, RequestError::Status(s) if s.code() == Code::FailedPrecondition);
            let mut failure = about(cluster, id, error, &format!("kill {id}")).await;
            if ended {
                // It has ended: nothing to do with what the cluster can hold.
                failure.exit = Exit::ApplicationFailed;
            }
            Err(failure)
        }
    }
}
