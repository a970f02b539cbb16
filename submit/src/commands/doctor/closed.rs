//! Whether keys and grants hold against a job's own code.

use super::Outcome;
use firesteel_common::MasterUrl;
use firesteel_common::settings::PROBED_PATHS;
use firesteel_common::warehouse::on_disk;
use firesteel_proto::v1::{ListMembersResponse, Sandbox, WorkerInfo};
use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Output, Stdio};
use tokio::process::Command;

/// For a cluster that is full.
const TIMEOUT: &str = "--timeout=20s";
const CLOSE_THEM: &str =
    "start the workers without --insecure-jobs and --sandbox none, and keep keys out of their --data-dir";

fn workers_without(workers: &[&WorkerInfo], has: impl Fn(&Sandbox) -> bool) -> Option<String> {
    let without = workers.iter().filter(|worker| !worker.sandbox.as_ref().is_some_and(&has));
    Some(Vec::from_iter(without.map(|worker| worker.id.as_str())).join(", "))
        .filter(|names| !names.is_empty())
}

/// Runs a job that tries to open the daemons' keys, this user's token and a guarded warehouse.
pub async fn probe(
    url: &MasterUrl,
    own: &Path,
    members: &ListMembersResponse,
    workers: &[&WorkerInfo],
) -> Outcome {
    let token = std::path::absolute(own.join("token")).unwrap_or_default();
    let of_workers = workers.iter().flat_map(|worker| &worker.sandbox);
    let mut paths = BTreeSet::from_iter(
        of_workers.flat_map(|sandbox| [sandbox.key_file.as_str(), &sandbox.warehouse_keys_file]),
    );
    paths.insert(&members.key_file);
    paths.extend(token.to_str());
    paths.extend(on_disk(&members.warehouse).filter(|_| members.protects_data));
    paths.remove("");
    let paths = Vec::from_iter(paths);

    let opened = match run_job(url, own, &paths).await {
        Ok(job) if job.status.success() => Ok(String::from_utf8_lossy(&job.stdout).into_owned()),
        Ok(job) => Err(String::from_utf8_lossy(&job.stderr).lines().next().unwrap_or_default().to_owned()),
        Err(error) => Err(error.to_string()),
    };
    // The job has run on one of them.
    match (opened, workers_without(workers, |sandbox| sandbox.is_closed)) {
        (Ok(opened), _) if !opened.is_empty() => Outcome::Bad(
            format!("a job has opened {}", Vec::from_iter(opened.lines()).join(", ")),
            CLOSE_THEM,
        ),
        (_, Some(open)) => {
            Outcome::Bad(format!("on {open} a job may do what the worker's account may"), CLOSE_THEM)
        }
        (Ok(_), None) => Outcome::Good(format!("a job has tried, and could not open {}", paths.join(", "))),
        (Err(why), None) => Outcome::Warning(
            format!("no job has tried to open keys and tables: {}", why.trim_start_matches("error: ")),
            "that takes a token that may operate, and room for a driver and an executor",
        ),
    }
}

async fn run_job(url: &MasterUrl, own: &Path, paths: &[&str]) -> io::Result<Output> {
    let mut submit = Command::new(std::env::current_exe()?);
    submit.arg0("submit").args(["--master", &url.to_string(), "--security-dir"]).arg(own);
    submit.args(["--deploy-mode=cluster", "--name=doctor", "--quiet", TIMEOUT]);
    submit.args([
        "--num-executors=1",
        "--executor-cores=1",
        "--executor-memory=256m",
        "--driver-memory=256m",
    ]);
    submit.arg(format!("--conf={}={}", PROBED_PATHS.about.name, paths.join("\n"))).args(["-e", "SELECT 1"]);
    submit.stdin(Stdio::null()).kill_on_drop(true).output().await
}

/// Whether the warehouse's files can be read around the grants by something that is no job.
pub fn warehouse(location: &str, workers: &[&WorkerInfo]) -> Outcome {
    let Some(path) = on_disk(location) else {
        return match workers_without(workers, |sandbox| !sandbox.warehouse_keys_file.is_empty()) {
            Some(open) => Outcome::Bad(
                format!(
                    "on {open} the warehouse's store is opened with the user's keys or the machine's login, which scripts have too"
                ),
                "give each worker --warehouse-keys, and let the store's policy allow no other keys there",
            ),
            None => Outcome::Good(
                "only the engine has the workers' keys; the store's policy for other keys is not checked"
                    .to_owned(),
            ),
        };
    };
    match std::fs::metadata(path) {
        Ok(found) if found.permissions().mode() & 0o001 != 0 => Outcome::Bad(
            format!("every account of this machine can enter {path}"),
            "give it to the workers' account, which then closes it",
        ),
        Ok(_) => Outcome::Good("other accounts cannot enter the warehouse".to_owned()),
        Err(_) => Outcome::Good(
            "the warehouse is not in sight here, so who else can enter it is not checked".to_owned(),
        ),
    }
}
