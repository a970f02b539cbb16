//! The files of a cluster's security: made once, one directory per role, and copied to where each is needed.
//!
//! ```text
//! authority/   masters.pem masters-key.pem workers.pem workers-key.pem names    to be kept offline
//! master/      certificate.pem key.pem masters.pem workers.pem tokens names     every master
//!              owners storage-key
//! worker/      the same, without the last two                                   every worker
//! admin/       token masters.pem workers.pem                                    people, by what they may do
//! operate/     the same
//! view/        the same
//! ```

mod make;

pub use make::{
    InitError, TokenChange, add_token, add_token_by_hash, init, list_tokens, renew, revoke_token, set_owners,
};

use crate::access::OwnerRules;
use crate::authority::{MASTERS_NAME, WORKERS_NAME};
use crate::tls::{ClientTls, Identity, OwnCertificate, Roots, ServerTls, TlsError};
use crate::tokens::{Tokens, TokensError};
use firesteel_common::{Authorities, Secret};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

const AUTHORITY: &str = "authority";
const MASTER: &str = "master";
const WORKER: &str = "worker";
const CERTIFICATE: &str = "certificate.pem";
const KEY: &str = "key.pem";
const MASTERS: &str = "masters.pem";
const WORKERS: &str = "workers.pem";
const NAMES: &str = "names";
const TOKENS: &str = "tokens";
const OWNERS: &str = "owners";
const STORAGE_KEY: &str = "storage-key";
const TOKEN: &str = "token";
/// New certificates have to be made and copied by then; people are told so long before the end.
pub const RENEW_DAYS: u32 = 60;
pub const RENEW_WITHIN: Duration = Duration::from_secs(RENEW_DAYS as u64 * 24 * 3600);

/// Why a process cannot use its directory.
#[derive(Debug, thiserror::Error)]
pub enum SecurityError {
    #[error("cannot read {}: {source}\nhint: --security-dir is one of the directories that firesteel-master init-security makes: {expected}/ here", path.display())]
    Read { path: PathBuf, source: io::Error, expected: &'static str },
    #[error("others may read {}\nhint: chmod 600 {}", .0.display(), .0.display())]
    Readable(PathBuf),
    #[error("{}: {source}", path.display())]
    Tls { path: PathBuf, source: TlsError },
    #[error(transparent)]
    Tokens(#[from] TokensError),
}

/// What a master has.
#[derive(Debug, Clone)]
pub struct MasterSecurity {
    /// For the port of submit, workers and drivers: workers have certificates.
    pub client_port: ServerTls,
    /// For the port of other masters.
    pub peer_port: ServerTls,
    pub web_port: ServerTls,
    pub to_masters: ClientTls,
    pub to_workers: ClientTls,
    pub certificate: OwnCertificate,
    pub tokens: Tokens,
    /// How browsers may call this machine, beside its own name.
    pub names: Vec<String>,
    /// For the leader's port for clients, which takes only workers' certificates.
    pub to_leader: ClientTls,
    /// Encrypts the log, its snapshots and backups. Directories from before 0.4 have none.
    pub storage_key: Option<Secret>,
    pub key_file: PathBuf,
    owners: PathBuf,
}

/// What a worker has.
#[derive(Debug, Clone)]
pub struct WorkerSecurity {
    /// Its service: masters have certificates, executors their application's token.
    pub port: ServerTls,
    pub web_port: ServerTls,
    pub to_masters: ClientTls,
    pub authorities: Authorities,
    pub tokens: Tokens,
    /// As [`MasterSecurity::names`].
    pub names: Vec<String>,
    pub key_file: PathBuf,
}

/// What a person has.
#[derive(Debug, Clone)]
pub struct UserSecurity {
    pub to_masters: ClientTls,
    pub authorities: Authorities,
    pub token: Secret,
}

/// A daemon's directory, read.
struct Daemon {
    identity: Identity,
    key_file: PathBuf,
    masters: Roots,
    workers: Roots,
    authorities: Authorities,
    tokens: Tokens,
    names: Vec<String>,
}

impl Daemon {
    fn load(dir: &Path, role: &'static str) -> Result<Self, SecurityError> {
        let (certificate, key) = (dir.join(CERTIFICATE), dir.join(KEY));
        let chain = read(&certificate, role)?;
        let identity = Identity::from_pem(chain.as_bytes(), read_private(&key, role)?.as_bytes());
        let key_file = std::path::absolute(&key).unwrap_or_else(|_| key.clone());
        let identity = identity.map_err(|source| SecurityError::Tls { path: key, source })?;
        let (masters, workers, authorities) = authorities(dir, role)?;
        let tokens = dir.join(TOKENS);
        // Hashes alone, but nobody else needs them.
        read_private(&tokens, role)?;
        let names = read(&dir.join(NAMES), role)?.lines().map(str::to_owned).collect();
        Ok(Self { identity, key_file, masters, workers, authorities, tokens: Tokens::open(tokens)?, names })
    }
}

impl MasterSecurity {
    /// # Errors
    /// Files that are missing, that others may read, or that do not fit.
    pub fn load(dir: &Path) -> Result<Self, SecurityError> {
        let own = Daemon::load(dir, MASTER)?;
        let storage_key = dir.join(STORAGE_KEY);
        let storage_key = storage_key.exists().then(|| read_private(&storage_key, MASTER)).transpose()?;

        let make = || {
            Ok(Self {
                client_port: ServerTls::asking(&own.identity, &own.workers)?,
                peer_port: ServerTls::requiring(&own.identity, &own.masters)?,
                web_port: ServerTls::web(&own.identity)?,
                to_masters: ClientTls::new(&own.masters, Some(&own.identity), MASTERS_NAME)?,
                to_workers: ClientTls::new(&own.workers, Some(&own.identity), WORKERS_NAME)?,
                certificate: OwnCertificate::new(&own.identity, &own.masters, MASTERS_NAME)?,
                key_file: own.key_file.clone(),
                owners: dir.join(OWNERS),
                to_leader: ClientTls::new(&own.masters, None, MASTERS_NAME)?,
                storage_key: storage_key.map(|key| Secret::new(key.trim())),
                tokens: own.tokens.clone(),
                names: own.names.clone(),
            })
        };
        make().map_err(|source| SecurityError::Tls { path: dir.to_owned(), source })
    }

    /// The file is read each time, so a change counts at once. The oldest directories have none.
    pub fn owner_rules(&self) -> OwnerRules {
        match std::fs::read_to_string(&self.owners) {
            Ok(text) => OwnerRules::named(text.trim()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => OwnerRules::Off,
            Err(_) => OwnerRules::All,
        }
    }
}

impl WorkerSecurity {
    /// # Errors
    /// As [`MasterSecurity::load`].
    pub fn load(dir: &Path) -> Result<Self, SecurityError> {
        let own = Daemon::load(dir, WORKER)?;
        let make = || {
            Ok(Self {
                port: ServerTls::asking(&own.identity, &own.masters)?,
                web_port: ServerTls::web(&own.identity)?,
                to_masters: ClientTls::new(&own.masters, Some(&own.identity), MASTERS_NAME)?,
                authorities: own.authorities.clone(),
                key_file: own.key_file.clone(),
                tokens: own.tokens.clone(),
                names: own.names.clone(),
            })
        };
        make().map_err(|source| SecurityError::Tls { path: dir.to_owned(), source })
    }
}

impl UserSecurity {
    /// # Errors
    /// As [`MasterSecurity::load`].
    pub fn load(dir: &Path) -> Result<Self, SecurityError> {
        const ROLES: &str = "admin/, operate/ or view";
        let token = read_private(&dir.join(TOKEN), ROLES)?;
        let (masters, _, authorities) = authorities(dir, ROLES)?;
        let to_masters = ClientTls::new(&masters, None, MASTERS_NAME)
            .map_err(|source| SecurityError::Tls { path: dir.join(MASTERS), source })?;
        Ok(Self { to_masters, authorities, token: Secret::new(token.trim()) })
    }
}

/// Where `submit` looks by itself: `~/.config/firesteel/security`.
pub fn user_files(environment: impl Fn(&str) -> Option<String>) -> Option<PathBuf> {
    let absolute = |name: &str| environment(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let config = absolute("XDG_CONFIG_HOME").or_else(|| Some(absolute("HOME")?.join(".config")))?;
    Some(config.join("firesteel/security"))
}

/// A daemon's `dir`, and the keys and tokens that [`init`] and [`add_token`] have put beside it. If nothing else is there, that is the
/// directory above, so that later tokens are in it, too.
pub fn made_with(dir: &Path) -> Vec<PathBuf> {
    let Some(above) = dir.parent() else { return vec![dir.to_owned()] };
    let beside = std::fs::read_dir(above).into_iter().flatten().flatten().map(|entry| entry.path());
    let (mut made, others): (Vec<_>, Vec<_>) = beside.partition(|path| path.join(MASTERS).exists());
    if made.len() > 1 && others.is_empty() {
        return vec![above.to_owned()];
    }
    made.retain(|path| path != dir);
    made.push(dir.to_owned());
    made
}

fn authorities(dir: &Path, role: &'static str) -> Result<(Roots, Roots, Authorities), SecurityError> {
    let roots = |name: &str| {
        let path = dir.join(name);
        let pem = read(&path, role)?;
        let roots = Roots::from_pem(pem.as_bytes());
        Ok::<_, SecurityError>((roots.map_err(|source| SecurityError::Tls { path, source })?, pem))
    };
    let ((masters, masters_pem), (workers, workers_pem)) = (roots(MASTERS)?, roots(WORKERS)?);
    Ok((masters, workers, Authorities { masters: masters_pem, workers: workers_pem }))
}

fn read(path: &Path, expected: &'static str) -> Result<String, SecurityError> {
    firesteel_common::text::decode_read(std::fs::read(path)).map_err(|source| SecurityError::Read {
        path: path.to_owned(),
        source,
        expected,
    })
}

fn read_private(path: &Path, expected: &'static str) -> Result<String, SecurityError> {
    let text = read(path, expected)?;
    match path.metadata() {
        Ok(metadata) if metadata.mode() & 0o077 == 0 => Ok(text),
        // So Kubernetes mounts a Secret for a pod's group.
        Ok(metadata)
            if metadata.uid() == 0
                && metadata.mode() & 0o037 == 0
                && !rustix::process::geteuid().is_root() =>
        {
            Ok(text)
        }
        _ => Err(SecurityError::Readable(path.to_owned())),
    }
}
