//! Who asks, and what they may do.

pub use firesteel_security::Access;

use crate::cluster::status;
use tonic::{Code, Status};

/// Whoever is behind a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Principal {
    /// For the audit trail.
    pub name: String,
    pub access: Access,
}

impl Principal {
    /// On a port without authentication, whoever reaches it may do everything.
    pub fn anonymous() -> Self {
        Self { name: "anonymous".to_owned(), access: Access::Admin }
    }

    /// Somebody who has not said who they are.
    pub fn nobody() -> Self {
        Self { name: String::new(), access: Access::View }
    }

    pub fn may(&self, access: Access) -> bool {
        self.access >= access
    }

    /// The proxy user as whom an admin makes a call that takes `wanted`. Such a user may operate, and no more.
    pub fn acting_for(&self, name: &str, wanted: Access) -> Result<Self, Status> {
        let user = Self { name: name.to_owned(), access: Access::Operate };
        if self.may(Access::Admin) && user.may(wanted) {
            return Ok(user);
        }
        Err(status(
            Code::PermissionDenied,
            format!("{} may not act for another user here", self.name),
            "a proxy user needs an admin's token, and has no admin's rights",
        ))
    }
}

/// An extension of a request: the admin who makes it for its [`Principal`].
#[derive(Debug, Clone)]
pub struct Proxy(pub Principal);
