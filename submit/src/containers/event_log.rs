//! `spark.eventLog.dir`: where an application's history goes, because its master ends with it; and `submit history`, which shows it.

use super::own_master::{self, OwnMaster};
use crate::exit::{Exit, Failure, note, warn};
use crate::run::{Interrupts, Scratch};
use crate::store_files::{Entry, StoreFiles};
use firesteel_managers::SparkConf;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Spark's history server passes a directory over, and would complain of files that are not its own. The user's name follows, because
/// others may not write to what one user has made.
const SUBDIRECTORY: &str = "firesteel-";
const FINISHED: &str = ".firesteel";
const IN_PROGRESS: &str = ".firesteel.inprogress";

/// The master writes the first file of a running application after ten seconds.
const FIRST_UPLOAD: Duration = Duration::from_secs(12);
const UPLOAD_INTERVAL: Duration = Duration::from_secs(60);
/// The master first fetches the ends of the executors' logs.
const RECORD_PATIENCE: Duration = Duration::from_secs(15);
const RECORD_LOOK: Duration = Duration::from_millis(20);
const RESCAN_INTERVAL: Duration = Duration::from_secs(10);
/// As many as a master remembers.
const SHOWN_MAX: usize = 1000;

pub struct EventLog {
    store: StoreFiles,
    directory: String,
    /// Where the master writes.
    pub local: PathBuf,
    /// It goes on when the future that has begun it is dropped.
    upload: Option<tokio::task::JoinHandle<Result<(), Failure>>>,
    has_uploaded: bool,
}

impl EventLog {
    pub fn of(conf: &SparkConf, store: &StoreFiles, scratch: &Path) -> Result<Option<Self>, Failure> {
        if conf.flag("spark.eventLog.enabled")? != Some(true) {
            return Ok(None);
        }

        let directory = store.qualified(conf.get("spark.eventLog.dir").unwrap_or("file:/tmp/spark-events"));
        let user = store.user().unwrap_or_default();
        let local = scratch.join("events");
        std::fs::create_dir(&local).map_err(|error| local_failure(&local, &error))?;
        Ok(Some(Self {
            // As in Spark, the group of the directory may read them.
            store: store.with_umask("007"),
            directory: format!(
                "{directory}/{SUBDIRECTORY}{}",
                user.replace(|c: char| !c.is_ascii_alphanumeric(), "_")
            ),
            local,
            upload: None,
            has_uploaded: false,
        }))
    }

    /// Never returns.
    pub async fn upload_while_running(&mut self) {
        tokio::time::sleep(FIRST_UPLOAD).await;
        loop {
            let names =
                std::fs::read_dir(&self.local).into_iter().flatten().flatten().map(|entry| entry.file_name());
            for name in Vec::from_iter(names.filter_map(|name| name.into_string().ok())) {
                if name.ends_with(IN_PROGRESS) {
                    self.has_uploaded = true;
                    self.upload(&name).await;
                }
            }
            tokio::time::sleep(UPLOAD_INTERVAL).await;
        }
    }

    /// A log that cannot be written fails no job.
    pub async fn upload_last(&mut self, application_id: &str) {
        self.await_upload().await;

        let name = format!("{application_id}{FINISHED}");
        let deadline = Instant::now() + RECORD_PATIENCE;
        // YARN deletes the directory of a container that it has killed.
        while !self.local.join(&name).exists() && self.local.exists() && Instant::now() < deadline {
            tokio::time::sleep(RECORD_LOOK).await;
        }
        if self.upload(&name).await && self.has_uploaded {
            // The finished log counts in any case.
            let _ = self.store.delete(&format!("{}/{application_id}{IN_PROGRESS}", self.directory));
        }
    }

    async fn upload(&mut self, name: &str) -> bool {
        let pair = (self.local.join(name).display().to_string(), format!("{}/{name}", self.directory));
        let store = self.store.clone();
        self.upload = Some(tokio::task::spawn_blocking(move || store.copy(&[pair])));
        self.await_upload().await
    }

    async fn await_upload(&mut self) -> bool {
        let Some(upload) = &mut self.upload else { return true };
        let result = upload.await;
        self.upload = None;
        if let Ok(Err(failure)) = &result {
            warn(&format!("the event log is not written: {}", failure.message), &failure.hint);
        }
        matches!(result, Ok(Ok(())))
    }
}

fn local_failure(path: &Path, error: &std::io::Error) -> Failure {
    Failure::new(Exit::ApplicationFailed, format!("cannot use {}: {error}", path.display()))
}

/// The logs of all users whose directories this one may read, by their paths below `directory`.
fn list(store: &StoreFiles, directory: &str) -> Result<Vec<Entry>, Failure> {
    let of_users = store.list(directory)?.into_iter().filter(|entry| entry.name.starts_with(SUBDIRECTORY));
    let mut logs = Vec::new();
    let mut refusal = None;
    for user in of_users {
        match store.list(&format!("{directory}/{}", user.name)) {
            Ok(files) => logs.extend(
                files.into_iter().map(|file| Entry { name: format!("{}/{}", user.name, file.name), ..file }),
            ),
            Err(failure) => refusal = Some(failure),
        }
    }
    refusal.filter(|_| logs.is_empty()).map_or(Ok(logs), Err)
}

/// The newest logs by name, with their times. A finished one takes the place of its application's earlier one.
fn newest(mut entries: Vec<Entry>) -> BTreeMap<String, i64> {
    entries.sort_by_key(|entry| (entry.name.ends_with(FINISHED), entry.modified_ms));
    let mut by_application = BTreeMap::new();
    for entry in entries {
        if let Some(id) = entry.name.strip_suffix(FINISHED).or(entry.name.strip_suffix(IN_PROGRESS)) {
            by_application.insert(id.to_owned(), entry);
        }
    }

    let mut logs = Vec::from_iter(by_application.into_values());
    logs.sort_by_key(|entry| std::cmp::Reverse(entry.modified_ms));
    logs.into_iter().take(SHOWN_MAX).map(|entry| (entry.name, entry.modified_ms)).collect()
}

/// Serves the pages of the applications in a directory of event logs, on loopback, until it is interrupted.
pub async fn show(store: StoreFiles, directory: &str, mut port: u16) -> Result<Exit, Failure> {
    let directory = store.qualified(directory);
    let scratch = Scratch::create().map_err(|error| local_failure(&std::env::temp_dir(), &error))?;
    let mut interrupts = Interrupts::new()?;

    let mut shown = newest(list(&store, &directory)?);
    if shown.is_empty() {
        let hint = "applications on Kubernetes and YARN write one with spark.eventLog.enabled=true; Spark's own logs are not read";
        return Err(Failure::usage(format!(
            "there is no event log in {}",
            firesteel_common::redacted(&directory)
        ))
        .hint(hint));
    }
    download(&store, &directory, scratch.path(), &shown, &BTreeMap::new())?;

    let mut master = serve(scratch.path(), &shown, port).await?;
    port = master.addresses.ui_url.rsplit(':').next().and_then(|port| port.parse().ok()).unwrap_or(port);
    crate::output::print(&format!("{}/apps\n", master.addresses.ui_url))?;
    note(&format!("showing {}; Ctrl-C ends it", crate::display::plural(shown.len() as u64, "application")));
    loop {
        tokio::select! {
            () = interrupts.recv() => break,
            cause = master.ended() => return Err(Failure::new(Exit::ApplicationFailed, cause)),
            () = tokio::time::sleep(RESCAN_INTERVAL) => {}
        }

        // A log may be replaced between the listing and its download. The next look sees that.
        let Ok(now) = list(&store, &directory).map(newest) else { continue };
        if now != shown && download(&store, &directory, scratch.path(), &now, &shown).is_ok() {
            master.kill().await;
            shown = now;
            master = serve(scratch.path(), &shown, port).await?;
        }
    }
    master.kill().await;
    Ok(Exit::Success)
}

fn download(
    store: &StoreFiles,
    directory: &str,
    scratch: &Path,
    wanted: &BTreeMap<String, i64>,
    present: &BTreeMap<String, i64>,
) -> Result<(), Failure> {
    let new = wanted.iter().filter(|(name, time)| present.get(*name) != Some(time));
    store.copy(&Vec::from_iter(
        new.map(|(name, _)| (format!("{directory}/{name}"), scratch.join(name).display().to_string())),
    ))
}

/// A master takes event logs only into a new state.
async fn serve(scratch: &Path, logs: &BTreeMap<String, i64>, port: u16) -> Result<OwnMaster, Failure> {
    let data_dir = scratch.join("master");
    if data_dir.exists() {
        std::fs::remove_dir_all(&data_dir).map_err(|error| local_failure(&data_dir, &error))?;
    }

    let mut import = std::process::Command::new(own_master::sibling(own_master::PROGRAM)?);
    import
        .args(["import-event-logs", "--data-dir"])
        .arg(&data_dir)
        .args(logs.keys().map(|name| scratch.join(name)));
    if !import.status().map_err(|error| local_failure(&data_dir, &error))?.success() {
        return Err(Failure::quiet(Exit::ApplicationFailed));
    }

    let flags = [
        format!("--webui-port={port}"),
        "--history-max-days=36500".to_owned(),
        "--history-max-mib=1048576".to_owned(),
        format!("--trust-accounts={}", std::env::var("FIRESTEEL_TRUST_ACCOUNTS").unwrap_or_default()),
    ];
    let started = OwnMaster::start(&data_dir, flags.map(Into::into).into()).await;
    started.map_err(|failure| failure.hint("--port names another port, and 0 any free one"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finished_log_takes_the_place_of_the_one_in_progress() {
        let names = [
            ("a.firesteel", 1),
            ("a.firesteel.inprogress", 2),
            ("b.firesteel.inprogress", 3),
            ("notes.txt", 4),
        ];
        let entries = names.map(|(name, modified_ms)| Entry { name: name.to_owned(), bytes: 1, modified_ms });
        assert_eq!(
            Vec::from_iter(newest(entries.into()).into_keys()),
            ["a.firesteel", "b.firesteel.inprogress"]
        );
    }
}
