//! Queues, for whoever operates them. Each change is written into the audit trail.

use crate::audit::By;
use crate::cluster::{Cluster, rejected};
use firesteel_common::queues::{is_name, without_root};
use firesteel_master_core::{ClusterState, Command, Ledger, Outcome, QueueRefusal, WHOLE_SHARE, apply};
use firesteel_proto::v1;
use std::collections::BTreeMap;
use tonic::{Code, Status};

pub fn list(state: &ClusterState) -> v1::ListQueuesResponse {
    let ledger = Ledger::of(state);
    let info = |name: &str| {
        let account = ledger.account(name);
        v1::QueueInfo {
            name: name.to_owned(),
            settings: state.queue(name).settings().map(|(key, value)| (key.to_owned(), value)).collect(),
            used: Some(account.used.into()),
            share: ledger.share(account.used) as f64 / WHOLE_SHARE as f64,
            running: account.running,
            waiting: account.waiting,
            used_by_user: account
                .used_by_user
                .iter()
                .map(|(user, used)| ((*user).to_owned(), (*used).into()))
                .collect(),
        }
    };
    // Workers come and go, so this is no reason to refuse a guarantee.
    let too_much = (!ledger.capacity.fits(state.guaranteed_within(None))).then(|| {
        format!(
            "the guarantees add up to more than the workers have ({}); add workers, or lower them",
            ledger.capacity
        )
    });
    v1::ListQueuesResponse {
        queues: state.queue_names().into_iter().map(info).collect(),
        warnings: too_much.into_iter().collect(),
    }
}

pub async fn set(
    cluster: &Cluster,
    by: &By,
    name: &str,
    settings: &BTreeMap<String, String>,
) -> Result<(), Status> {
    let command = |name| {
        put(&cluster.state(), name, settings.iter().map(|(key, value)| (key.as_str(), value.as_str())))
    };
    by.does(cluster.audit(), "set queue", name, change(cluster, name, command)).await
}

fn put<'a>(
    state: &ClusterState,
    name: String,
    settings: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> Result<Command, Status> {
    let replaces = Box::new(state.queue(&name).clone());
    let mut spec = replaces.clone();
    for (key, value) in settings {
        spec.set(key, value).map_err(|error| Status::invalid_argument(error.to_string()))?;
    }
    Ok(Command::PutQueue { name, spec, replaces })
}

pub async fn remove(cluster: &Cluster, by: &By, name: &str) -> Result<(), Status> {
    by.does(
        cluster.audit(),
        "remove queue",
        name,
        change(cluster, name, |name| Ok(Command::RemoveQueue { name })),
    )
    .await
}

async fn change(
    cluster: &Cluster,
    name: &str,
    command: impl FnOnce(String) -> Result<Command, Status>,
) -> Result<(), Status> {
    if !is_name(name) {
        return Err(refused(&QueueRefusal::InvalidName));
    }
    cluster.read_barrier().await?;
    let command = command(without_root(name).to_owned())?;
    cluster.change(command).await?.map(drop).map_err(|why| rejected(&why))
}

/// The queues of a file: each line is a name and its settings, as `submit queues set` takes them.
///
/// # Errors
/// The number of a line, and what is wrong with it.
pub fn parse_file(text: &str) -> Result<Vec<Command>, (usize, String)> {
    let (mut state, mut commands) = (ClusterState::default(), Vec::new());
    for (number, line) in (1..).zip(text.lines()) {
        let line = line.trim_start_matches(firesteel_common::text::BYTE_ORDER_MARK);
        let mut words = line.split('#').next().unwrap_or_default().split_whitespace();
        let Some(name) = words.next().map(without_root) else { continue };
        let settings = words
            .map(|word| word.split_once('=').ok_or_else(|| (number, format!("{word:?} is not KEY=VALUE"))));
        let command = put(&state, name.to_owned(), settings.collect::<Result<Vec<_>, _>>()?)
            .map_err(|why| (number, why.message().to_owned()))?;
        if let Outcome::Rejected(why) = apply(&mut state, 0, command.clone()) {
            return Err((number, why.to_string()));
        }
        commands.push(command);
    }
    Ok(commands)
}

/// Makes the queues of the file once this master leads, unless the cluster has some: what was changed at run time is newer.
pub async fn seed(cluster: Cluster, commands: Vec<Command>) {
    let mut published = cluster.published();
    let seeding = async {
        while !commands.is_empty() {
            let now = published.borrow_and_update().clone();
            if now.leader && now.state.has_queues() {
                return tracing::info!(
                    "--queues-file is passed over: the cluster has queues; submit queues set changes them"
                );
            }
            if (now.leader && cluster.propose(commands.clone()).await.is_ok())
                || published.changed().await.is_err()
            {
                return;
            }
        }
    };
    cluster.stopping().run_until_cancelled(seeding).await;
    cluster.set_seeding(false);
    // A duty that ends is taken for a fault.
    cluster.stopping().cancelled().await;
}

/// Whether the queues of the file are about to be made. An application that came before them would be free of their rules.
pub(crate) fn are_awaited(cluster: &Cluster, state: &ClusterState) -> bool {
    cluster.is_seeding() && !state.has_queues()
}

pub(crate) fn refused(why: &QueueRefusal) -> Status {
    let code = match why {
        QueueRefusal::Forbidden { .. } => Code::PermissionDenied,
        QueueRefusal::Full { .. } => Code::ResourceExhausted,
        QueueRefusal::InUse(_) | QueueRefusal::Changed(_) => Code::FailedPrecondition,
        _ => Code::InvalidArgument,
    };
    Status::new(code, why.to_string())
}
