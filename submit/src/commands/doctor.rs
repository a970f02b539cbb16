//! `submit doctor`: what commonly goes wrong, looked at from here.

mod closed;

use super::{masters, workers};
use crate::display::{self, duration, now_ms, one_line, plural};
use crate::exit::{Exit, Failure};
use crate::master::{Cluster, client};
use crate::output::print;
use crate::run::{Use, add_aws, engine_call, kerberos};
use crate::security::Security;
use firesteel_common::MasterUrl;
use firesteel_common::store_check::{Finding, Verdict};
use firesteel_proto::channel::authority;
use firesteel_proto::v1::{DiskSpace, ListMembersResponse, ListStandingRequest};
use firesteel_security::{ClientTls, EXPIRED, RENEW_DAYS, RENEW_WITHIN, refusal};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;
use tokio::net::TcpStream;

/// A port that does not answer by then is taken for closed.
const CONNECT_PATIENCE: Duration = Duration::from_secs(3);
/// Leases and times in the pages suffer from more.
const SKEW_MS_MAX: u64 = 2_000;
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// One finding.
struct Check {
    what: String,
    outcome: Outcome,
}

enum Outcome {
    Good(String),
    /// It will be wrong some day. And a way out.
    Soon(String, &'static str),
    /// It works, and is a risk. And a way out.
    Warning(String, &'static str),
    /// And a way out.
    Bad(String, &'static str),
}

/// Fails when anything is wrong.
pub async fn run(cluster: &Cluster, url: &MasterUrl, security: &Security) -> Result<Exit, Failure> {
    let mut checks = vec![engine(), scratch()];
    let mut any_master = false;
    for address in url.authorities() {
        let tls = security.credentials.tls.as_ref();
        let check = port(&format!("master {address}"), &address, tls, MASTER_HINT).await;
        any_master |= !matches!(check.outcome, Outcome::Bad(..));
        checks.push(check);
    }
    if any_master {
        masters_and_workers(cluster, url, security, &mut checks).await;
        checks.extend(old_dialect_schedules(cluster).await);
    }
    report(checks)
}

pub fn run_without_cluster() -> Result<Exit, Failure> {
    let outcome = Outcome::Good("none is named or started, so jobs run in local mode".to_owned());
    report(vec![engine(), scratch(), Check { what: "cluster".to_owned(), outcome }])
}

/// `submit doctor URL`, which needs no cluster.
pub fn check_store(url: &str, mut conf: BTreeMap<String, String>) -> Result<Exit, Failure> {
    if firesteel_common::gives_access(url) {
        return Err(
            Failure::usage("the address has a password or a signature").hint("give the login as settings")
        );
    }
    kerberos::log_in(&mut conf, kerberos::Tokens::None)?;
    add_aws(&mut conf, Use::Possible, false);

    let failed = |why: &str| {
        Failure::new(Exit::ApplicationFailed, format!("the store cannot be looked at: {}", one_line(why)))
    };
    let answer = engine_call::ask::<Vec<Finding>>(&["check-store", "--", url], &conf)
        .map_err(|error| failed(&error.to_string()))?;
    let findings = answer.value.ok_or_else(|| failed(answer.complaints.trim_start_matches("error: ")))?;

    let check = |Finding { what, verdict, how, hint }| {
        let hint = one_line(&hint).leak();
        let outcome = match verdict {
            Verdict::Good => Outcome::Good(how),
            Verdict::Warning => Outcome::Warning(how, hint),
            Verdict::Bad => Outcome::Bad(how, hint),
        };
        Check { what, outcome }
    };
    report(findings.into_iter().map(check).collect())
}

fn report(checks: Vec<Check>) -> Result<Exit, Failure> {
    let mut bad = 0;
    for Check { what, outcome } in checks {
        match outcome {
            Outcome::Good(how) => print(&format!("ok    {what}: {}\n", one_line(&how)))?,
            Outcome::Soon(how, hint) => {
                print(&format!("soon  {what}: {}\n      hint: {}\n", one_line(&how), display::hint(hint)))?;
            }
            Outcome::Warning(how, hint) => {
                print(&format!("warn  {what}: {}\n      hint: {}\n", one_line(&how), display::hint(hint)))?;
            }
            Outcome::Bad(how, hint) => {
                bad += 1;
                print(&format!("BAD   {what}: {}\n      hint: {}\n", one_line(&how), display::hint(hint)))?;
            }
        }
    }
    match bad {
        0 => Ok(Exit::Success),
        n => Err(Failure::new(
            Exit::ApplicationFailed,
            format!("{} wrong", plural(n, "thing") + if n == 1 { " is" } else { " are" }),
        )),
    }
}

const MASTER_HINT: &str =
    "is the master running there, on that port, and listening on an address that this machine reaches?";
const WORKER_HINT: &str =
    "client-mode drivers read map outputs there and dial executors on its machine: open the ports";

/// `tls`: whom to expect there, in a cluster with security.
async fn port(what: &str, address: &str, tls: Option<&ClientTls>, hint: &'static str) -> Check {
    let look = async {
        let tcp = TcpStream::connect(address).await?;
        Ok::<_, std::io::Error>(match tls {
            Some(tls) => certificate(tls, tcp).await,
            None => Outcome::Good("the port answers".to_owned()),
        })
    };
    let outcome = match tokio::time::timeout(CONNECT_PATIENCE, look).await {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(error)) => Outcome::Bad(error.to_string(), hint),
        Err(_) => Outcome::Bad(format!("no answer within {}", duration(CONNECT_PATIENCE)), hint),
    };
    Check { what: one_line(what), outcome }
}

/// Whether what listens there will go on to be trusted.
async fn certificate(tls: &ClientTls, tcp: TcpStream) -> Outcome {
    let then = tls.later(RENEW_WITHIN);
    match then.connect(tcp).await.map_err(|error| refusal(&error)) {
        Err(Some(EXPIRED)) => Outcome::Soon(
            format!("the port answers; its certificate ends within {RENEW_DAYS} days"),
            "firesteel-master init-security DIR --renew makes new ones: copy them as the first, and start what uses them again",
        ),
        Err(Some(refusal)) => Outcome::Bad(refusal.reason.to_owned(), refusal.hint),
        // Whatever else is wrong the requests that follow find out.
        Ok(_) | Err(None) => Outcome::Good("the port answers".to_owned()),
    }
}

fn owners(members: &ListMembersResponse) -> Outcome {
    let risk = if !members.enforces_owners {
        "every user can read the results and logs of others, and who may operate can kill their applications"
    } else if !members.protects_data {
        "every user sees the errors, plans and settings of others, and who may operate can use their sources and drop their tables"
    } else if !members.is_encrypted {
        let hint = "copy DIR/master/storage-key to each master, and start them again one by one";
        return Outcome::Warning("passwords in the leader's log are not encrypted".to_owned(), hint);
    } else if members.warehouse.is_empty() {
        return Outcome::Good(
            "applications, their errors and sources are their owners'; tables only with --warehouse"
                .to_owned(),
        );
    } else {
        return Outcome::Good(
            "applications, their errors, sources and the warehouse's tables are their owners'".to_owned(),
        );
    };
    Outcome::Warning(
        risk.to_owned(),
        "firesteel-master owners DIR all, and copy what it names to each master",
    )
}

/// One finding for each standing application whose runs all fail. `masters_and_workers` reports masters that do not answer.
async fn old_dialect_schedules(cluster: &Cluster) -> Vec<Check> {
    let list = async |leader| client(&leader).list_standing(ListStandingRequest {}).await;
    let standing = cluster.request(list).await.map(|answer| answer.into_inner().standing).unwrap_or_default();

    let check = |name: &str| Check {
        what: one_line(&format!("standing application {name}")),
        outcome: Outcome::Bad(
            "its script is in the dialect `firesteel`, which is gone".to_owned(),
            "adapt it by the upgrade note \"One SQL\" in CHANGELOG.md, and submit it again with the same --name",
        ),
    };
    standing.iter().filter(|one| one.has_old_dialect).map(|one| check(&one.name)).collect()
}

fn disk_space(disk: &DiskSpace) -> Outcome {
    const HINT: &str = "free space there, or give that directory a larger disk";
    if disk.is_full() {
        Outcome::Bad(format!("it is full: {disk}"), HINT)
    } else if disk.is_low() {
        Outcome::Soon(disk.to_string(), HINT)
    } else {
        Outcome::Good(disk.to_string())
    }
}

async fn masters_and_workers(
    cluster: &Cluster,
    url: &MasterUrl,
    security: &Security,
    checks: &mut Vec<Check>,
) {
    let mut check = |what: &str, outcome| checks.push(Check { what: one_line(what), outcome });
    let (members, listed) = match tokio::join!(masters::members(cluster), workers::workers(cluster)) {
        (Ok(members), Ok(listed)) => (members, listed),
        (Err(failure), _) | (_, Err(failure)) => {
            let hint = "more than half of the voting masters have to be up: submit masters, when they are";
            return check("leader", Outcome::Bad(failure.message, hint));
        }
    };
    let silent = members.members.iter().filter(|member| !member.alive).count() as u64;
    check(
        "masters",
        match silent {
            0 => Outcome::Good(format!("{} alive", plural(members.members.len() as u64, "master"))),
            n => Outcome::Bad(
                format!("{n} of {} silent", members.members.len()),
                "start it again, or take it out: submit masters remove ID",
            ),
        },
    );
    for member in &members.members {
        if let Some(disk) = &member.disk {
            check(&format!("master {}, disk", member.client_address), disk_space(disk));
        }
    }
    if security.authorities.is_some() {
        check("owners", owners(&members));
    }
    let skew_ms = listed.now_ms.abs_diff(now_ms());
    let skew = format!("{} beside the master's", duration(Duration::from_millis(skew_ms)));
    check(
        "clock",
        if skew_ms <= SKEW_MS_MAX {
            Outcome::Good(skew)
        } else {
            Outcome::Bad(skew, "let NTP set the clocks of all machines")
        },
    );
    let versions = members.members.iter().map(|member| &member.version);
    let versions =
        versions.chain(listed.workers.iter().filter(|w| is_alive(w)).map(|worker| &worker.version));
    let others: std::collections::BTreeSet<&String> =
        versions.filter(|version| *version != VERSION).collect();
    check(
        "versions",
        match others.is_empty() {
            true => Outcome::Good(format!("all are {VERSION}")),
            false => {
                let others: Vec<&str> = others.into_iter().map(String::as_str).collect();
                Outcome::Bad(
                    format!("this is {VERSION}, and there are {}", others.join(", ")),
                    "bring all to one version",
                )
            }
        },
    );
    let alive: Vec<_> = listed.workers.iter().filter(|worker| is_alive(worker)).collect();
    check(
        "workers",
        match alive.len() as u64 {
            0 => Outcome::Bad("none is alive".to_owned(), "start-worker.sh URL starts one"),
            n => Outcome::Good(format!("{} alive", plural(n, "worker"))),
        },
    );
    if let Some(dir) = security.dir.as_deref().filter(|_| !alive.is_empty()) {
        check("jobs", closed::probe(url, dir, &members, &alive).await);
        if members.protects_data && !members.warehouse.is_empty() {
            check("grants", closed::warehouse(&members.warehouse, &alive));
        }
    }
    let to_workers = security.to_workers();
    for worker in alive {
        let what = format!("worker {}", worker.id);
        match worker.sandbox.as_ref().map_or("", |sandbox| sandbox.label.as_str()) {
            "none" | "" => check(
                &format!("{what}, sandbox"),
                Outcome::Bad(
                    "it isolates nothing".to_owned(),
                    "start it without --sandbox none; its log says what it lacks",
                ),
            ),
            label => check(&format!("{what}, sandbox"), Outcome::Good(label.to_owned())),
        }
        if let Some(disk) = &worker.disk {
            check(&format!("{what}, disk"), disk_space(disk));
        }
        for (text, hint) in workers::exclusions(worker) {
            check(&what, Outcome::Warning(text, hint));
        }
        let address = authority(&worker.host, u16::try_from(worker.port).unwrap_or_default());
        let Check { what, outcome } =
            port(&format!("{what}, {address}"), &address, to_workers.as_ref(), WORKER_HINT).await;
        check(&what, outcome);
    }
}

fn is_alive(worker: &firesteel_proto::v1::WorkerInfo) -> bool {
    worker.status() == firesteel_proto::v1::WorkerStatus::Alive
}

/// What a client-mode script needs here.
fn engine() -> Check {
    let path = match std::env::var_os("FIRESTEEL_ENGINE") {
        Some(path) => Ok(PathBuf::from(path)),
        None => std::env::current_exe().map(|submit| submit.with_file_name("firesteel-engine")),
    };
    let hint = "install firesteel-engine beside submit, set FIRESTEEL_ENGINE, or use --deploy-mode cluster";
    let outcome = match path {
        Ok(path) if rustix::fs::access(&path, rustix::fs::Access::EXEC_OK).is_ok() => {
            Outcome::Good(path.display().to_string())
        }
        Ok(path) => Outcome::Bad(format!("{} cannot be executed", path.display()), hint),
        Err(error) => Outcome::Bad(error.to_string(), hint),
    };
    Check { what: "engine".to_owned(), outcome }
}

fn scratch() -> Check {
    let outcome = match crate::run::scratch_directory() {
        Ok(()) => Outcome::Good("drivers can have a directory".to_owned()),
        Err(error) => Outcome::Bad(error.to_string(), "set TMPDIR to a directory that is yours to write to"),
    };
    Check { what: "temporary files".to_owned(), outcome }
}

#[cfg(test)]
mod tests {
    use super::*;
    use firesteel_security::{Authority, Identity, Listener, MASTERS_NAME, Roots, ServerTls, Validity};
    use tokio::io::AsyncWriteExt;
    use tokio_stream::StreamExt;

    #[tokio::test]
    async fn certificates_are_looked_at_before_they_end() {
        let authority = Authority::new("masters", Validity::days(3650)).unwrap();
        let roots = Roots::from_pem(authority.certificate().as_bytes()).unwrap();
        let client = ClientTls::new(&roots, None, MASTERS_NAME).unwrap();
        for (days, well) in [(RENEW_DAYS + 1, true), (RENEW_DAYS - 1, false)] {
            let issued = authority.issue(&[MASTERS_NAME], Validity::days(days)).unwrap();
            let own = Identity::from_pem(issued.certificate.as_bytes(), issued.key.as_bytes()).unwrap();
            let tcp = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = tcp.local_addr().unwrap().to_string();
            let mut listener = Listener::new(
                tcp,
                Some(ServerTls::asking(&own, &roots).unwrap()),
                firesteel_security::Accounts::All,
            );
            let server = tokio::spawn(async move {
                // As a gRPC server, it speaks first.
                let mut socket = listener.next().await.unwrap().unwrap();
                socket.write_all(b"hello").await.unwrap();
                socket.flush().await.unwrap();
                std::future::pending::<()>().await;
            });
            let outcome = port("master", &address, Some(&client), "").await.outcome;
            assert_eq!(matches!(outcome, Outcome::Good(_)), well, "{days} days");
            assert_eq!(matches!(outcome, Outcome::Soon(..)), !well, "{days} days");
            server.abort();
        }
    }
}
