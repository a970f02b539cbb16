//! The certificates and tokens of one application's cluster. Security is always on, because containers share a network with strangers.

use super::{Deployment, DriverContainer};
use crate::exit::{Exit, Failure};
use crate::master::Cluster;
use crate::run::{self, Connection, Scratch};
use crate::security::Security;
use firesteel_common::{MasterUrl, Secret};
use firesteel_security::{Access, OwnerRules, User, new_token, token_hash};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{DirBuilder, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// The SHA-256 of the token that opens the pages. It begins with `spark.`, because Spark's own `spark-submit` drops all other settings.
pub const UI_TOKEN_HASH: &str = "spark.firesteel.ui.tokenHash";

/// The files of one directory of `init-security`, by their names.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct KeyFiles(BTreeMap<String, Secret>);

impl KeyFiles {
    fn read(directory: &Path) -> io::Result<Self> {
        let read = |entry: io::Result<std::fs::DirEntry>| {
            let entry = entry?;
            Ok((
                entry.file_name().to_string_lossy().into_owned(),
                Secret::new(std::fs::read_to_string(entry.path())?),
            ))
        };
        std::fs::read_dir(directory)?.map(read).collect::<io::Result<_>>().map(Self)
    }

    /// Returns the new directory.
    pub fn write(&self, directory: PathBuf) -> Result<PathBuf, Failure> {
        for (name, content) in &self.0 {
            write_private(&directory.join(name), content.expose().as_bytes()).map_err(cannot_make)?;
        }
        Ok(directory)
    }
}

/// The file and the directories above it are for this user alone.
pub fn write_private(path: &Path, content: &[u8]) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path.parent().unwrap_or(path))?;
    OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?.write_all(content)
}

fn cannot_make(error: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::ApplicationFailed, format!("cannot make the application's keys: {error}"))
}

/// What the coordinator gets. The authorities' own keys are thrown away.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ClusterKeys {
    pub master: KeyFiles,
    pub worker: KeyFiles,
    pub owner: KeyFiles,
}

pub struct Keys {
    pub cluster: ClusterKeys,
    security: Security,
}

impl Keys {
    /// `names`: how browsers may call the master, beside its address.
    pub fn new(
        container: Option<&DriverContainer>,
        user: &str,
        names: &[String],
        ui_token_hash: &str,
    ) -> Result<Self, Failure> {
        let scratch = Scratch::create_for(container).map_err(cannot_make)?;
        let directory = scratch.path();
        firesteel_security::init(directory, names).map_err(cannot_make)?;
        // There is only one user, whose token for the pages has to see everything.
        firesteel_security::set_owners(directory, OwnerRules::Off).map_err(cannot_make)?;

        let viewer = User { name: "viewer".to_owned(), access: Access::View, until: None };
        firesteel_security::add_token_by_hash(directory, viewer, ui_token_hash)
            .map_err(|error| Failure::usage(format!("{UI_TOKEN_HASH}: {error}")))?;

        // Not every user's name can be a token's.
        let owner = User { name: user.to_owned(), access: Access::Admin, until: None };
        let owner = firesteel_security::add_token(directory, owner)
            .map_or_else(|_| directory.join("admin"), |added| added.user);

        let read = |directory: &Path| KeyFiles::read(directory).map_err(cannot_make);
        let cluster = ClusterKeys {
            master: read(&directory.join("master"))?,
            worker: read(&directory.join("worker"))?,
            owner: read(&owner)?,
        };
        Ok(Self { cluster, security: Security::read(&owner)? })
    }

    pub fn connection(&self, master: &str, deployment: &Deployment) -> Result<Connection, Failure> {
        let url: MasterUrl = master.parse().map_err(|error| Failure::new(Exit::Unreachable, error))?;
        Ok(Connection {
            master: master.to_owned(),
            manager: run::Manager::Cluster(Cluster::new(
                &url,
                self.security.credentials.clone(),
                deployment.quiet,
            )),
            authorities: self.security.authorities.clone(),
            containers: Some(run::Containers {
                manager: deployment.manager,
                driver: deployment.container.clone(),
            }),
        })
    }
}

/// One token opens the pages of all of a user's applications, to look at them. Only its hash leaves this machine.
pub struct UiToken {
    pub hash: String,
    /// `None` where the hash was given.
    file: Option<PathBuf>,
}

impl UiToken {
    pub fn of(deployment: &Deployment) -> Result<Self, Failure> {
        if let Some(hash) = deployment.conf.get(UI_TOKEN_HASH) {
            return Ok(Self { hash: hash.to_owned(), file: None });
        }

        let new = new_token().map_err(cannot_make)?;
        let in_home = firesteel_security::user_files(|name| std::env::var(name).ok());
        let in_container = deployment.container.as_ref().map(|container| container.scratch.join("ui-token"));
        for file in in_container.into_iter().chain(in_home.map(|path| path.with_file_name("ui-token"))) {
            // It may be there already. A home that cannot be written costs only the pages.
            let _ = write_private(&file, format!("{}\n", new.expose()).as_bytes());
            if let Some(token) = std::fs::read_to_string(&file).ok().filter(|token| !token.trim().is_empty())
            {
                return Ok(Self { hash: token_hash(token.trim()), file: Some(file) });
            }
        }
        Ok(Self { hash: token_hash(new.expose()), file: None })
    }

    pub fn invitation(&self, ui_url: &str) -> String {
        match &self.file {
            Some(file) => format!("web UI: {ui_url} (log in with the token in {})", file.display()),
            None => format!("web UI: {ui_url}"),
        }
    }
}
