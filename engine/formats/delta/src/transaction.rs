//! One commit: its actions, and the race for its version.

use crate::actions::{Action, AddFile, ChangeFile, Metadata, Protocol, SetTransaction};
use crate::conflicts::{Loser, ReadSet};
use crate::history::{commit_info, in_commit_timestamp};
use crate::log::REQUESTS_AT_ONCE;
use crate::{DeltaError, DeltaLog, Result, Snapshot, now_ms, properties, protocol};
use firesteel_sources::directory::Created;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How often a commit is sent whose answer is unclear.
const UNCLEAR_MAX: u32 = 6;

#[derive(Clone)]
pub struct Transaction {
    log: DeltaLog,
    /// What it has read; `None` creates the table.
    base: Option<Arc<Snapshot>>,
    metadata: Arc<Metadata>,
    protocol: Protocol,
    /// As `DESCRIBE HISTORY` shows them.
    pub operation: &'static str,
    pub parameters: BTreeMap<&'static str, String>,
    pub metrics: BTreeMap<&'static str, u64>,
    pub user: Option<String>,
    pub user_metadata: Option<String>,
    /// `txnAppId` and `txnVersion`.
    pub write_id: Option<(String, i64)>,
    /// Without any, it is a blind append.
    pub reads: Vec<Arc<dyn ReadSet>>,
    /// The files that were written for it.
    pub added: Vec<AddFile>,
    pub change_files: Vec<AddFile>,
    /// Files of an earlier version that come back.
    pub restored: Vec<Arc<AddFile>>,
    pub removed: Vec<Arc<AddFile>>,
    /// False if the rows stay the same, as in a compaction.
    pub changes_data: bool,
}

impl Transaction {
    /// Fails if the table has a feature that cannot be written.
    pub fn begin(log: &DeltaLog, base: Option<Arc<Snapshot>>, operation: &'static str) -> Result<Self> {
        let (protocol, metadata) = match &base {
            Some(base) => (base.protocol.clone(), Arc::clone(&base.metadata)),
            None => (Protocol::default(), Arc::new(Metadata::of_new_table())),
        };
        protocol::check_writable(&protocol, &metadata, &log.shown())?;
        let (parameters, metrics, user, user_metadata, write_id) = Default::default();
        let (reads, added, change_files, restored, removed) = Default::default();
        Ok(Self {
            log: log.clone(),
            base,
            metadata,
            protocol,
            operation,
            parameters,
            metrics,
            user,
            user_metadata,
            write_id,
            reads,
            added,
            change_files,
            restored,
            removed,
            changes_data: true,
        })
    }

    pub fn log(&self) -> &DeltaLog {
        &self.log
    }

    pub fn base(&self) -> Option<&Arc<Snapshot>> {
        self.base.as_ref()
    }

    /// As it will be after the commit.
    pub fn metadata(&self) -> &Arc<Metadata> {
        &self.metadata
    }

    /// Also raises the protocol as far as the metadata needs.
    pub fn set_metadata(&mut self, mut metadata: Metadata) -> Result<()> {
        let old = Some(&self.protocol).filter(|protocol| protocol.min_reader_version > 0);
        let protocol = protocol::upgraded(old, &mut metadata);
        protocol::check_writable(&protocol, &metadata, &self.log.shown())?;
        (self.protocol, self.metadata) = (protocol, Arc::new(metadata));
        Ok(())
    }

    /// Whether a commit with its `write_id` is there already.
    pub fn is_repeated(&self) -> bool {
        let known = |app_id: &str| self.base.as_ref()?.transaction_version(app_id);
        self.write_id.as_ref().is_some_and(|(app_id, version)| known(app_id) >= Some(*version))
    }

    /// Fails if rows must not be removed.
    pub fn check_removable(&self) -> Result<()> {
        if !self.base.as_ref().is_some_and(|base| properties::is_on(&base.metadata, properties::APPEND_ONLY))
        {
            return Ok(());
        }
        let message = format!("{} takes only appends; set delta.appendOnly to false first", self.log.shown());
        Err(DeltaError::new("DELTA_CANNOT_MODIFY_APPEND_ONLY", "42809", message))
    }

    /// Commits as the next version, and returns that. After a conflict its files are deleted.
    pub async fn commit(&self) -> Result<u64> {
        if let Some(base) = self.base.as_ref().filter(|base| self.is_skipped(base)) {
            return Ok(base.version);
        }
        let outcome = async {
            if self.changes_data && !self.removed.is_empty() {
                self.check_removable()?;
            }
            self.check_files().await
        };
        if let Err(error) = outcome.await {
            self.abort().await;
            return Err(error);
        }
        let version = match self.race().await {
            Err(error) if error.sqlstate == DeltaError::CONFLICT => {
                self.abort().await;
                return Err(error);
            }
            outcome => outcome?,
        };
        if version > 0
            && version.is_multiple_of(properties::checkpoint_interval(&self.metadata))
            && let Err(error) = self.log.write_checkpoint().await
        {
            tracing::warn!("{} has got no checkpoint: {error}", self.log.shown());
        }
        Ok(version)
    }

    /// As with Spark, a write or a change of rows that has changed nothing makes no version.
    fn is_skipped(&self, base: &Snapshot) -> bool {
        ["WRITE", "DELETE", "UPDATE", "MERGE"].contains(&self.operation)
            && (self.added.is_empty() && self.removed.is_empty() && self.change_files.is_empty())
            && (self.write_id.is_none() && base.metadata == self.metadata && base.protocol == self.protocol)
    }

    /// Deletes the files that were written for it. `VACUUM` finds those that stay.
    pub async fn abort(&self) {
        let written = self.added.iter().chain(&self.change_files);
        let paths = written.filter_map(|file| Some(self.log.resolve(&file.path).ok()?.into()));
        if let Err(error) = self.log.storage().delete(paths.collect()).await {
            tracing::warn!("a write has left files in {}: {error}", self.log.shown());
        }
    }

    /// A worker may have written to a disk of its own, and `VACUUM` may have deleted the files of an old version.
    async fn check_files(&self) -> Result<()> {
        let written = self.added.iter().chain(&self.change_files).filter(|_| self.log.is_local());
        let written = written.map(|file| {
            (file, "is not there for the driver; driver and workers need a shared mount or an object store")
        });
        let restored =
            self.restored.iter().map(|file| (file.as_ref(), "has been deleted, probably by VACUUM"));
        let storage = self.log.storage();
        let check = async |file: &AddFile, why: &str| {
            let mut paths = vec![self.log.resolve(&file.path)?];
            paths.extend(self.log.deletion_vector_path(file.deletion_vector.as_ref())?);
            for path in paths {
                if storage.size(path.as_ref()).await?.is_none() {
                    return Err(DeltaError::new("DELTA_FILE_NOT_FOUND", "42K03", format!("/{path} {why}")));
                }
            }
            Ok(())
        };
        let checks: Vec<_> = written.chain(restored).map(|(file, why)| check(file, why).boxed()).collect();
        stream::iter(checks).buffer_unordered(REQUESTS_AT_ONCE).boxed().try_collect().await
    }

    async fn race(&self) -> Result<u64> {
        let (id, storage) = (uuid::Uuid::new_v4().to_string(), self.log.storage());
        let loser = Loser {
            table: self.log.shown(),
            base: self.base.as_deref(),
            reads: &self.reads,
            removed: self.removed.iter().map(|file| file.key()).collect(),
            app_id: self.write_id.as_ref().map(|(app_id, _)| app_id.as_str()),
        };
        self.prepare_directory().await?;
        let (mut version, mut unclear) = (self.base.as_ref().map_or(0, |base| base.version + 1), 0);
        loop {
            let lines = self.lines(&id, self.own_timestamp(version).await?)?;
            let answer = storage.create(self.log.commit_path(version).as_ref(), lines.into()).await;
            match answer {
                Ok(Created::Yes) => return Ok(version),
                Ok(Created::Unsupported) => {
                    let message =
                        format!("the store of {} has no conditional put, which a commit needs", loser.table);
                    return Err(DeltaError::new("DELTA_STORAGE_ERROR", "0A000", message));
                }
                Ok(Created::Exists) | Err(_) => {}
            }
            // The store may have taken this very commit and lost its answer, or have refused it though nothing is there.
            let tried = version;
            while let Some(winner) =
                self.log.find_commit(version).await.map_err(|error| self.unknown(version, &error))?
            {
                if commit_info(&winner).and_then(|info| info.get("txnId")?.as_str()) == Some(&id) {
                    return Ok(version);
                }
                loser.conflict(version, &winner).map_or(Ok(()), Err)?;
                version += 1;
            }
            if version == tried {
                unclear += 1;
                match answer {
                    Err(error) if self.log.is_local() => return Err(error.into()),
                    Err(error) if unclear == UNCLEAR_MAX => return Err(self.unknown(version, &error)),
                    _ if unclear >= UNCLEAR_MAX => {
                        return Err(self.unknown(version, &"the store keeps refusing it"));
                    }
                    _ => tokio::time::sleep(Duration::from_millis(50 << unclear)).await,
                }
            }
        }
    }

    fn unknown(&self, version: u64, cause: &dyn std::fmt::Display) -> DeltaError {
        let table = self.log.shown();
        DeltaError::storage(format!(
            "it is not known whether version {version} of {table} was committed: {cause}\nhint: look at DESCRIBE HISTORY before you write again"
        ))
    }

    /// Makes the directory of a new log. That of a table which was dropped meanwhile is not made again.
    async fn prepare_directory(&self) -> Result<()> {
        if let Some(base) = &self.base {
            let now = self.log.latest().await?;
            if now.is_none_or(|now| now.metadata.id != base.metadata.id || now.version < base.version) {
                let message =
                    format!("{} was dropped or made anew meanwhile. Nothing was changed", self.log.shown());
                return Err(DeltaError::new("DELTA_METADATA_CHANGED", DeltaError::CONFLICT, message));
            }
        } else if self.log.is_local() {
            let directory = format!("/{}", self.log.directory());
            tokio::fs::create_dir_all(&directory).await.map_err(|error| {
                DeltaError::storage(format!(
                    "{directory}: {error}\nhint: the driver writes the log, so its user has to be able to"
                ))
            })?;
            let above = self.log.root.as_ref().rsplit_once('/').map_or("", |(above, _)| above);
            // A directory may be writable without being readable.
            let _ = self.log.storage().sync(vec![self.log.root.to_string(), above.to_owned()]).await;
        }
        Ok(())
    }

    /// Of a table with in-commit timestamps: later than that of the commit before.
    async fn own_timestamp(&self, version: u64) -> Result<Option<i64>> {
        if version == 0 || !properties::is_on(&self.metadata, properties::IN_COMMIT_TIMESTAMPS) {
            return Ok(None);
        }
        let before = in_commit_timestamp(&self.log.commit(version - 1).await?).unwrap_or(0);
        Ok(Some(now_ms().max(before.saturating_add(1))))
    }

    fn lines(&self, id: &str, own_timestamp: Option<i64>) -> Result<Vec<u8>> {
        let (now, none) = (own_timestamp.unwrap_or_else(now_ms), Action::default);
        let metrics: BTreeMap<_, _> =
            self.metrics.iter().map(|(name, value)| (name, value.to_string())).collect();
        let mut info = json!({
            "inCommitTimestamp": own_timestamp,
            "timestamp": now,
            "userName": self.user,
            "operation": self.operation,
            "operationParameters": self.parameters,
            "readVersion": self.base.as_ref().map(|base| base.version),
            "isolationLevel": if self.changes_data { "Serializable" } else { "SnapshotIsolation" },
            "isBlindAppend": self.reads.is_empty() && self.removed.is_empty(),
            "operationMetrics": metrics,
            "userMetadata": self.user_metadata,
            "engineInfo": concat!("Firesteel/", env!("CARGO_PKG_VERSION")),
            "txnId": id,
        });
        let mut info = info.as_object_mut().map(std::mem::take).unwrap_or_default();
        info.retain(|_, value| !value.is_null());
        let mut actions = vec![Action { commit_info: Some(info), ..none() }];
        if self.base.as_ref().is_none_or(|base| base.protocol != self.protocol) {
            actions.push(Action { protocol: Some(self.protocol.clone()), ..none() });
        }
        if self.base.as_ref().is_none_or(|base| base.metadata != self.metadata) {
            actions.push(Action { meta_data: Some(Arc::clone(&self.metadata)), ..none() });
        }
        if let Some((app_id, version)) = self.write_id.clone() {
            actions.push(Action {
                txn: Some(SetTransaction { app_id, version, last_updated: Some(now) }),
                ..none()
            });
        }
        for file in &self.removed {
            actions.push(Action { remove: Some(Arc::new(file.removal(now, self.changes_data))), ..none() });
        }
        for file in self.added.iter().chain(self.restored.iter().map(Arc::as_ref)) {
            let file = AddFile { data_change: self.changes_data, ..file.clone() };
            actions.push(Action { add: Some(Arc::new(file)), ..none() });
        }
        for AddFile { path, partition_values, size, .. } in self.change_files.iter().cloned() {
            actions.push(Action {
                cdc: Some(ChangeFile { path, partition_values, size, data_change: false }),
                ..none()
            });
        }
        let mut lines = Vec::new();
        for action in &actions {
            serde_json::to_writer(&mut lines, action).map_err(DeltaError::storage)?;
            lines.push(b'\n');
        }
        Ok(lines)
    }
}
