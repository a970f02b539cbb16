//! A session that works in bursts: how fast it is back from nothing, and its bill beside the lives of its processes. Then a flood.

use crate::median;
use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::hold;
use firesteel_tests::procs::wait_for;
use firesteel_tests::status::{ask, items, named_application, stages};
use firesteel_tests::terminal::Terminal;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const LIMIT: Duration = Duration::from_secs(120);
const PROMPT: &str = "sql> ";

pub fn run() {
    println!("== elastic: four workers of one core");
    let cluster = Cluster::start(4, 1);
    let table = cluster.script("ones.csv", &format!("v\n{}", "1\n".repeat(200_000))).display().to_string();
    let is_over = AtomicBool::new(false);
    let lived = std::thread::scope(|scope| {
        let lived = scope.spawn(|| core_seconds(&cluster, &is_over));
        let outcome = scope.spawn(|| bursts(&cluster, &table)).join();
        is_over.store(true, Ordering::Relaxed);
        outcome.and(lived.join()).expect("a measurement")
    });
    let billed = ask(&cluster, &["usage"])[0]["core_seconds"].as_f64().expect("a bill");
    println!(
        "  bill             {billed:.2} core-seconds; the workers' processes lived {lived:.2}: {:+.2} %",
        (billed / lived - 1.0) * 100.0
    );
    flood(&cluster, &table);
}

fn settings(mut submit: std::process::Command, more: &[&str]) -> std::process::Command {
    for setting in
        ["test.functions=true", "staged.bytesPerTask=10k", "execution.mode=staged", "shuffle.inlineSize=0"]
            .iter()
            .chain(more)
    {
        submit.args(["--conf", &format!("firesteel.{setting}")]);
    }
    submit
}

fn bursts(cluster: &Cluster, table: &str) {
    let dynamic = ["dynamicAllocation.enabled=true", "dynamicAllocation.executorIdleTimeout=5s"];
    let submit = settings(cluster.submit(["sql", "--name", "bursts", "-o", "csv"]), &dynamic);
    let mut shell = Terminal::start(submit);
    shell.until(PROMPT);
    let mut returns = [(); 3].map(|()| {
        shell.press(&format!(
            "SET spark.sql.files.openCostInBytes = 0; SELECT v, count(*) FROM '{table}' WHERE test_pace(v, '{}', 100) > 0 GROUP BY v;\r",
            cluster.dir().display()
        ));
        shell.until("200000");
        shell.until(PROMPT);
        wait_for("a session without executors", LIMIT, || {
            if cluster.payloads().is_empty() { Ok(()) } else { Err("some".to_owned()) }
        });
        let begin = Instant::now();
        shell.press("SELECT sum(id) FROM range(1000);\r");
        shell.until("499500");
        let ms = begin.elapsed().as_secs_f64() * 1e3;
        shell.until(PROMPT);
        ms
    });
    let status = named_application(cluster, "bursts");
    let again: u64 = stages(&status).filter_map(|stage| stage["again"].as_u64()).sum();
    println!(
        "  three bursts     {} executors came and went, {again} tasks ran twice",
        items(&status, "executors").count()
    );
    println!("  from nothing     {:.0} ms until a query's result", median(&mut returns));
    assert_eq!(cluster.run(["kill", status["id"].as_str().expect("an id")]).code, 0);
    cluster.assert_clean();
}

/// Counts the processes of executors again and again.
fn core_seconds(cluster: &Cluster, is_over: &AtomicBool) -> f64 {
    let (mut sum, mut last) = (0.0, Instant::now());
    while !is_over.load(Ordering::Relaxed) {
        std::thread::sleep(Duration::from_millis(5));
        let (alive, now) = (cluster.engines("executor").len() as f64, Instant::now());
        sum += alive * (now - std::mem::replace(&mut last, now)).as_secs_f64();
    }
    sum
}

/// The tasks of the flood never end, so its executor goes only when its notice has run out.
fn flood(cluster: &Cluster, table: &str) {
    assert_eq!(cluster.run(["queues", "set", "reports", "guaranteed-cores=1"]).code, 0);
    let signals = hold::signals(cluster, "signals");
    let sql = format!(
        "SET spark.sql.files.openCostInBytes = 0; SELECT count(*) FROM '{table}' WHERE test_hold(v, 1, '{}') > 0",
        signals.display()
    );
    let _flood = Started::of(settings(cluster.submit(["--num-executors", "100"]), &[]).args(["-e", &sql]));
    hold::wait(cluster, &signals, 4);
    let begin = Instant::now();
    assert_eq!(cluster.run(["--queue", "reports", "-e", "SELECT sum(id) FROM range(10)"]).code, 0);
    println!(
        "  against a flood  {:.2} s until the other queue's query has ended",
        begin.elapsed().as_secs_f64()
    );
}
