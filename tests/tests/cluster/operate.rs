//! What operators do to workers, or what befalls them: a daemon that is killed and started again, a worker that is drained.

use firesteel_tests::cluster::{Cluster, Run, Started, executor_number};
use firesteel_tests::hold;
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::status::{ask, items, named_application, stages};
use firesteel_tests::suite::{STAGED, TPCH};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

/// A query of two stages that stands still where its tasks come across `hold`, until there is a file `go` in `signals`.
fn query(signals: &Path, in_map: bool) -> String {
    let tables = TPCH.views(&TPCH.data(0.01));
    let dir = signals.display();
    let (map, reduce) = match in_map {
        true => {
            (format!("CASE WHEN test_hold(l_orderkey, 1, '{dir}') > 0 THEN l_quantity END"), "k".to_owned())
        }
        false => ("l_quantity".to_owned(), format!("test_hold(k, 3, '{dir}')")),
    };
    format!(
        "{tables}SELECT {reduce} AS k, n, q FROM
           (SELECT l_linenumber AS k, count(*) AS n, sum(q) AS q FROM (SELECT l_linenumber, {map} AS q FROM lineitem) GROUP BY k)
         ORDER BY k;\n"
    )
}

fn expected(cluster: &Cluster) -> String {
    let tables = TPCH.views(&TPCH.data(0.01));
    let sql =
        "SELECT l_linenumber AS k, count(*) AS n, sum(l_quantity) AS q FROM lineitem GROUP BY k ORDER BY k;";
    let script = cluster.script("expected.sql", &format!("{tables}{sql}\n"));
    cluster.csv("client", &script, &["--conf", "firesteel.execution.mode=pipelined"])
}

fn submit(cluster: &Cluster, name: &str, sql: &str, more: &[&str]) -> Started {
    let script = cluster.script(name, sql);
    Started::of(cluster.submit(STAGED.iter().chain(more)).arg(&script))
}

fn finish(cluster: &Cluster, child: Started) -> Run {
    let run = child.finish();
    assert_eq!(run.code, 0, "{}\n{}", run.stderr, cluster.logs());
    run
}

/// Process ids of executors by their numbers.
fn executors(cluster: &Cluster) -> BTreeMap<u32, i32> {
    cluster.engines("executor").iter().filter_map(|e| Some((executor_number(e)?, e.pid))).collect()
}

fn workers(cluster: &Cluster) -> Vec<Value> {
    let workers = ask(cluster, &["workers"]);
    workers.as_array().unwrap_or_else(|| panic!("{workers}")).clone()
}

fn worker_id(cluster: &Cluster, index: usize) -> String {
    cluster.workers[index].ready_text("worker_id")
}

#[test]
fn a_worker_killed_and_started_again_adopts_its_executors_and_nothing_of_the_query_runs_twice() {
    let mut cluster = Cluster::start(0, 4);
    cluster.worker_args = ["--adopt-within", "30s"].map(str::to_owned).to_vec();
    cluster.add_worker();
    let expected = expected(&cluster);
    for (name, in_map) in [("map.sql", true), ("reduce.sql", false)] {
        let signals = hold::signals(&cluster, name.trim_end_matches(".sql"));
        let child = submit(&cluster, name, &query(&signals, in_map), &["--num-executors", "3"]);
        hold::wait(&cluster, &signals, 1);
        let before = wait_for("three executors", LIMIT, || {
            let running = executors(&cluster);
            if running.len() == 3 { Ok(running) } else { Err(format!("{running:?}")) }
        });
        let incarnation = worker_id(&cluster, 0);
        cluster.restart_worker(0);
        assert_eq!(worker_id(&cluster, 0), incarnation);
        assert_eq!(executors(&cluster), before, "the same processes\n{}", cluster.logs());
        hold::go(&signals);
        assert_eq!(finish(&cluster, child).stdout, expected);
        let status = named_application(&cluster, name);
        assert!(stages(&status).count() >= 2, "{status:#}");
        assert!(stages(&status).all(|stage| stage["again"] == 0), "{status:#}");
        let granted: Vec<u64> =
            status["executors"].as_array().unwrap().iter().filter_map(|e| e["number"].as_u64()).collect();
        assert_eq!(granted.len(), 3, "none was replaced: {status:#}");
        // The log of one that ended under the next run of its worker, written under both.
        let id = status["id"].as_str().unwrap();
        let logs = cluster.run(["logs", id, "--executor", &granted[0].to_string()]);
        assert_eq!(logs.code, 0, "{}", logs.stderr);
    }
    cluster.workers[0].stop();
    cluster.assert_clean();
}

#[test]
fn a_drained_worker_takes_nothing_new_and_leaves_when_nobody_needs_it() {
    // The other worker has room for both executors and for one more.
    let mut cluster = Cluster::start(2, 3);
    let expected = expected(&cluster);
    let signals = hold::signals(&cluster, "signals");
    let child = submit(&cluster, "long.sql", &query(&signals, false), &["--num-executors", "2"]);
    // The worker of a task that stands still: its executor cannot move before the task has ended.
    let held = *hold::wait(&cluster, &signals, 1).first().unwrap();
    let status = named_application(&cluster, "long.sql");
    let holder = items(&status, "executors").find(|executor| executor["number"] == held).unwrap();
    let index = usize::from(holder["worker"] != *worker_id(&cluster, 0));
    let drained = worker_id(&cluster, index);
    let drain = Started::of(&mut cluster.submit(["workers", "drain", &drained]));
    let state = |wanted: &str| {
        wait_for(wanted, LIMIT, || {
            let workers = workers(&cluster);
            let worker = workers.iter().find(|worker| worker["id"] == *drained).unwrap();
            if worker["status"] == wanted { Ok(worker.clone()) } else { Err(worker.to_string()) }
        })
    };
    let worker = state("DRAINING");
    assert!(!worker["processes"].as_array().unwrap().is_empty(), "what runs there goes on: {worker}");
    // What is measured of it.
    wait_for("what executors take", LIMIT, || {
        let status = named_application(&cluster, "long.sql");
        let all = status["executors"].as_array().unwrap();
        let seen = |e: &Value| e["usage"]["memory_bytes"].as_u64() > Some(0) && e["usage"]["cpu_ms"].is_u64();
        let mut running = all.iter().filter(|e| e["state"] == "RUNNING").peekable();
        if running.peek().is_some() && running.all(seen) && status["driver_usage"]["memory_bytes"].is_u64() {
            Ok(())
        } else {
            Err(status.to_string())
        }
    });
    // It gives up waiting; the drain goes on.
    let run = cluster.run(["workers", "drain", &drained, "--timeout", "100ms"]);
    assert_eq!(run.code, 124, "{}", run.stderr);
    assert!(run.stderr.contains("has not left within 100 ms: it runs app-"), "{}", run.stderr);

    // Others go elsewhere, or wait.
    let other = worker_id(&cluster, 1 - index);
    let script = cluster.script("short.sql", "SELECT 1;\n");
    let flags = ["--deploy-mode", "cluster", "--detach", "--num-executors", "4"].map(std::ffi::OsStr::new);
    assert_eq!(cluster.run(flags.into_iter().chain([script.as_os_str()])).code, 0);
    wait_for("its end", LIMIT, || {
        let status = named_application(&cluster, "short.sql");
        let on = |e: &Value| e["worker"].as_str().map(str::to_owned);
        let placed: Vec<_> = status["executors"].as_array().unwrap().iter().filter_map(on).collect();
        assert!(placed.iter().all(|worker| *worker == other), "{status:#}");
        if status["state"] == "FINISHED" { Ok(()) } else { Err(status.to_string()) }
    });

    assert!(procs::resident_kib(cluster.workers[index].pid()).is_some(), "it lives");
    hold::go(&signals);
    assert_eq!(finish(&cluster, child).stdout, expected);
    let run = drain.finish();
    assert_eq!(
        (run.code, run.stdout.as_str()),
        (0, format!("{drained} has left\n").as_str()),
        "{}",
        run.stderr
    );
    state("LEFT");
    let ended = cluster.workers[index].wait();
    assert_eq!(ended.code(), Some(0), "{}", cluster.logs());
    let again: usize =
        stages(&named_application(&cluster, "long.sql")).filter(|stage| stage["again"] != 0).count();
    assert_eq!(again, 0, "it was not gone before its outputs had been read");
}

#[test]
fn a_drain_can_be_taken_back() {
    let cluster = Cluster::start(1, 2);
    let id = worker_id(&cluster, 0);
    let run = cluster.run(["workers", "drain", "nobody"]);
    assert_eq!(run.code, 2, "{}", run.stderr);
    assert!(run.stderr.contains("there is no worker \"nobody\""), "{}", run.stderr);
    // An idle one would leave at once: something has to hold it.
    let signals = hold::signals(&cluster, "signals");
    let child = submit(&cluster, "long.sql", &query(&signals, true), &["--num-executors", "1"]);
    hold::wait(&cluster, &signals, 1);
    assert_eq!(cluster.run(["workers", "drain", &id, "--detach"]).code, 0);
    let overview = workers(&cluster);
    assert_eq!(overview[0]["status"], "DRAINING");
    assert_eq!(cluster.run(["workers", "undrain", "127.0.0.1"]).code, 0, "named by its host");
    assert_eq!(workers(&cluster)[0]["status"], "ALIVE");
    hold::go(&signals);
    finish(&cluster, child);
    assert_eq!(cluster.run([cluster.script("next.sql", "SELECT 1;\n")]).code, 0, "it takes work again");
}

#[test]
fn an_executor_over_its_memory_dies_alone_with_the_reason_and_the_query_ends_right() {
    let cluster = Cluster::start(1, 2);
    let expected = expected(&cluster);
    let signals = hold::signals(&cluster, "signals");
    let eat = format!("test_eat(l_quantity, '{}', 1)", signals.display());
    let sql = query(&signals, false).replace("l_quantity", &eat);
    let more = ["--num-executors", "2", "--executor-memory", "256m"];
    let child = submit(&cluster, "glutton.sql", &sql, &more);
    // The others could do without the one that takes its place: they do not end before it is there.
    wait_for("an executor in the place of the dead one", LIMIT, || {
        let status = named_application(&cluster, "glutton.sql");
        let running = items(&status, "executors").filter(|executor| executor["state"] == "RUNNING").count();
        match items(&status, "executors").count() {
            3.. if running == 2 => Ok(()),
            _ => Err(format!("{status:#}\n{}", cluster.logs())),
        }
    });
    hold::go(&signals);
    assert_eq!(finish(&cluster, child).stdout, expected);
    let status = named_application(&cluster, "glutton.sql");
    let executors = status["executors"].as_array().unwrap();
    let dead =
        |e: &&Value| e["message"].as_str().is_some_and(|m| m.contains("exceeded 256 MiB (+384 MiB overhead"));
    let killed: Vec<&Value> = executors.iter().filter(dead).collect();
    assert_eq!((executors.len(), killed.len()), (3, 1), "one died and one took its place: {status:#}");
    let text = killed[0]["message"].as_str().unwrap();
    assert!(text.contains("raise --executor-memory"), "{text}");
    // Its sibling has lived on to the end, and so has the worker.
    let siblings = executors.iter().filter(|e| !dead(e));
    assert!(siblings.clone().all(|e| e["ended_ms"].as_u64() >= status["ended_ms"].as_u64()), "{status:#}");
    assert_eq!(workers(&cluster)[0]["status"], "ALIVE");
}

#[test]
fn a_script_from_the_console_runs_and_its_page_shows_the_result() {
    let cluster = Cluster::start(1, 2);
    let ui = cluster.ui();
    let form = cluster.get(&ui, "/sql").unwrap();
    let hidden = |name: &str| {
        let (_, rest) = form.split_once(&format!("name=\"{name}\" value=\"")).unwrap();
        rest.split('"').next().unwrap().to_owned()
    };
    let send = |script: &str, act: &str, key: &str| {
        let script: String = script.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let fields = format!(
            "script={script}&executors=1&cores=1&memory=512m&output=csv&act={act}&key={key}&ticket={}",
            hidden("ticket")
        );
        let answer = cluster.send_form(&ui, "/sql", &fields).unwrap();
        let location = answer.lines().find_map(|line| line.strip_prefix("location: "));
        location.unwrap_or_else(|| panic!("{answer}")).to_owned()
    };
    let until = |page: &str, text: &str| {
        wait_for(text, LIMIT, || {
            let answer = cluster.get(&ui, page)?;
            if answer.contains(text) { Ok(answer) } else { Err(format!("{answer}\n{}", cluster.logs())) }
        })
    };
    let page = send("SELECT 'a < b' AS text, 40 + 2 AS answer;\nSELECT 7 AS seven;", "run", &hidden("key"));
    let answer = until(&page, "</span>finished");
    assert!(answer.contains("text,answer\na &lt; b,42") && answer.contains("seven\n7"), "{answer}");
    let links = answer.split("href=\"").filter_map(|rest| rest.split('"').next());
    let file = cluster.get(&ui, links.clone().find(|link| link.contains("/raw?")).unwrap()).unwrap();
    assert!(
        file.contains("content-disposition: attachment") && file.contains("a < b,42\n\nseven\n7\n"),
        "{file}"
    );

    let page = send("SELECT 1", "explain", "explained");
    until(&page, "ProjectionExec");
    let page = send("SELECT * FROM nowhere", "run", "mistaken");
    assert!(until(&page, "console.sql:1:").contains("failed"), "with the place of the mistake");
}
