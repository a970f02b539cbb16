//! Queues, for whoever operates them. Each change is written into the audit trail.

use crate::audit::By;
use crate::cluster::{Cluster, rejected};
use firesteel_common::queues::{is_name, without_root};
use firesteel_master_core::{
    ClusterState, Command, Ledger, QUEUES_LEVEL, QueueRefusal, Rejection, WHOLE_SHARE,
};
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
    let command = |name: String| {
        let replaces = Box::new(cluster.state().queue(&name).clone());
        let mut spec = replaces.clone();
        for (key, value) in settings {
            spec.set(key, value).map_err(|error| Status::invalid_argument(error.to_string()))?;
        }
        Ok(Command::PutQueue { name, spec, replaces })
    };
    by.does(cluster.audit(), "set queue", name, change(cluster, name, command)).await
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
    check_level(cluster).await?;
    cluster.change(command(without_root(name).to_owned())?).await?.map(drop).map_err(|why| rejected(&why))
}

pub(crate) async fn check_level(cluster: &Cluster) -> Result<(), Status> {
    crate::actions::wait_for_level(cluster).await;
    match cluster.state().feature_level() {
        QUEUES_LEVEL.. => Ok(()),
        current => Err(rejected(&Rejection::LevelTooLow {
            what: "queues".to_owned(),
            needed: QUEUES_LEVEL,
            current,
        })),
    }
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
