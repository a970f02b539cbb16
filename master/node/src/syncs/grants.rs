//! Who may use a source's login.

use super::{propose, refused};
use crate::audit::By;
use crate::cluster::{Cluster, now_ms, status};
use crate::owners::{self, Owned};
use crate::privacy::Reader;
use firesteel_common::sync::{EVERYBODY, quoted_name};
use firesteel_master_core::{Source, SourceCommand};
use firesteel_security::OwnerRules;
use serde_json::{Value, json};
use tonic::{Code, Status};

const GRANTEES_MAX: usize = 1000;
const NAME_BYTES_MAX: usize = 128;

/// `user` is who the application that gets the login belongs to.
pub fn check_usage(cluster: &Cluster, by: &By, source: &str, user: &str) -> Result<(), Status> {
    let state = cluster.state();
    let found = state.find_source(source).map_err(refused)?;
    if found.is_usable_by(user) || Reader::new(cluster, &by.principal).sees(&state, Owned::source(found)) {
        return Ok(());
    }

    let hint = format!("ask for GRANT USAGE ON SOURCE {} TO {}", quoted_name(source), quoted_name(user));
    Err(status(
        Code::PermissionDenied,
        format!("the source {source} belongs to {}, who has not shared it with {user}", found.user),
        &hint,
    ))
}

/// Returns what holds now, in words.
pub async fn share(
    cluster: &Cluster,
    by: &By,
    name: &str,
    user: &str,
    is_granted: bool,
) -> Result<String, Status> {
    let sharing = async {
        let source = cluster.state().find_source(name).cloned().map_err(refused)?;
        Owned::source(&source).check(cluster, &by.principal, "share it")?;

        if is_granted && (user.len() > NAME_BYTES_MAX || source.grantees.len() >= GRANTEES_MAX) {
            let message =
                format!("a source has at most {GRANTEES_MAX} grantees, with names of {NAME_BYTES_MAX} bytes");
            return Err(Status::invalid_argument(message));
        }
        let has_sync = cluster
            .state()
            .syncs()
            .any(|(one, sync)| sync.definition.source == name && one.spec.user == user);
        if !is_granted && !source.grantees.contains(user) && !has_sync {
            let hint = format!("SHOW GRANTS ON SOURCE {} lists who has", quoted_name(name));
            return Err(status(Code::NotFound, format!("{} has no grant on {name}", shown(user)), &hint));
        }
        propose(
            cluster,
            SourceCommand::Share {
                name: name.to_owned(),
                user: user.to_owned(),
                is_granted,
                at_ms: now_ms(),
            },
        )
        .await
    };
    let user_name = shown(user);
    by.does(
        cluster.audit(),
        if is_granted { "grant" } else { "revoke" },
        &format!("{name}: {user_name}"),
        sharing,
    )
    .await?;

    Ok(match cluster.state().find_source(name).map_err(refused)?.is_usable_by(user) {
        _ if owners::rules(cluster) < OwnerRules::All => "It is noted. Everybody may use every source until the cluster has security with `owners DIR all`.".to_owned(),
        true if is_granted => format!("{user_name} may use the source {name}."),
        true => format!("{user_name} may still use the source {name}, as its owner or through PUBLIC."),
        false => format!("{user_name} may no longer use the source {name}. Their syncs of it are stopped."),
    })
}

fn shown(grantee: &str) -> &str {
    if grantee == EVERYBODY { "PUBLIC" } else { grantee }
}

pub fn rows(source: &Source) -> Vec<Value> {
    let grants = source.grantees.iter().map(|user| json!({"principal": shown(user), "privilege": "USAGE"}));
    [json!({"principal": source.user, "privilege": "OWN"})].into_iter().chain(grants).collect()
}
