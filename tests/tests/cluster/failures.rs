//! What happens when something dies, cannot be reached, or is asked too much.

use firesteel_tests::cluster::{Cluster, Run, Started, binary};
use firesteel_tests::hold;
use firesteel_tests::port::Port;
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::status::{items, named_application, only_application, status, tasks};
use firesteel_tests::suite::{STAGED, TPCH, endless, self_join};
use rustix::process::Signal;
use std::collections::BTreeSet;
use std::io::Read;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

fn wait_for_engines(cluster: &Cluster, kind: &str, count: usize) -> Vec<procs::Process> {
    wait_for(&format!("{count} {kind} processes"), LIMIT, || {
        let found = cluster.engines(kind);
        if found.len() >= count { Ok(found) } else { Err(format!("{found:?}\n{}", cluster.logs())) }
    })
}

/// Waits until tasks of the only application run on executors.
fn wait_for_running_tasks(cluster: &Cluster) -> String {
    let id = only_application(cluster);
    wait_for("running tasks", LIMIT, || {
        let status = status(cluster, &id);
        if tasks(&status).any(|task| task["state"] == "RUNNING") { Ok(()) } else { Err(status.to_string()) }
    });
    id
}

#[test]
fn an_executor_killed_mid_query_is_replaced_and_the_query_ends_right() {
    let cluster = Cluster::start(2, 2);
    let script = endless(&cluster);
    let child = Started::of(cluster.submit(["--deploy-mode", "cluster"]).arg(&script));
    let before = wait_for_engines(&cluster, "executor", 2);
    let id = wait_for_running_tasks(&cluster);
    // A small query is one task, on one of them.
    let told = status(&cluster, &id);
    let busy = tasks(&told).find_map(|task| task["executor"].as_u64()).expect("a task's executor") as u32;
    let victim = cluster.executor(busy);
    procs::kill(victim.pid, Signal::KILL);
    let replacement = wait_for("a replacement executor", LIMIT, || {
        let now = cluster.engines("executor");
        let fresh = now.iter().find(|p| before.iter().all(|b| b.pid != p.pid)).cloned();
        fresh.filter(|_| now.len() == 2).ok_or(format!("{now:?}"))
    });
    assert_ne!(replacement.pid, victim.pid);
    wait_for("the query to start again", LIMIT, || {
        let text = status(&cluster, &id).to_string();
        if text.contains("\"restarts\":1") { Ok(()) } else { Err(text) }
    });
    assert_eq!(cluster.run(["kill", &id]).code, 0);
    assert_eq!(child.finish().code, 5);
    cluster.assert_clean();
}

#[test]
fn a_query_survives_an_executor_and_returns_the_right_rows() {
    let cluster = Cluster::start(2, 2);
    let tables = TPCH.views(&TPCH.data(0.01));
    let script = cluster.script("join.sql", &format!("{tables}{}", self_join("true")));
    let expected = cluster.csv("cluster", &script, &[]);
    let signals = hold::signals(&cluster, "signals");
    let held = self_join(&format!("test_hold(a.l_orderkey, 1, '{}') > 0", signals.display()));
    let script = cluster.script("held.sql", &format!("{tables}{held}"));
    let flags = ["--deploy-mode", "cluster", "-o", "csv", "--conf", "firesteel.test.functions=true"];
    let child = Started::of(cluster.submit(flags).arg(&script));
    let mut killed = BTreeSet::new();
    for _ in 0..2 {
        // After the first kill the query has to come as far again.
        let held = wait_for("a task that stands still on a living executor", LIMIT, || {
            let held = hold::held(&signals);
            held.difference(&killed).next().copied().ok_or_else(|| cluster.logs())
        });
        procs::kill(cluster.executor(held).pid, Signal::KILL);
        killed.insert(held);
    }
    hold::go(&signals);
    let run = child.finish();
    assert_eq!(run.code, 0, "{}\n{}", run.stderr, cluster.logs());
    assert_eq!(run.stdout, expected);
    let status = named_application(&cluster, "held.sql");
    let restarts: u64 = items(&status, "jobs").filter_map(|job| job["restarts"].as_u64()).sum();
    assert!(restarts >= 2, "{status:#}");
    cluster.assert_clean();
}

/// Nothing has died: a store did not answer, or a connection broke.
#[test]
fn what_fails_before_a_row_has_left_is_tried_again_in_every_mode() {
    let cluster = Cluster::start(2, 1);
    let tables = TPCH.views(&TPCH.data(0.01));
    let query = |value: &str| {
        format!("{tables}SELECT l_linenumber AS k, sum({value}) AS s FROM lineitem GROUP BY k ORDER BY k;\n")
    };
    let expected = cluster.csv("client", &cluster.script("expected.sql", &query("l_orderkey")), &[]);
    for (mode, shown) in [("pipelined", "pipelined ("), ("auto", "staged (auto: it has failed")] {
        let setting = format!("firesteel.execution.mode={mode}");
        let flags = ["--conf", &setting, "--conf", "firesteel.test.functions=true"];
        let failing = |name: &str, times: u32| {
            let signals = hold::signals(&cluster, &format!("{name}-{mode}"));
            let value = format!("test_fail(l_orderkey, '{}', {times})", signals.display());
            cluster.script(&format!("{name}-{mode}.sql"), &query(&value))
        };
        assert_eq!(cluster.csv("cluster", &failing("once", 1), &flags), expected, "{mode}");
        let status = named_application(&cluster, &format!("once-{mode}.sql"));
        let queries = || items(&status, "jobs").filter(|job| job["mode"].is_string());
        assert!(queries().all(|job| job["mode"].as_str().unwrap().starts_with(shown)), "{status:#}");
        assert_eq!(queries().filter(|job| job["restarts"] == 1).count(), usize::from(mode == "pipelined"));

        let run = Run::of(cluster.submit(flags).arg(failing("always", 1000)).output().unwrap());
        assert_eq!(run.code, 1, "{mode}: {}", run.stderr);
        assert!(run.stderr.contains("test_fail fails"), "{mode}: {}", run.stderr);
    }
}

/// So it looks when a firewall is between the driver and a worker: the master hears of the executor, the driver does not.
#[test]
fn an_executor_that_the_driver_cannot_reach_is_told_of() {
    let cluster = Cluster::start(2, 1);
    let (first, second) = (hold::signals(&cluster, "first"), hold::signals(&cluster, "second"));
    let held = |signals: &Path| {
        let signals = signals.display();
        format!("SELECT count(*) AS n FROM lineitem WHERE test_hold(l_linenumber, 1, '{signals}') > 0;\n")
    };
    let sql = format!("{}{}{}", TPCH.views(&TPCH.data(0.01)), held(&first), held(&second));
    let child = Started::of(cluster.submit(STAGED).arg(cluster.script("silent.sql", &sql)));
    let both = hold::wait(&cluster, &first, 2);
    let silent = cluster.executor(*both.first().unwrap()).pid;
    procs::kill(silent, Signal::STOP);
    hold::go(&first);
    hold::wait(&cluster, &second, 1);
    let page = format!("/app/{}", only_application(&cluster));
    wait_for("a notice on the application's page", LIMIT, || {
        let page = cluster.get(&cluster.ui(), &page)?;
        if page.contains("does not answer this driver") { Ok(()) } else { Err(page) }
    });
    hold::go(&second);
    let run = child.finish();
    procs::kill(silent, Signal::CONT);
    assert_eq!((run.code, run.stdout.as_str()), (0, "n\n60175\n\nn\n60175\n"), "{}", run.stderr);
    assert!(run.stderr.contains("does not answer this driver"), "{}", run.stderr);
    cluster.assert_clean();
}

#[test]
fn an_application_stopped_while_it_writes_leaves_nothing_beside_its_target() {
    let cluster = Cluster::start(1, 1);
    let tables = TPCH.views(&TPCH.data(0.01));
    for mode in ["client", "cluster"] {
        let signals = hold::signals(&cluster, mode);
        let home = cluster.dir().join(format!("written-{mode}"));
        std::fs::create_dir(&home).unwrap();
        let sql = format!(
            "{tables}INSERT OVERWRITE DIRECTORY '{}/out' USING parquet
               SELECT test_hold(o_orderkey, 1, '{}') AS k FROM orders;\n",
            home.display(),
            signals.display()
        );
        let script = cluster.script(&format!("{mode}.sql"), &sql);
        let flags = ["--deploy-mode", mode, "--num-executors", "1"];
        let flags = flags.into_iter().chain(["--conf", "firesteel.test.functions=true"]);
        let mut child = Started::of(cluster.submit(flags).arg(script));
        let held = hold::wait(&cluster, &signals, 1);
        let there = || std::fs::read_dir(&home).unwrap().count();
        assert_eq!(there(), 1, "{mode}: the staging directory");
        // An executor that is being ended may not get to it.
        let executor = cluster.executor(*held.first().unwrap()).pid;
        if mode == "client" {
            procs::kill(executor, Signal::STOP);
            procs::kill(child.pid(), Signal::INT);
        } else {
            let id = named_application(&cluster, "cluster.sql")["id"].as_str().unwrap().to_owned();
            assert_eq!(cluster.run(["kill", &id]).code, 0);
        }
        child.finish();
        procs::kill(executor, Signal::CONT);
        wait_for("nothing beside the target", LIMIT, || match there() {
            0 => Ok(()),
            n => Err(format!("{mode}: {n} things; {}", cluster.logs())),
        });
    }
    cluster.assert_clean();
}

/// It is the only one that could remove what it has written.
#[test]
fn an_executor_killed_while_it_writes_leaves_no_row_twice_and_nothing_beside() {
    let cluster = Cluster::start(1, 1);
    let tables = TPCH.views(&TPCH.data(0.01));
    let script = cluster.script("count.sql", &format!("{tables}SELECT count(*) AS n FROM orders;\n"));
    let expected = cluster.csv("client", &script, &[]);
    let home = cluster.dir().join("written");
    std::fs::create_dir(&home).unwrap();
    for mode in ["pipelined", "staged"] {
        let signals = hold::signals(&cluster, mode);
        let target = home.join(mode);
        let script = cluster.script(
            &format!("{mode}.sql"),
            &format!(
                "{tables}INSERT OVERWRITE DIRECTORY '{1}' USING parquet
                   SELECT test_hold(o_orderkey, 1, '{0}') AS k FROM orders;
                 SELECT count(*) AS n FROM parquet.`{1}`;\n",
                signals.display(),
                target.display()
            ),
        );
        let mode = format!("firesteel.execution.mode={mode}");
        let flags = ["-o", "csv", "--num-executors", "1", "--conf", &mode];
        let flags = flags.into_iter().chain(["--conf", "firesteel.test.functions=true"]);
        let child = Started::of(cluster.submit(flags).arg(&script));
        let held = hold::wait(&cluster, &signals, 1);
        procs::kill(cluster.executor(*held.first().unwrap()).pid, Signal::KILL);
        hold::go(&signals);
        let run = child.finish();
        assert_eq!((run.code, &run.stdout), (0, &expected), "{mode}: {}\n{}", run.stderr, cluster.logs());
    }
    let names = std::fs::read_dir(&home).unwrap().map(|entry| entry.unwrap().file_name());
    let names: BTreeSet<_> = names.map(|name| name.into_string().unwrap()).collect();
    assert_eq!(names, BTreeSet::from(["pipelined".to_owned(), "staged".to_owned()]));
}

#[test]
fn a_worker_killed_leaves_no_process_and_no_directory_and_the_query_goes_on() {
    let mut cluster = Cluster::start(2, 2);
    let script = endless(&cluster);
    // Client mode: the driver is here, so any worker may die.
    let child = Started::of(cluster.submit(["--num-executors", "2"]).arg(&script));
    wait_for_engines(&cluster, "executor", 2);
    let id = wait_for_running_tasks(&cluster);
    cluster.workers[1].kill();
    let dir = cluster.worker_dir(1);
    wait_for("the dead worker's processes to end", LIMIT, || {
        let left: Vec<_> = procs::under(&dir);
        if left.is_empty() { Ok(()) } else { Err(format!("{left:?}")) }
    });
    wait_for("the dead worker's directories to go", LIMIT, || {
        let left: Vec<_> =
            cluster.scratch_directories().into_iter().filter(|p| p.starts_with(&dir)).collect();
        if left.is_empty() { Ok(()) } else { Err(format!("{left:?}")) }
    });
    // The master learns it from the broken heartbeat; the executor is replaced on the worker that is left.
    wait_for("a replacement on the other worker", LIMIT, || {
        let now = cluster.engines("executor");
        if now.len() == 2 { Ok(()) } else { Err(format!("{now:?}\n{}", cluster.logs())) }
    });
    assert_eq!(cluster.run(["kill", &id]).code, 0);
    assert_eq!(child.finish().code, 5);
    cluster.assert_clean();
}

#[test]
fn a_driver_killed_is_reported_in_both_modes() {
    let cluster = Cluster::start(2, 2);
    let script = endless(&cluster);
    for mode in ["client", "cluster"] {
        let mut child = Started::of(cluster.submit(["--deploy-mode", mode]).arg(&script));
        wait_for_engines(&cluster, "executor", 2);
        let driver = match mode {
            "cluster" => wait_for_engines(&cluster, "driver", 1)[0].pid,
            _ => wait_for("the driver", LIMIT, || child_of(child.pid()).ok_or("none".to_owned())),
        };
        procs::kill(driver, Signal::KILL);
        let run = child.finish();
        assert_eq!(run.code, 1, "{mode}: {}", run.stderr);
        assert!(run.stderr.contains("signal 9 (SIGKILL)"), "{mode}: {}", run.stderr);
        cluster.assert_clean();
    }
}

fn child_of(parent: i32) -> Option<i32> {
    let children = std::fs::read_to_string(format!("/proc/{parent}/task/{parent}/children")).ok()?;
    children.split_whitespace().next()?.parse().ok()
}

#[test]
fn ctrl_c_kills_in_client_mode_and_detaches_in_cluster_mode() {
    let cluster = Cluster::start(2, 2);
    let script = endless(&cluster);

    let mut child = Started::of(cluster.submit(["--deploy-mode", "client"]).arg(&script));
    wait_for_engines(&cluster, "executor", 2);
    procs::kill(child.pid(), Signal::INT);
    let run = child.finish();
    assert_eq!(run.code, 130, "{}", run.stderr);
    cluster.assert_clean();

    let mut child = Started::of(cluster.submit(["--deploy-mode", "cluster"]).arg(&script));
    wait_for_engines(&cluster, "executor", 2);
    wait_for_engines(&cluster, "driver", 1);
    procs::kill(child.pid(), Signal::INT);
    let run = child.finish();
    assert_eq!(run.code, 130, "{}", run.stderr);
    let at = run.stderr.find("app-").unwrap_or_else(|| panic!("names the application: {}", run.stderr));
    let id: String =
        run.stderr[at..].chars().take_while(|c| c.is_ascii_alphanumeric() || *c == '-').collect();
    assert!(run.stderr.contains("submit status"), "says how to come back: {}", run.stderr);
    assert_eq!(cluster.engines("driver").len(), 1, "it goes on");
    assert_eq!(cluster.run(["kill", &id]).code, 0);
    cluster.assert_clean();
}

#[test]
fn a_master_that_restarts_is_not_noticed_by_a_running_query() {
    let mut cluster = Cluster::start(2, 2);
    let script = endless(&cluster);
    let child = Started::of(cluster.submit(["--deploy-mode", "cluster"]).arg(&script));
    wait_for_engines(&cluster, "executor", 2);
    let id = wait_for_running_tasks(&cluster);
    let before = cluster.engines("executor");
    cluster.restart_master();
    wait_for("the application to be known and running", LIMIT, || {
        let run = cluster.run(["status", &id, "-o", "json"]);
        let status: serde_json::Value =
            serde_json::from_str(&run.stdout).map_err(|e| format!("{e} {}", run.stderr))?;
        if status["state"] == "RUNNING" { Ok(()) } else { Err(run.stdout) }
    });
    // The restarted master takes new work, too.
    let one = cluster.script("one.sql", "SELECT 1 AS one");
    let run = cluster.run([
        std::ffi::OsStr::new("--deploy-mode"),
        "cluster".as_ref(),
        "-o".as_ref(),
        "csv".as_ref(),
        one.as_os_str(),
    ]);
    assert_eq!((run.code, run.stdout.as_str()), (0, "one\n1\n"), "{}", run.stderr);
    // Beside them those of the other application may still be ending.
    let now = cluster.engines("executor");
    assert!(before.iter().all(|executor| now.contains(executor)), "of {before:?} some are not in {now:?}");
    assert!(!status(&cluster, &id).to_string().contains("\"restarts\":1"));
    assert_eq!(cluster.run(["kill", &id]).code, 0);
    assert_eq!(child.finish().code, 5);
    cluster.assert_clean();
}

#[test]
fn too_large_an_application_waits_and_says_why() {
    let mut cluster = Cluster::start(1, 1);
    let script = cluster.script("one.sql", "SELECT 1 AS one");
    let mut child = Started::of(
        cluster.submit(["--deploy-mode", "cluster", "--executor-cores", "64", "-o", "csv"]).arg(&script),
    );
    let id = only_application(&cluster);
    wait_for("the reason", LIMIT, || {
        let status = status(&cluster, &id);
        let text = status["message"].as_str().unwrap_or_default().to_owned();
        if status["state"] == "WAITING" && text.contains("64 cores") {
            Ok(())
        } else {
            Err(status.to_string())
        }
    });
    // It does not block the others.
    let run = cluster.run([std::ffi::OsStr::new("-o"), "csv".as_ref(), script.as_os_str()]);
    assert_eq!((run.code, run.stdout.as_str()), (0, "one\n1\n"), "{}", run.stderr);
    assert!(child.ended().is_none(), "it still waits");
    let run = cluster.run(["kill", &id]);
    assert_eq!(run.code, 0, "{}", run.stderr);
    let run = child.finish();
    assert_eq!(run.code, 5);
    assert!(run.stderr.contains("64 cores"), "the terminal said why: {}", run.stderr);
    // No worker at all is a reason, too.
    cluster.workers[0].stop();
    let child = Started::of(cluster.submit(["--deploy-mode", "cluster"]).arg(&script));
    let waiting = wait_for("the reason", LIMIT, || {
        let run = cluster.run(["list", "-o", "json"]);
        if run.stdout.contains("start-worker") { Ok(run.stdout) } else { Err(run.stdout) }
    });
    assert!(waiting.contains("WAITING"));
    cluster.add_worker();
    assert_eq!(child.finish().code, 0, "a worker came, the application ran");
}

#[test]
fn wrong_addresses_are_explained() {
    let cluster = Cluster::start(0, 1);
    let script = cluster.script("one.sql", "SELECT 1");
    let submit = |url: &str| {
        let mut command = Command::new(binary("submit"));
        Run::of(cluster.equip(&mut command, "admin").args(["--master", url]).arg(&script).output().unwrap())
    };
    let silent = Port::take();
    // Too long to be looked up: no name server is asked, which could take longer than `submit` waits for a connection.
    let unknown = "x".repeat(64);
    let web = format!("firesteel://{}", cluster.ui().split("://").nth(1).unwrap());
    for (url, code, expected) in [
        (format!("firesteel://127.0.0.1:{}", silent.number()), 3, "connection refused"),
        (format!("firesteel://{unknown}:7077"), 3, "unknown host"),
        (web, 3, "8080 is its web page"),
        ("http://h:1".to_owned(), 2, "not a master URL"),
    ] {
        let run = submit(&url);
        assert_eq!(run.code, code, "{url}: {}", run.stderr);
        assert!(run.stderr.contains(expected), "{url}: {}", run.stderr);
    }
    let run = cluster.run(["no-such-file.sql"]);
    assert_eq!(run.code, 2, "{}", run.stderr);
    assert!(run.stderr.contains("no-such-file.sql"), "{}", run.stderr);
}

#[test]
fn two_masters_on_one_directory_and_a_duplicate_worker_are_refused() {
    let cluster = Cluster::start(1, 1);
    let second = cluster
        .equip(&mut Command::new(binary("firesteel-master")), "master")
        .args(["--port", "0", "--webui-port", "0", "--raft-port", "0", "--data-dir"])
        .arg(cluster.master_dir(0))
        .output()
        .unwrap();
    assert!(!second.status.success());
    let text = String::from_utf8_lossy(&second.stderr);
    assert!(text.contains(&format!("pid {}", cluster.masters[0].pid())), "{text}");

    let second = cluster
        .equip(&mut Command::new(binary("firesteel-worker")), "worker")
        .args(["--port", "0", "--webui-port", "0", "--work-dir"])
        .arg(cluster.worker_dir(0))
        .arg(&cluster.url)
        .output()
        .unwrap();
    assert!(!second.status.success());
    let text = String::from_utf8_lossy(&second.stderr);
    assert!(text.contains(&format!("process {}", cluster.workers[0].pid())), "{text}");

    // The same identity from another directory.
    let copy = cluster.dir().join("copied-worker");
    std::fs::create_dir(&copy).unwrap();
    std::fs::copy(cluster.worker_dir(0).join("worker-id"), copy.join("worker-id")).unwrap();
    let second = cluster
        .equip(&mut Command::new(binary("firesteel-worker")), "worker")
        .args(["--port", "0", "--webui-port", "0", "--work-dir"])
        .arg(&copy)
        .arg(&cluster.url)
        .output()
        .unwrap();
    assert!(!second.status.success());
    let text = String::from_utf8_lossy(&second.stderr);
    assert!(text.contains("duplicate worker"), "{text}");
}

#[test]
fn a_reader_that_goes_away_is_no_error_to_shout_about() {
    let cluster = Cluster::start(1, 2);
    let data = TPCH.data(0.01);
    let script = cluster.script("all.sql", &format!("{}SELECT * FROM lineitem", TPCH.views(&data)));
    for mode in ["client", "cluster"] {
        let mut child = Started::of(cluster.submit(["--deploy-mode", mode, "-o", "csv"]).arg(&script));
        let mut first = [0; 10];
        child.stdout().read_exact(&mut first).unwrap();
        assert_eq!(&first, b"l_orderkey", "{mode}");
        let run = child.finish();
        assert!(!run.stderr.contains("panicked"), "{mode}: {}", run.stderr);
        for id in running_ids(&cluster) {
            cluster.run(["kill", &id]);
        }
    }
    cluster.assert_clean();
}

fn running_ids(cluster: &Cluster) -> Vec<String> {
    let run = cluster.run(["list", "-o", "json"]);
    let list: serde_json::Value = serde_json::from_str(&run.stdout).unwrap_or_default();
    let running = |app: &&serde_json::Value| matches!(app["state"].as_str(), Some("RUNNING" | "WAITING"));
    list.as_array()
        .map(|apps| apps.iter().filter(running).filter_map(|a| a["id"].as_str().map(str::to_owned)).collect())
        .unwrap_or_default()
}

#[test]
fn no_secret_in_argv_env_or_logs() {
    let cluster = Cluster::start(1, 2);
    let script = endless(&cluster);
    let properties = cluster.script("secret.conf", "firesteel.store.aws_secret_access_key=tops3cret\n");
    let mut command =
        cluster.submit(["--deploy-mode", "cluster", "--num-executors", "1", "--properties-file"]);
    let child = Started::of(command.arg(&properties).arg(&script));
    wait_for_engines(&cluster, "executor", 1);
    wait_for_engines(&cluster, "driver", 1);
    let id = wait_for_running_tasks(&cluster);
    for process in cluster.payloads() {
        let env = std::fs::read(format!("/proc/{}/environ", process.pid)).unwrap_or_default();
        let env = String::from_utf8_lossy(&env).into_owned();
        for place in [&process.command, &env] {
            assert!(!place.contains("tops3cret") && !place.to_lowercase().contains("token="), "{place}");
            assert!(!has_long_hex(place), "looks like a token: {place}");
        }
    }
    cluster.run(["kill", &id]);
    child.finish();
    let logs = cluster.logs();
    assert!(!logs.contains("tops3cret"), "{logs}");
    cluster.assert_clean();
}

/// 64 hexadecimal digits in a row: an application's token has that shape.
fn has_long_hex(text: &str) -> bool {
    text.split(|c: char| !c.is_ascii_hexdigit()).any(|run| run.len() >= 64)
}
