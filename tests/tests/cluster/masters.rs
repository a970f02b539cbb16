//! A master that cannot be lost: real processes that are killed, stopped, cut off, filled up, and brought back.

use firesteel_proto::channel::Channel;
use firesteel_proto::masters::Masters;
use firesteel_proto::v1;
use firesteel_proto::v1::client_client::ClientClient;
use firesteel_tests::chaos::{self, Audit, Fault, Submitters};
use firesteel_tests::cluster::{Cluster, Run, Started, binary};
use firesteel_tests::disk::SmallDisk;
use firesteel_tests::history::{self, Answer, Event, Operation, State};
use firesteel_tests::hold;
use firesteel_tests::netns::Lab;
use firesteel_tests::port::Port;
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::status::{items, named_application};
use firesteel_tests::suite::{TPCH, self_join};
use rustix::process::Signal;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

const LIMIT: Duration = Duration::from_secs(90);

fn under_load(mut cluster: Cluster, faults: &[Fault]) {
    let mut submitters = Submitters::start(&cluster, 2, Duration::from_millis(200));
    let mut audit = Audit::default();
    for fault in faults {
        let before = submitters.acknowledged().len();
        chaos::round(&mut cluster, *fault);
        wait_for("submissions to go on", LIMIT, || {
            if submitters.acknowledged().len() > before {
                Ok(())
            } else {
                Err(format!("{:?}", submitters.refused()))
            }
        });
        wait_for("a list", LIMIT, || audit.look(&cluster));
    }
    submitters.stop();
    assert_eq!(submitters.refused(), Vec::<String>::new(), "{}", cluster.logs());
    audit.conclude(&cluster, &submitters.acknowledged());
    cluster.assert_clean();
}

#[test]
fn leaders_that_are_killed_stopped_and_replaced_lose_nothing_and_run_nothing_twice() {
    let cluster = Cluster::start_replicated(3, 2, 2);
    under_load(cluster, &[Fault::Kill, Fault::Stop, Fault::Transfer, Fault::Kill]);
}

#[test]
fn leaders_that_are_cut_off_lose_nothing_and_run_nothing_twice() {
    let lab = match Lab::new(3) {
        Ok(lab) => lab,
        Err(why) => {
            return firesteel_tests::not_tested(&format!("network partitions: {why}"));
        }
    };
    under_load(Cluster::start_in_lab(lab, 2, 2), &[Fault::Isolate, Fault::OneWay, Fault::Bridge]);
}

#[test]
fn three_founders_make_one_cluster_in_any_order_and_survive_a_restart_of_all() {
    let dir = tempfile::tempdir().unwrap();
    // Founders must know each other's ports before they start.
    let raft: Vec<Port> = (0..3).map(|_| Port::take()).collect();
    let join = raft.iter().map(|port| format!("127.0.0.1:{}", port.number())).collect::<Vec<_>>().join(",");
    let start = |n: usize| {
        let ready = dir.path().join(format!("{n}.ready"));
        let _ = std::fs::remove_file(&ready);
        let log = std::fs::File::options()
            .create(true)
            .append(true)
            .open(dir.path().join(format!("{n}.log")))
            .unwrap();
        let mut command = Command::new(binary("firesteel-master"));
        command
            .args(["--port", "0", "--webui-port", "0", "--raft-port", &raft[n].number().to_string()])
            .args(["--bootstrap-expect", "3", "--join", &join, "--data-dir"])
            .arg(dir.path().join(n.to_string()))
            .arg("--ready-file")
            .arg(&ready)
            .stdout(Stdio::null())
            .stderr(log);
        Started::as_it_is(&mut command)
    };
    let ready = |n: usize| -> Result<serde_json::Value, String> {
        let text = std::fs::read(dir.path().join(format!("{n}.ready"))).map_err(|e| e.to_string())?;
        serde_json::from_slice(&text).map_err(|e| e.to_string())
    };
    let url_when_ready = || {
        let addresses: Vec<String> = (0..3)
            .map(|n| {
                let document = wait_for("a founder to be ready", LIMIT, || {
                    let log =
                        || std::fs::read_to_string(dir.path().join(format!("{n}.log"))).unwrap_or_default();
                    ready(n).and_then(|r| if r["forming"] == false { Ok(r) } else { Err(log()) })
                });
                document["master"].as_str().unwrap().trim_start_matches("firesteel://").to_owned()
            })
            .collect();
        format!("firesteel://{}", addresses.join(","))
    };
    let masters = |url: &str| {
        wait_for("three voters", LIMIT, || {
            let run = Run::of(
                Command::new(binary("submit"))
                    .args(["--master", url, "masters", "-o", "json"])
                    .output()
                    .unwrap(),
            );
            let list: serde_json::Value =
                serde_json::from_str(&run.stdout).map_err(|_| run.stderr.clone())?;
            let roles: Vec<_> =
                list["members"].as_array().into_iter().flatten().filter_map(|m| m["role"].as_str()).collect();
            let voters =
                roles.iter().filter(|r| ["leader", "follower"].contains(&r.to_lowercase().as_str())).count();
            if voters == 3 { Ok(run.stdout.clone()) } else { Err(run.stdout.clone()) }
        })
    };

    let first = start(2);
    wait_for("a founder alone to wait", LIMIT, || match ready(2)? {
        r if r["forming"] == true => Ok(()),
        r => Err(r.to_string()),
    });
    let founders = [first, start(0), start(1)];
    masters(&url_when_ready());
    drop(founders);
    let again = [start(0), start(1), start(2)];
    masters(&url_when_ready());
    drop(again);
}

#[test]
fn a_query_that_spans_two_leader_kills_ends_right_and_without_a_restart() {
    let mut cluster = Cluster::start_replicated(3, 2, 2);
    let tables = TPCH.views(&TPCH.data(0.01));
    let join = self_join("true");
    let once = cluster.script("once.sql", &format!("{tables}{join}"));
    let expected = cluster.csv("cluster", &once, &[]);
    for mode in ["cluster", "client"] {
        let signals = hold::signals(&cluster, mode);
        let held = self_join(&format!("test_hold(a.l_orderkey, 1, '{}') > 0", signals.display()));
        // The next query begins under another leader than the application.
        let script = cluster.script("held.sql", &format!("{tables}{held}{join}"));
        let flags = ["--deploy-mode", mode, "--name", mode, "-o", "csv"];
        let functions = ["--conf", "firesteel.test.functions=true"];
        let child = Started::of(cluster.submit(flags.iter().chain(&functions)).arg(&script));
        hold::wait(&cluster, &signals, 1);
        for _ in 0..2 {
            chaos::round(&mut cluster, Fault::Kill);
        }
        hold::go(&signals);
        let run = child.finish();
        assert_eq!(run.code, 0, "{mode}: {}\n{}", run.stderr, cluster.logs());
        assert_eq!(run.stdout, format!("{expected}\n{expected}"), "{mode}");
        let status = named_application(&cluster, mode);
        assert!(items(&status, "jobs").all(|job| job["restarts"] == 0), "{status:#}");
        assert_eq!(items(&status, "executors").count(), 2, "none was replaced: {status:#}");
    }
}

#[test]
fn a_lost_majority_takes_no_work_and_goes_on_when_it_is_back() {
    let mut cluster = Cluster::start_replicated(3, 1, 2);
    let script = cluster.script("one.sql", "SELECT 1 AS one");
    let leader = cluster.leader();
    let others: Vec<usize> = (0..3).filter(|n| *n != leader).collect();
    for other in &others {
        cluster.masters[*other].kill();
    }
    // The survivor says so on its page, and takes nothing.
    let page = wait_for("the page to say that there is no leader", LIMIT, || {
        let page = cluster.get(&cluster.masters[leader].ready_text("ui"), "/").unwrap_or_default();
        if page.contains("no leader") { Ok(page) } else { Err(page) }
    });
    assert!(page.contains("nothing can be submitted"), "{page}");
    let submit = |cluster: &Cluster| {
        let flags = ["--deploy-mode", "cluster", "-o", "csv", "--idempotency-key", "one"];
        Started::of(cluster.submit(flags).arg(&script))
    };
    let mut waiting = Some(submit(&cluster));
    for other in others {
        cluster.start_master_again(other, &[]);
    }
    cluster.wait_for_voters(3);
    // It gives up after some seconds without a leader, which masters may need to start: then it is said again.
    let run = wait_for("the submission to be taken", LIMIT, || {
        let run = waiting.take().unwrap_or_else(|| submit(&cluster)).finish();
        if run.code == 3 { Err(run.stderr) } else { Ok(run) }
    });
    assert_eq!((run.code, run.stdout.as_str()), (0, "one\n1\n"), "{}\n{}", run.stderr, cluster.logs());
    chaos::hashes_agree(&cluster);
    // Whichever master one looks at has the log, and what changes something is the leader's.
    let id = named_application(&cluster, "one.sql")["id"].as_str().unwrap().to_owned();
    for master in &cluster.masters {
        let path = format!("/app/{id}/log/driver-0?stream=stdout");
        wait_for("the log", LIMIT, || match cluster.get(&master.ready_text("ui"), &path)? {
            page if page.contains("one\n1\n") => Ok(()),
            page => Err(page),
        });
    }
    let follower = (0..3).find(|n| *n != cluster.leader()).unwrap();
    let kill = cluster.send_form(&cluster.masters[follower].ready_text("ui"), &format!("/app/{id}/kill"), "");
    assert!(kill.as_ref().is_ok_and(|page| page.contains("Another master leads now")), "{kill:?}");
}

#[test]
fn masters_come_and_go_and_the_last_majority_is_kept() {
    let mut cluster = Cluster::start_replicated(3, 1, 2);
    let fourth = cluster.add_master();
    cluster.wait_for_voters(4);
    // The leader may leave, too: it hands over first.
    let leader = cluster.leader();
    let id = cluster.masters[leader].ready_text("member");
    let run = cluster.run(["masters", "remove", &id, "--yes"]);
    assert_eq!(run.code, 0, "{}\n{}", run.stderr, cluster.logs());
    let status = cluster.masters[leader].wait();
    assert!(!status.success(), "a removed master ends");
    let log = std::fs::read_to_string(&cluster.masters[leader].log).unwrap();
    assert!(log.contains("removed from the cluster"), "{log}");
    cluster.wait_for_voters(3);
    // It does not come back with its old data.
    let second = cluster.dir().join(format!("master-{leader}"));
    let joined = cluster.masters[if fourth == leader { 0 } else { fourth }].ready_text("raft");
    let mut command = Command::new(binary("firesteel-master"));
    command
        .args(["--port", "0", "--webui-port", "0", "--raft-port", "0", "--join", &joined, "--data-dir"])
        .arg(&second);
    let run = Run::of(cluster.equip(&mut command, "master").output().unwrap());
    assert_ne!(run.code, 0);
    assert!(run.stderr.contains("removed from the cluster"), "{}", run.stderr);

    // Of three, one is dead: none of the others may be removed.
    let alive: Vec<usize> = (0..4).filter(|n| *n != leader).collect();
    let now = cluster.leader();
    let victim = *alive.iter().find(|n| **n != now).unwrap();
    let dead = *alive.iter().rfind(|n| **n != now && **n != victim).unwrap();
    cluster.masters[dead].kill();
    let victim_id = cluster.masters[victim].ready_text("member");
    wait_for("the removal to be refused", LIMIT, || {
        let run = cluster.run(["masters", "remove", &victim_id, "--yes"]);
        match run.code {
            0 => panic!("removed: {}", run.stdout),
            _ if run.stderr.contains("cannot be removed") => Ok(()),
            _ => Err(run.stderr),
        }
    });
    let dead_id = cluster.masters[dead].ready_text("member");
    let run = cluster.run(["masters", "remove", &dead_id, "--yes"]);
    assert_eq!(run.code, 0, "the dead one may go: {}", run.stderr);
}

#[test]
fn a_wiped_master_is_a_new_one_and_its_address_is_free_only_after_removal() {
    let mut cluster = Cluster::start_replicated(3, 0, 1);
    let leader = cluster.leader();
    let wiped = (0..3).find(|n| *n != leader).unwrap();
    let old = cluster.masters[wiped].ready_text("member");
    let raft = cluster.masters[wiped].ready_text("raft");
    cluster.masters[wiped].kill();
    std::fs::remove_dir_all(cluster.master_dir(wiped)).unwrap();
    let join = cluster.masters[leader].ready_text("raft");
    let port = raft.rsplit(':').next().unwrap().to_owned();
    let start = || {
        let mut command = Command::new(binary("firesteel-master"));
        cluster
            .equip(&mut command, "master")
            .args(["--port", "0", "--webui-port", "0", "--raft-port", &port, "--join", &join, "--data-dir"])
            .arg(cluster.master_dir(wiped))
            .stdout(Stdio::null())
            .stderr(Stdio::piped());
        Started::as_it_is(&mut command)
    };
    let run = start().finish();
    assert_ne!(run.code, 0);
    assert!(run.stderr.contains("submit masters remove"), "{}", run.stderr);
    let removed = cluster.run(["masters", "remove", &old, "--yes"]);
    assert_eq!(removed.code, 0, "{}", removed.stderr);
    let _again = start();
    wait_for("the new member to vote", LIMIT, || {
        let members = cluster.members()?;
        let new = members.members.iter().find(|m| m.raft_address == raft);
        match new {
            Some(m) if m.id != old && m.role() == v1::MemberRole::Follower => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });
}

#[test]
fn all_masters_restarted_under_load_and_one_after_the_other() {
    let mut cluster = Cluster::start_replicated(3, 1, 2);
    let mut submitters = Submitters::start(&cluster, 1, Duration::from_millis(100));
    // Rolling, politely, as in an upgrade.
    for index in 0..3 {
        cluster.masters[index].stop();
        cluster.start_master_again(index, &[]);
        cluster.wait_for_voters(3);
    }
    // All at once.
    for master in &mut cluster.masters {
        master.kill();
    }
    for index in 0..3 {
        cluster.start_master_again(index, &[]);
    }
    cluster.wait_for_voters(3);
    let before = submitters.acknowledged().len();
    wait_for("submissions to go on", LIMIT, || {
        if submitters.acknowledged().len() > before {
            Ok(())
        } else {
            Err(format!("{:?}", submitters.refused()))
        }
    });
    submitters.stop();
    Audit::default().conclude(&cluster, &submitters.acknowledged());
}

/// The voters' log no longer has what the member lacks: only a snapshot can bring it up.
#[test]
fn a_follower_that_was_away_for_long_catches_up_by_a_snapshot() {
    let mut cluster = Cluster::start_replicated(3, 0, 1);
    let away = (0..3).find(|n| *n != cluster.leader()).unwrap();
    cluster.masters[away].kill();
    let before = cluster.members().unwrap().committed;
    // More than the margin of entries that a snapshot leaves in the log. A batch that a slow master has not confirmed, or that has
    // met a change of leaders, is said again under the same keys.
    for batch in 0..50 {
        wait_for("a batch of submissions", LIMIT, || {
            cluster.with_leader(|leader| async move {
                let answers: Vec<_> = (0..32)
                    .map(|n| tokio::spawn(submit(leader.channel.clone(), format!("many-{batch}-{n}"))))
                    .collect();
                for answer in answers {
                    answer.await.expect("no panic")?;
                }
                Ok(())
            })
        });
    }
    // The leader spares what a member lacks that was there a moment ago.
    let mut more = 0;
    let first = wait_for("the log to be shortened", LIMIT, || {
        more += 1;
        let name = format!("one-more-{more}");
        cluster.with_leader(|leader| submit(leader.channel, name))?;
        let run = cluster.run(["masters", "snapshot"]);
        if run.code != 0 {
            return Err(run.stderr);
        }
        let first = metric(&cluster, cluster.leader(), "firesteel_raft_first_index").ok_or("no metric")?;
        let gone = first > before + 100;
        if gone { Ok(first) } else { Err(format!("the log begins at {first}, {before} were committed")) }
    });
    cluster.start_master_again(away, &[]);
    cluster.wait_for_voters(3);
    wait_for("the snapshot to show", LIMIT, || {
        let theirs = metric(&cluster, away, "firesteel_raft_snapshot_index").ok_or("none")?;
        let came = theirs + 1 >= first;
        if came {
            Ok(())
        } else {
            Err(format!("its snapshot is of {theirs}, the leader's log begins at {first}"))
        }
    });
    chaos::hashes_agree(&cluster);
}

/// Its name is its key, too.
async fn submit(master: Channel, name: String) -> Result<(), tonic::Status> {
    let request = v1::SubmitApplicationRequest {
        spec: Some(spec(&name)),
        key: name,
        ticket: u64::MAX,
        ..Default::default()
    };
    ClientClient::new(master).submit_application(request).await.map(drop)
}

fn metric(cluster: &Cluster, master: usize, name: &str) -> Option<u64> {
    let page = cluster.get(&cluster.masters[master].ready_text("ui"), "/metrics").unwrap_or_default();
    let line = page.lines().find(|line| line.starts_with(&format!("{name} ")))?;
    line.split_whitespace().nth(1)?.parse().ok()
}

#[test]
fn a_majority_that_is_lost_for_good_is_replaced_by_force() {
    let mut cluster = Cluster::start_replicated(3, 1, 2);
    let script = cluster.script("one.sql", "SELECT 1 AS one");
    let run = cluster.run(
        ["--deploy-mode", "cluster", "--name", "before"]
            .map(std::ffi::OsStr::new)
            .into_iter()
            .chain([script.as_os_str()]),
    );
    assert_eq!(run.code, 0, "{}", run.stderr);
    chaos::hashes_agree(&cluster);
    for master in &mut cluster.masters {
        master.kill();
    }
    std::fs::remove_dir_all(cluster.master_dir(1)).unwrap();
    std::fs::remove_dir_all(cluster.master_dir(2)).unwrap();
    cluster.start_master_again(0, &["--force-new-cluster"]);
    cluster.wait_for_voters(1);
    let list = cluster.run(["list", "-o", "json"]);
    assert!(list.stdout.contains("before"), "its history is there: {} {}", list.stdout, list.stderr);
    // New masters join it, also at the old addresses.
    for index in 1..3 {
        let join = cluster.masters[0].ready_text("raft");
        cluster.start_master_again(index, &["--join", &join]);
    }
    cluster.wait_for_voters(3);
    let run = cluster.run(
        ["--deploy-mode", "cluster", "-o", "csv"]
            .map(std::ffi::OsStr::new)
            .into_iter()
            .chain([script.as_os_str()]),
    );
    assert_eq!((run.code, run.stdout.as_str()), (0, "one\n1\n"), "{}", run.stderr);
    chaos::hashes_agree(&cluster);
}

#[test]
fn a_master_whose_disk_is_full_stops_and_the_others_go_on() {
    let Some(disk) = SmallDisk::mount(24) else {
        return firesteel_tests::not_tested("a full disk: cannot mount a tmpfs here");
    };
    let cluster = Cluster::start_replicated(2, 1, 2);
    let join = cluster.masters[0].ready_text("raft");
    let mut third = Started::as_it_is(
        cluster
            .equip(&mut Command::new(binary("firesteel-master")), "master")
            .args(["--port", "0", "--webui-port", "0", "--raft-port", "0", "--join", &join, "--data-dir"])
            .arg(disk.path().join("data"))
            .stdout(Stdio::null())
            .stderr(std::fs::File::create(cluster.dir().join("third.log")).unwrap()),
    );
    cluster.wait_for_voters(3);
    // Fill it up, then make the masters write.
    disk.fill(0);
    let script = cluster.script("one.sql", "SELECT 1 AS one");
    let deadline = Instant::now() + LIMIT;
    let status = loop {
        let run = cluster.run(
            ["--deploy-mode", "cluster", "-o", "csv"]
                .map(std::ffi::OsStr::new)
                .into_iter()
                .chain([script.as_os_str()]),
        );
        assert_eq!((run.code, run.stdout.as_str()), (0, "one\n1\n"), "the others go on: {}", run.stderr);
        if let Some(status) = third.ended() {
            break status;
        }
        assert!(Instant::now() < deadline, "a master with a full disk must not go on");
    };
    assert!(!status.success());
    let log = std::fs::read_to_string(cluster.dir().join("third.log")).unwrap();
    assert!(log.to_lowercase().contains("no space"), "{log}");
    // With room again it comes back and catches up.
    disk.free();
    let second_log = cluster.dir().join("third-again.log");
    let mut again = Started::as_it_is(
        cluster
            .equip(&mut Command::new(binary("firesteel-master")), "master")
            .args(["--port", "0", "--webui-port", "0", "--raft-port", "0", "--data-dir"])
            .arg(disk.path().join("data"))
            .stdout(Stdio::null())
            .stderr(std::fs::File::create(&second_log).unwrap()),
    );
    wait_for("the third to have everything", LIMIT, || {
        let log = || std::fs::read_to_string(&second_log).unwrap_or_default();
        assert!(
            again.ended().is_none(),
            "it ended again: {}\nbefore: {}",
            log(),
            std::fs::read_to_string(cluster.dir().join("third.log")).unwrap()
        );
        let members = cluster.members()?;
        let all = members.members.iter().all(|m| m.alive && m.matched >= members.committed);
        if all { Ok(()) } else { Err(format!("{members:?}\n{}", log())) }
    });
}

/// Clients that submit, kill and read at random while leaders are killed and stopped; every answer must fit one order.
#[test]
fn the_answers_that_clients_get_are_linearizable() {
    // No worker: an application stays as it is until somebody kills it.
    let mut cluster = Cluster::start_replicated(3, 0, 1);
    let url: firesteel_common::MasterUrl = cluster.url.parse().unwrap();
    let begin = Instant::now();
    let events: Arc<Mutex<Vec<Event>>> = Arc::default();
    let stop = Arc::new(AtomicBool::new(false));
    let ids: Arc<Mutex<std::collections::BTreeMap<String, String>>> = Arc::default();
    let masters = cluster.ask_masters();
    let clients: Vec<_> = (0..4u64)
        .map(|client| {
            // Connections live with the runtime that made them.
            let (masters, events, stop, ids) = (masters.at(&url), events.clone(), stop.clone(), ids.clone());
            std::thread::spawn(move || {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
                let mut random = client.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
                let mut below = move |n: u64| {
                    random ^= random << 13;
                    random ^= random >> 7;
                    random ^= random << 17;
                    random % n
                };
                while !stop.load(Ordering::Relaxed) {
                    // Each object is touched for a while, then the clients move on together: of about twice as many events
                    // it must be possible to find the order.
                    let newest = events.lock().unwrap().len() / 48;
                    let object = format!("object-{}", newest + below(2) as usize);
                    let operation = match below(4) {
                        0 | 1 => Operation::Submit,
                        2 => Operation::Kill,
                        _ => Operation::Read,
                    };
                    let id = ids.lock().unwrap().get(&object).cloned();
                    if operation == Operation::Kill && id.is_none() {
                        continue;
                    }
                    let asked = begin.elapsed().as_nanos() as u64;
                    let answer = runtime.block_on(ask(&masters, &object, operation, id));
                    let now = begin.elapsed().as_nanos() as u64;
                    let answered = match answer {
                        Asked::Answered(answer, id) => {
                            if let Some(id) = id {
                                ids.lock().unwrap().insert(object.clone(), id);
                            }
                            Some((now, answer))
                        }
                        Asked::Unknown => None,
                        Asked::NotDone => continue,
                    };
                    events.lock().unwrap().push(Event { object, operation, asked, answered });
                }
            })
        })
        .collect();
    for fault in [Fault::Kill, Fault::Stop, Fault::Transfer, Fault::Kill, Fault::Stop] {
        chaos::round(&mut cluster, fault);
    }
    // Fewer would show little, however slow the machine is.
    wait_for("a hundred answers", Duration::from_secs(60), || {
        let answered = events.lock().unwrap().iter().filter(|e| e.answered.is_some()).count();
        if answered > 100 { Ok(()) } else { Err(format!("{answered} operations were answered")) }
    });
    stop.store(true, Ordering::Relaxed);
    for client in clients {
        client.join().unwrap();
    }
    let events = events.lock().unwrap();
    let answered = events.iter().filter(|e| e.answered.is_some()).count();
    let objects = history::check(&events).unwrap_or_else(|e| panic!("{e}"));
    println!("{} operations on {objects} applications, {answered} answered", events.len());
}

enum Asked {
    Answered(Answer, Option<String>),
    /// It may or may not have happened.
    Unknown,
    /// It did not reach a master that could do it.
    NotDone,
}

async fn ask(masters: &Masters, object: &str, operation: Operation, id: Option<String>) -> Asked {
    let Ok(leader) = masters.leader().await else { return Asked::NotDone };
    let mut client = ClientClient::new(leader.channel.clone()).max_decoding_message_size(64 << 20);
    let asking = async {
        match operation {
            Operation::Submit => {
                let request = v1::SubmitApplicationRequest {
                    spec: Some(spec(object)),
                    key: object.to_owned(),
                    ticket: u64::MAX,
                    timeout_ms: 0,
                    proxy_user: String::new(),
                };
                let answer = client.submit_application(request).await?.into_inner();
                Ok((Answer::Submitted, Some(answer.application_id)))
            }
            Operation::Kill => {
                let request = v1::KillApplicationRequest {
                    application_id: id.unwrap_or_default(),
                    user: "test".into(),
                    is_timeout: false,
                };
                match client.kill_application(request).await {
                    Ok(_) => Ok((Answer::Killed, None)),
                    Err(status) if status.code() == tonic::Code::FailedPrecondition => {
                        Ok((Answer::AlreadyEnded, None))
                    }
                    Err(status) if status.code() == tonic::Code::NotFound => Ok((Answer::NotFound, None)),
                    Err(status) => Err(status),
                }
            }
            Operation::Read => {
                let list = client.list_applications(v1::ListApplicationsRequest {}).await?.into_inner();
                let found =
                    list.applications.iter().find(|a| a.spec.as_ref().is_some_and(|s| s.name == object));
                let state = match found.map(|a| a.state()) {
                    None => State::Absent,
                    Some(v1::ApplicationState::Killed) => State::Killed,
                    Some(_) => State::Active,
                };
                Ok((Answer::Seen(state), None))
            }
        }
    };
    match tokio::time::timeout(Duration::from_secs(2), asking).await {
        Ok(Ok((answer, id))) => Asked::Answered(answer, id),
        Ok(Err(status)) => {
            masters.failed(&leader, Some(&status));
            match firesteel_proto::masters::not_leader(&status) {
                // Refused before anything was done.
                Some(_) => Asked::NotDone,
                None => Asked::Unknown,
            }
        }
        Err(_) => {
            masters.failed(&leader, None);
            Asked::Unknown
        }
    }
}

fn spec(name: &str) -> v1::ApplicationSpec {
    v1::ApplicationSpec {
        name: name.to_owned(),
        user: "test".into(),
        // In cluster mode a script would be needed; a client-mode driver that never comes is given a minute.
        deploy_mode: v1::DeployMode::Client.into(),
        resource: "q.sql".into(),
        output: v1::OutputFormat::Csv.into(),
        driver: Some(v1::Resources { cores: 0, memory_mib: 512 }),
        executor: Some(v1::Resources { cores: 1, memory_mib: 1024 }),
        executors: Some(v1::application_spec::Executors::ExecutorCount(1)),
        ..Default::default()
    }
}

#[test]
fn a_supervised_driver_is_started_again_and_never_twice_at_once() {
    let cluster = Cluster::start_replicated(1, 2, 2);
    let data = TPCH.data(0.01);
    let sql = format!(
        "{}SELECT sum(a.l_orderkey % 7 + b.l_partkey % 5 + c.l_suppkey % 3)
           FROM lineitem a JOIN lineitem b ON a.l_linenumber = b.l_linenumber
           JOIN lineitem c ON b.l_linenumber = c.l_linenumber;\n",
        TPCH.views(&data)
    );
    let script = cluster.script("endless.sql", &sql);
    let flags = ["--deploy-mode", "cluster", "--detach", "--supervise", "-q"].map(std::ffi::OsStr::new);
    let run = cluster.run(flags.into_iter().chain([script.as_os_str()]));
    assert_eq!(run.code, 0, "{}", run.stderr);
    let id = run.stdout.trim().to_owned();
    for attempt in 0..2 {
        let driver = wait_for("the driver", LIMIT, || match cluster.engines("driver").as_slice() {
            [one] => Ok(one.clone()),
            other => Err(format!("{other:?}\n{}", cluster.logs())),
        });
        procs::kill(driver.pid, Signal::KILL);
        wait_for("the driver to be another one", LIMIT, || {
            let drivers = cluster.engines("driver");
            assert!(drivers.len() <= 1, "attempt {attempt}: two at once: {drivers:?}");
            if drivers.iter().any(|d| d.pid != driver.pid) {
                Ok(())
            } else {
                Err(format!("{drivers:?}\n{}", cluster.logs()))
            }
        });
    }
    assert_eq!(cluster.run(["kill", &id]).code, 0);
    cluster.assert_clean();
}
