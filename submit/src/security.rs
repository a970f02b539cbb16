//! What its user's files let `submit` do: whom it trusts, and the token that it shows.

use crate::exit::{Failure, warn};
use firesteel_common::{Authorities, MasterUrl};
use firesteel_proto::channel::{Credentials, leads_to_loopback};
use firesteel_security::{ClientTls, Roots, UserSecurity, WORKERS_NAME, user_files};
use std::path::{Path, PathBuf};

/// Instead of a directory: the cluster has no security.
const NONE: &str = "none";

/// Empty for a cluster without security.
#[derive(Debug, Clone, Default)]
pub struct Security {
    pub credentials: Credentials,
    /// What a client-mode driver has to know.
    pub authorities: Option<Authorities>,
    pub dir: Option<PathBuf>,
}

impl Security {
    /// From the directory that was named, or else from `~/.config/firesteel/security` if that is there.
    pub fn load(named: Option<&str>, master: &MasterUrl) -> Result<Self, Failure> {
        let dir = match named {
            Some(NONE) => return Ok(Self::default()),
            Some(named) => Some(PathBuf::from(named)),
            None => own()?,
        };
        if let Some(dir) = dir {
            return Self::read(&dir);
        }
        if let Some((host, _)) = master.addresses().iter().find(|(host, _)| !leads_to_loopback(host)) {
            warn(
                &format!("what goes to {host} and comes from there can be read and changed on the way"),
                "--security-dir takes the files that the cluster's operator has for you; --security-dir none says that it has no \
                 security",
            );
        }
        Ok(Self::default())
    }

    /// For workers' ports, which people have no other use for than to look whether they are well.
    pub fn to_workers(&self) -> Option<ClientTls> {
        let roots = Roots::from_pem(self.authorities.as_ref()?.workers.as_bytes()).ok()?;
        ClientTls::new(&roots, None, WORKERS_NAME).ok()
    }

    pub fn read(dir: &Path) -> Result<Self, Failure> {
        let user = UserSecurity::load(dir).map_err(Failure::usage)?;
        Ok(Self {
            credentials: Credentials { tls: Some(user.to_masters), token: Some(user.token) },
            authorities: Some(user.authorities),
            dir: Some(dir.to_owned()),
        })
    }
}

/// What cannot be looked at may be there: to go on without it would send everything in the clear.
fn own() -> Result<Option<PathBuf>, Failure> {
    let Some(path) = user_files(|name| std::env::var(name).ok()) else { return Ok(None) };
    match path.try_exists() {
        Ok(there) => Ok(there.then_some(path)),
        Err(error) => Err(Failure::usage(format!("cannot look for {}: {error}", path.display())).hint(
            "make it readable for you, or give --security-dir, with none for a cluster without security",
        )),
    }
}
