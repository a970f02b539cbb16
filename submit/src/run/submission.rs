//! Handing an application in: once, however often it has to be said.

use super::local::LocalApplication;
use super::{Manager, Run};
use crate::application::Source;
use crate::display::{duration, one_line};
use crate::exit::{Exit, Failure, is_worth_repeating};
use crate::master::{self, Client};
use crate::output::Reporter;
use crate::refusal::is_not_uploaded;
use firesteel_common::{ApplicationKind, ApplicationSpec, DeployMode, Program, with_hint};
use firesteel_proto::channel::CHUNK_BYTES;
use firesteel_proto::masters::Leader;
use firesteel_proto::v1::{
    ArtifactChunk, ListStandingRequest, PutStandingRequest, SubmitApplicationRequest,
    SubmitApplicationResponse,
};
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};

/// How long an unconfirmed submission is repeated.
const PATIENCE: Duration = Duration::from_secs(60);

/// Submits the application, uploading its files first in cluster mode. When the master is lost before it has confirmed,
/// the same is said again to whoever leads then: with the same key and ticket, so that it counts once.
pub async fn submit(run: &Run, reporter: &Reporter) -> Result<SubmitApplicationResponse, Failure> {
    let Manager::Cluster(cluster) = &run.manager else { return Ok(LocalApplication::submit()) };
    // Nothing has been sent so far: not to find a master is an ordinary failure.
    let leader = cluster.leader().await?;
    let mut submission = Submission::new(run, leader.ticket);
    let mut last = match submission.attempt(&leader).await {
        // Said for the first time, and known: somebody else's driver runs it, or has run it.
        Ok(answer) if answer.existed && run.settings.spec.deploy_mode == DeployMode::Client => {
            return Err(already_submitted(&answer.application_id, &run.key));
        }
        Ok(answer) => return Ok(answer),
        Err(status) if is_worth_repeating(&status) => {
            cluster.failed(&leader, Some(&status));
            master::reason(&status)
        }
        Err(status) => return Err(submission.failure(&status)),
    };
    reporter.note(&format!("the master was lost before it confirmed ({}); trying again …", one_line(&last)));
    let repeating =
        cluster.insist(|error| last = error.reason(), async |leader| submission.attempt(&leader).await);
    match tokio::time::timeout(PATIENCE, repeating).await {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(status)) => Err(submission.failure(&status)),
        Err(_) => Err(unconfirmed(submission.sent, &last, &run.key)),
    }
}

/// Makes a standing application of it, which is safe to repeat, and shows when that runs.
pub async fn stand(run: &Run) -> Result<Exit, Failure> {
    let time_zone = crate::pyspark::time_zone().unwrap_or_else(|| "UTC".to_owned());
    let put = async |leader| {
        let (mut client, mut submission) = (master::client(&leader), Submission::new(run, 0));
        submission.upload(&mut client).await?;
        let spec = Some((&submission.spec()).into());
        client
            .put_standing(PutStandingRequest {
                spec,
                cron: run.settings.every.clone().unwrap_or_default(),
                is_always: run.settings.always,
                time_zone: time_zone.clone(),
                timeout_ms: timeout_ms(run),
            })
            .await
    };
    let doing = format!("submit {}", run.application.resource);
    let cluster = run.cluster("--every")?;
    let list = async |leader| master::client(&leader).list_standing(ListStandingRequest {}).await;
    let before = cluster.request(list).await.map_err(|error| error.failure(&doing))?.into_inner().standing;

    let name = &run.settings.spec.name;
    let replaces = before.iter().any(|one| one.name == *name);
    if replaces && !run.settings.has_own_name {
        return Err(Failure::usage(format!("there is a standing application {name:?} already"))
            .hint(format!("give this one another --name; --name {name:?} replaces that one")));
    }

    let mut all = cluster.request(put).await.map_err(|error| error.failure(&doing))?.into_inner().standing;
    if replaces {
        crate::exit::note(&format!("replaced the standing application {name:?}"));
    }

    all.retain(|one| one.name == *name);
    crate::commands::standing::show(&all, crate::cli::ListFormat::Table)
}

fn timeout_ms(run: &Run) -> u64 {
    run.settings.timeout.map_or(0, |timeout| timeout.as_millis().try_into().unwrap_or(u64::MAX))
}

const GATEWAYS_LEVEL: u32 = 18;

/// A leader of an earlier release would run these as another user, or on another engine.
pub fn check_understood(spec: &ApplicationSpec, has_proxy_user: bool, leader: &Leader) -> Result<(), Status> {
    let of_gateways = [
        (has_proxy_user, "proxy users"),
        (spec.runs_on_spark(), "firesteel.engine"),
        (spec.program().is_some_and(Program::has_fetched_files), "files at URLs"),
    ];
    let unknown =
        of_gateways.into_iter().find(|(is_used, _)| *is_used && leader.feature_level < GATEWAYS_LEVEL);
    match unknown.map(|(_, what)| what) {
        Some(what) => Err(Status::failed_precondition(with_hint(
            format!("the master at {} is of an older build, which does not know {what}", leader.address),
            "it is taken once all masters have the new build",
        ))),
        None => Ok(()),
    }
}

/// A client-mode application runs with the `submit` that handed it in first: a second driver would do everything twice.
fn already_submitted(id: &str, key: &str) -> Failure {
    Failure::new(Exit::ApplicationFailed, format!("{id} was submitted with --idempotency-key {key} before"))
        .hint(format!("submit status {id} shows what became of it; give another run another key"))
}

/// What to do after a submission that nobody has confirmed.
pub fn repetition_hint(key: &str) -> String {
    format!("`submit list` shows whether it arrived; repeating it with --idempotency-key {key} is safe")
}

/// `sent`: the request itself has been on the way, not only the files.
fn unconfirmed(sent: bool, last: &str, key: &str) -> Failure {
    let patience = duration(PATIENCE);
    if sent {
        let message = format!(
            "the submission may or may not have arrived: no master confirmed it in {patience} ({last})"
        );
        Failure::new(Exit::Unreachable, message)
            .hint(format!("`submit list` shows it; repeating it with --idempotency-key {key} is safe"))
    } else {
        Failure::new(
            Exit::Unreachable,
            format!("no master took the application's files in {patience} ({last})"),
        )
        .hint("nothing has been submitted; try again when the masters are up")
    }
}

struct Submission<'a> {
    run: &'a Run,
    ticket: u64,
    /// What has to be uploaded, and the hashes of what a master has taken of it. Nothing in client mode, where it stays here.
    sources: Vec<Source<'a>>,
    hashes: Vec<String>,
    uploading: bool,
    sent: bool,
}

impl<'a> Submission<'a> {
    fn new(run: &'a Run, ticket: u64) -> Self {
        let sources = match run.settings.spec.deploy_mode {
            DeployMode::Client if run.has_remote_driver() => run.application.sources_for_remote_driver(),
            DeployMode::Client => Vec::new(),
            DeployMode::Cluster => run.application.sources(),
        };
        Self { run, ticket, sources, hashes: Vec::new(), uploading: false, sent: false }
    }

    /// The specification with the hashes of everything that was uploaded.
    fn spec(&self) -> ApplicationSpec {
        let mut spec = self.run.settings.spec.clone();
        if self.run.has_remote_driver() {
            spec.deploy_mode = DeployMode::Cluster;
        }
        let mut hashes = self.hashes.iter().cloned();
        let program = self.run.settings.spec.program();
        let is_uploaded = |name: &str| program.and_then(|program| program.worker_path(name)).is_none();

        if program.is_none_or(|program| is_uploaded(&program.name)) {
            spec.artifact = hashes.next().unwrap_or_default();
        }
        if let ApplicationKind::Program(program) = &mut spec.kind {
            for (file, hash) in program.files.iter_mut().filter(|file| is_uploaded(&file.name)).zip(hashes) {
                file.sha256 = hash;
            }
        }
        spec
    }

    async fn upload(&mut self, client: &mut Client) -> Result<(), Status> {
        self.uploading = true;
        while let Some(source) = self.sources.get(self.hashes.len()) {
            let hash = upload(client, *source).await?;
            self.hashes.push(hash);
        }
        self.uploading = false;
        Ok(())
    }

    /// Says everything to one master that it needs to hear.
    async fn attempt(&mut self, leader: &Leader) -> Result<SubmitApplicationResponse, Status> {
        let settings = &self.run.settings;
        check_understood(&settings.spec, settings.has_proxy_user, leader)?;
        let mut client = master::client(leader);
        let mut uploaded = false;
        loop {
            uploaded |= self.hashes.len() < self.sources.len();
            self.upload(&mut client).await?;
            self.sent = true;
            let spec = self.spec();
            let request = SubmitApplicationRequest {
                spec: Some((&spec).into()),
                key: self.run.key.clone(),
                ticket: self.ticket,
                timeout_ms: timeout_ms(self.run),
                proxy_user: if settings.has_proxy_user { spec.user } else { String::new() },
            };
            match client.submit_application(request).await {
                Ok(answer) => return Ok(answer.into_inner()),
                // Another master took the files, and this one has not got them.
                Err(status) if is_not_uploaded(&status) && !uploaded => self.hashes.clear(),
                Err(status) => return Err(status),
            }
        }
    }

    fn failure(&self, status: &Status) -> Failure {
        let doing = if self.uploading { "upload" } else { "submit" };
        let mut failure = Failure::from_status(status, &format!("{doing} {}", self.run.application.resource));
        match status.code() {
            Code::AlreadyExists => {
                failure.hint("a key names one submission: choose another --idempotency-key for another one")
            }
            // The cluster does not remember so far back whether it has run this: nothing that the user wrote is wrong.
            Code::OutOfRange => {
                failure.exit = Exit::ApplicationFailed;
                failure
            }
            _ => failure,
        }
    }
}

/// In pieces: a program may be large. The answer is its hash.
async fn upload(client: &mut Client, source: Source<'_>) -> Result<String, Status> {
    let (chunks, receiver) = mpsc::channel(2);
    let sending = async {
        match source {
            Source::Text(text) => {
                for data in text.as_bytes().chunks(CHUNK_BYTES) {
                    if chunks.send(ArtifactChunk { data: data.to_vec() }).await.is_err() {
                        break;
                    }
                }
            }
            Source::File(path) => {
                // It was there a moment ago; the fault is here, not the master's.
                let cannot =
                    |error| Status::invalid_argument(format!("cannot read {}: {error}", path.display()));
                let mut file = tokio::fs::File::open(path).await.map_err(cannot)?;
                loop {
                    let mut data = Vec::with_capacity(CHUNK_BYTES);
                    (&mut file).take(CHUNK_BYTES as u64).read_to_end(&mut data).await.map_err(cannot)?;
                    if data.is_empty() || chunks.send(ArtifactChunk { data }).await.is_err() {
                        break;
                    }
                }
            }
        }
        drop(chunks);
        Ok(())
    };
    let asking = client.upload_artifact(ReceiverStream::new(receiver));
    // An answer, also a refusal, ends the sending.
    let answer = tokio::select! {
        answer = asking => answer?,
        Err(status) = sending => return Err(status),
    };
    Ok(answer.into_inner().sha256)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unconfirmed_submission_names_its_key() {
        let failure = unconfirmed(true, "connection refused", "k1");
        assert_eq!(failure.exit, Exit::Unreachable);
        assert!(failure.message.contains("may or may not have arrived"), "{}", failure.message);
        assert!(failure.hint.contains("--idempotency-key k1 is safe"), "{}", failure.hint);
        let failure = unconfirmed(false, "connection refused", "k1");
        assert!(failure.hint.contains("nothing has been submitted"), "{}", failure.hint);
    }
}
