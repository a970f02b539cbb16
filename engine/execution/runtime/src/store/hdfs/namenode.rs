//! The calls of a NameNode or a name service, with `object_store`'s paths and errors.

use super::mounts::MountTable;
use super::{TEMPORARY, object};
use firesteel_common::hadoop::USER;
use firesteel_sources::directory::CONTROL_DIRECTORY;
use firesteel_sources::files::directories::HDFS as NAME;
use firesteel_sources::files::listing::is_hidden;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use hadoop_native::security::user::Token;
use hdfs_native::client::FileStatus;
use hdfs_native::file::{FileReader, FileWriter};
use hdfs_native::{Client, ClientBuilder, HdfsError, WriteOptions};
use object_store::path::Path;
use object_store::{Error, ListResult, ObjectMeta, Result};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::{OnceCell, Semaphore};
use url::Url;

/// So many calls of a listing or a deletion are under way. Others use the NameNode, too.
pub const AT_ONCE: usize = 16;
const DEFAULT_PORT: u16 = 8020;
const RENAME_RETRIES: usize = 5;

#[derive(Debug)]
pub struct NameNode {
    url: String,
    settings: BTreeMap<String, String>,
    mounts: Option<MountTable>,
    /// Made at the first call, on whose runtime it then runs.
    client: OnceCell<Client>,
    listings: Semaphore,
}

fn absolute(path: &Path) -> String {
    format!("/{path}")
}

impl NameNode {
    /// The names of the settings are in lower case, and with them those of services and their nodes.
    pub fn new(root: &Url, settings: &[(String, String)]) -> Self {
        let host = root.host_str().unwrap_or_default().to_lowercase();
        let mut settings: BTreeMap<_, _> = settings.iter().cloned().collect();

        if let Some(login) = settings.get_mut("hadoop.security.authentication") {
            login.make_ascii_lowercase();
            // Beside a principal, the library would take the name for that of a proxy user.
            if login != "simple" {
                settings.remove(USER);
            }
        }

        for (_, nodes) in settings.iter_mut().filter(|(key, _)| key.starts_with("dfs.ha.namenodes.")) {
            *nodes = nodes.to_lowercase().replace(char::is_whitespace, "");
        }
        let mounts = (root.scheme() == "viewfs").then(|| MountTable::take(&host, &mut settings));
        let authority = if mounts.is_some() || settings.contains_key(&format!("dfs.ha.namenodes.{host}")) {
            host
        } else {
            // There is no other node to wait for.
            settings.entry("dfs.client.failover.max.attempts".to_owned()).or_insert_with(|| "3".to_owned());
            format!("{host}:{}", root.port().unwrap_or(DEFAULT_PORT))
        };
        Self {
            url: format!("{}://{authority}", root.scheme()),
            settings,
            mounts,
            client: OnceCell::new(),
            listings: Semaphore::new(AT_ONCE),
        }
    }

    /// For a call about this path.
    async fn client_for(&self, path: &Path) -> Result<&Client> {
        if let Some(Err(why)) = self.mounts.as_ref().map(|mounts| mounts.check(&absolute(path))) {
            return Err(Error::Generic { store: NAME, source: format!("{}/{path}: {why}", self.url).into() });
        }
        self.client().await
    }

    async fn client(&self) -> Result<&Client> {
        let build = || async {
            // The library's client of the key server, for encryption zones, takes the process's provider.
            let _ = firesteel_security::default_provider().install_default();
            // Files of this machine must not count: another executor's might differ.
            let builder = ClientBuilder::new()
                .with_config_dir("/dev/null")
                .with_url(&self.url)
                .with_config(&self.settings);
            self.settings.get(USER).into_iter().fold(builder, ClientBuilder::with_user).build()
        };
        self.client.get_or_try_init(build).await.map_err(|error| self.failed(&Path::default(), error))
    }

    pub fn failed(&self, path: &Path, error: HdfsError) -> Error {
        let path = format!("{}/{path}", self.url);
        // A stack trace follows the first line.
        let text = error.to_string().lines().next().unwrap_or_default().to_owned();

        let hint = match error {
            HdfsError::FileNotFound(_) => return Error::NotFound { path, source: text.into() },
            HdfsError::AlreadyExists(_) => return Error::AlreadyExists { path, source: text.into() },
            _ if text.contains("is not a directory") => return Error::NotFound { path, source: text.into() },
            HdfsError::PermissionDenied(_) => return Error::PermissionDenied { path, source: text.into() },
            _ if ["GSS", "SASL", "Sasl", "InvalidToken", "SIMPLE authentication"]
                .iter()
                .any(|word| text.contains(word)) =>
            {
                "\nhint: this HDFS needs Kerberos: run kinit, and submit with a HADOOP_CONF_DIR or a setting that names it"
            }
            HdfsError::IOError(_) | HdfsError::LookupError(_) => {
                "\nhint: check that HDFS runs there; a name service needs hdfs-site.xml in HADOOP_CONF_DIR"
            }
            _ => "",
        };
        Error::Generic { store: NAME, source: format!("{path}: {text}{hint}").into() }
    }

    pub async fn delegation_tokens(&self, renewer: &str) -> Result<Vec<Token>> {
        self.client()
            .await?
            .get_delegation_tokens(renewer)
            .await
            .map_err(|error| self.failed(&Path::default(), error))
    }

    pub async fn status(&self, path: &Path) -> Result<FileStatus> {
        self.client_for(path)
            .await?
            .get_file_info(&absolute(path))
            .await
            .map_err(|error| self.failed(path, error))
    }

    pub async fn open(&self, path: &Path) -> Result<FileReader> {
        self.client_for(path).await?.read(&absolute(path)).await.map_err(|error| self.failed(path, error))
    }

    pub async fn create(&self, path: &Path) -> Result<FileWriter> {
        let client = self.client_for(path).await?;
        let file = absolute(path);
        let create = async {
            match client.create(&file, WriteOptions::default().create_parent(false)).await {
                Err(HdfsError::FileNotFound(_)) => {}
                created => return created,
            }

            // A directory that comes with a file has its parent's rights, whatever the umask. That is wanted only for
            // those of the commit protocol, which all writers of a table share.
            let own: Path = path
                .parent()
                .unwrap_or_default()
                .parts()
                .take_while(|name| name.as_ref() != CONTROL_DIRECTORY)
                .collect();
            client.mkdirs(&absolute(&own), 0o777, true).await?;
            client.create(&file, WriteOptions::default()).await
        };
        create.await.map_err(|error| match self.failed(path, error) {
            Error::NotFound { source, .. } => Error::Generic { store: NAME, source },
            other => other,
        })
    }

    /// Makes the directory of `to`, and again if somebody has removed it as empty.
    pub async fn rename(&self, from: &Path, to: &Path, overwrites: bool) -> Result<()> {
        let client = self.client_for(to).await?;
        let mut retries = 0;
        loop {
            match client.rename(&absolute(from), &absolute(to), overwrites).await {
                Err(HdfsError::FileNotFound(_)) if retries < RENAME_RETRIES => retries += 1,
                renamed => return renamed.map_err(|error| self.failed(to, error)),
            }

            self.status(from).await?;
            let directory = to.parent().unwrap_or_default();
            client
                .mkdirs(&absolute(&directory), 0o777, true)
                .await
                .map_err(|error| self.failed(&directory, error))?;
        }
    }

    /// Nothing for a file, or for a path that does not exist.
    async fn entries(&self, directory: &Path) -> Result<Vec<FileStatus>> {
        let _permit = self.listings.acquire().await;
        let own = absolute(directory);
        match self
            .client_for(directory)
            .await?
            .list_status(&own, false)
            .await
            .map_err(|error| self.failed(directory, error))
        {
            Err(Error::NotFound { .. }) => Ok(Vec::new()),
            entries => Ok(entries?.into_iter().filter(|entry| entry.path != own).collect()),
        }
    }

    pub async fn children(&self, directory: &Path) -> Result<ListResult> {
        let mut children = ListResult { common_prefixes: Vec::new(), objects: Vec::new() };
        for entry in self.entries(directory).await? {
            if entry.isdir {
                children.common_prefixes.push(Path::parse(&entry.path)?);
            } else if !entry.path.ends_with(TEMPORARY) {
                children.objects.push(object(&entry)?);
            }
        }
        Ok(children)
    }

    /// Sorted by their paths.
    pub fn files_below(self: Arc<Self>, directory: Path) -> BoxFuture<'static, Result<Vec<ObjectMeta>>> {
        async move {
            let mut children = self.children(&directory).await?;

            // The commit protocol needs its files listed before the data.
            let mut files = Vec::new();
            let control = directory.clone().join(CONTROL_DIRECTORY);
            if children.common_prefixes.contains(&control) {
                files = Arc::clone(&self).files_below(control.clone()).await?;
                children = self.children(&directory).await?;
                children.common_prefixes.retain(|child| *child != control);
            }

            let below = stream::iter(children.common_prefixes)
                .map(move |child| Arc::clone(&self).files_of_child(child));
            files.extend(below.buffer_unordered(AT_ONCE).try_concat().await?);
            files.extend(children.objects);
            files.sort_by(|one, other| one.location.cmp(&other.location));
            Ok(files)
        }
        .boxed()
    }

    /// The staging directories of other users may be closed to us, and hold no rows.
    async fn files_of_child(self: Arc<Self>, child: Path) -> Result<Vec<ObjectMeta>> {
        let may_be_closed = child
            .filename()
            .is_some_and(|name| is_hidden(name) && !["_delta_log", "_spark_metadata"].contains(&name));
        match self.files_below(child).await {
            Err(Error::PermissionDenied { .. }) if may_be_closed => Ok(Vec::new()),
            files => files,
        }
    }

    /// A file, or a directory without files. No call is recursive, so what another writer adds meanwhile stays.
    pub async fn delete(&self, path: &Path) -> Result<()> {
        let is_staging = path.as_ref().contains(&format!("{CONTROL_DIRECTORY}/_staging/"));
        self.delete_empty_tree(path.clone(), is_staging).await.map(drop)
    }

    /// Returns whether it is gone. In a write's staging directory, killed tasks may have left temporary files.
    fn delete_empty_tree(&self, path: Path, is_staging: bool) -> BoxFuture<'_, Result<bool>> {
        async move {
            if self.delete_unless_filled(&path).await? {
                return Ok(true);
            }

            for entry in self.entries(&path).await? {
                let may_go = entry.isdir || is_staging && entry.path.ends_with(TEMPORARY);
                if !may_go || !self.delete_empty_tree(Path::parse(&entry.path)?, is_staging).await? {
                    return Ok(false);
                }
            }
            self.delete_unless_filled(&path).await
        }
        .boxed()
    }

    async fn delete_unless_filled(&self, path: &Path) -> Result<bool> {
        match self.client_for(path).await?.delete(&absolute(path), false).await {
            Err(HdfsError::RPCError(class, _)) if class.ends_with("PathIsNotEmptyDirectoryException") => {
                Ok(false)
            }
            deleted => deleted.map(|_| true).map_err(|error| self.failed(path, error)),
        }
    }
}
