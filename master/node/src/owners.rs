//! Access control by owner: who may kill an application, change a scheduled one, and read results and logs.

use crate::access::{Access, Principal};
use crate::cluster::{Cluster, status};
use firesteel_common::ApplicationSpec;
use firesteel_common::queues::{DEFAULT_QUEUE, lineage, without_root};
use firesteel_master_core::{Application, ClusterState, Source, Standing};
use firesteel_proto::v1;
use firesteel_security::{MasterSecurity, OwnerRules};
use tonic::{Code, Status};

/// An application, a standing one, or a source.
#[derive(Debug, Clone, Copy)]
pub struct Owned<'a> {
    name: &'a str,
    owner: &'a str,
    queue: &'a str,
}

impl<'a> Owned<'a> {
    pub fn application(app: &'a Application) -> Self {
        Self { name: app.id.as_str(), owner: &app.spec.user, queue: app.queue() }
    }

    pub fn standing(standing: &'a Standing) -> Self {
        Self::spec(&standing.spec)
    }

    pub fn source(source: &'a Source) -> Self {
        Self { name: &source.definition.name, owner: &source.user, queue: DEFAULT_QUEUE }
    }

    pub fn spec(spec: &'a ApplicationSpec) -> Self {
        let queue = if spec.queue.is_empty() { DEFAULT_QUEUE } else { without_root(&spec.queue) };
        Self { name: &spec.name, owner: &spec.user, queue }
    }

    pub(crate) fn is_open_to(self, state: &ClusterState, who: &Principal) -> bool {
        who.may(Access::Admin)
            || who.name == self.owner
            || lineage(self.queue).any(|queue| state.queue(queue).admins.contains(&who.name))
    }

    /// Comes on top of what the caller's token allows. `action` completes "may …".
    pub fn check(self, cluster: &Cluster, who: &Principal, action: &str) -> Result<(), Status> {
        if self.is_open_to(&cluster.state(), who) || rules(cluster) == OwnerRules::Off {
            return Ok(());
        }
        let Self { name, owner, queue } = self;
        Err(status(
            Code::PermissionDenied,
            format!("{name} belongs to {owner}, so {} may not {action}", who.name),
            &format!("ask {owner}, an administrator of the queue {queue}, or an admin"),
        ))
    }
}

pub fn rules(cluster: &Cluster) -> OwnerRules {
    cluster.security().map_or(OwnerRules::Off, MasterSecurity::owner_rules)
}

/// The cluster's warehouse, if its owners and grants count.
pub fn guarded_warehouse<'a>(cluster: &Cluster, state: &'a ClusterState) -> Option<&'a str> {
    state.warehouse().location().filter(|_| rules(cluster) == OwnerRules::All)
}

/// What an application's processes are told of its owner.
pub fn application_user(
    cluster: &Cluster,
    state: &ClusterState,
    spec: &ApplicationSpec,
) -> v1::ApplicationUser {
    v1::ApplicationUser {
        name: spec.user.clone(),
        is_admin: cluster.security().is_some_and(|security| security.tokens.is_admin(&spec.user)),
        guarded_warehouse: guarded_warehouse(cluster, state).map(str::to_owned),
        is_trusted: spec.has_trusted_driver(),
    }
}
