//! How time and memory grow with what is asked, in one process: ten times as much should take ten times as long, or less.

use firesteel_tests::cluster::binary;
use firesteel_tests::suite::csv_view;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

/// A kind of size: its name, the smaller size, and the script for one; files go into the directory.
type Case = (&'static str, usize, fn(usize, &Path) -> String);

const CASES: [Case; 11] = [
    ("statements", 1_000, |n, _| (0..n).fold(String::new(), |sql, n| sql + &format!("SELECT {n};\n"))),
    ("statements in one line", 1_000, |n, _| {
        (0..n).fold(String::new(), |sql, n| sql + &format!("SELECT {n};"))
    }),
    ("passwords", 1_000, |n, _| "SELECT 'https://u:p@h/x' AS a;\n".repeat(n)),
    ("bytes of a script", 1_000_000, |n, _| {
        let values: Vec<String> = (0..n / 8).map(|n| format!("{n:07}")).collect();
        format!("SELECT count(*) FROM (SELECT 5 AS a) WHERE a IN ({});", values.join(","))
    }),
    ("columns", 500, |n, dir| {
        let row = |prefix: &str| (0..n).map(|n| format!("{prefix}{n}")).collect::<Vec<_>>().join(",");
        let file = write(dir, "wide.csv", &format!("{}\n{}\n", row("c"), row("")));
        format!("{}SELECT * FROM t;", table(&file))
    }),
    ("conditions", 100, |n, dir| {
        let file = write(dir, "one.csv", "a\n1\n");
        let all: Vec<String> = (0..n).map(|n| format!("a * {n} <> -1")).collect();
        format!("{}SELECT count(*) FROM t WHERE {};", table(&file), all.join(" AND "))
    }),
    ("conditions of a join", 100, |n, dir| {
        let names: Vec<String> = (0..500).map(|n| format!("c{n}")).collect();
        let file = write(dir, "wide.csv", &format!("{}\n{}\n", names.join(","), vec!["1"; 500].join(",")));
        let all = (0..n).map(|n| format!(" AND a.c{} <= b.c{} + {n}", n % 500, n * 7 % 500));
        let all: String = all.collect();
        format!("{}SELECT count(*) FROM t a JOIN t b ON a.c0 = b.c0{all};", table(&file))
    }),
    ("files of a table", 2_000, |n, dir| {
        let files = dir.join(format!("files-{n}"));
        std::fs::create_dir(&files).expect("temporary directory");
        (0..n).for_each(|n| drop(write(&files, &format!("{n}.csv"), "a\n1\n")));
        format!("{}SELECT count(*) FROM t;", table(&format!("{}/", files.display())))
    }),
    ("partitions", 500, |n, dir| {
        let target = dir.join(format!("partitions-{n}"));
        let rows = format!("SELECT id AS a, id % {n} AS p FROM range(500000)");
        format!(
            "CREATE TABLE p{n} USING parquet PARTITIONED BY (p) LOCATION '{}' AS {rows};",
            target.display()
        )
    }),
    ("levels of brackets", 100, |n, dir| {
        let file = write(dir, "one.csv", "a\n1\n");
        format!(
            "{}SELECT count(*) FROM t WHERE {}a = 1{};",
            table(&file),
            "(".repeat(n),
            " OR a = 2)".repeat(n)
        )
    }),
    ("bytes of a value", 10_000_000, |n, dir| {
        let file = write(dir, "long.csv", &format!("a,b\n1,{}\n", "x".repeat(n)));
        format!("{}SELECT length(b) FROM t;", table(&file))
    }),
];

pub fn run() {
    println!(
        "== growth: a script of one size and of ten times that, in one process; from 1 to 10 is as it should be"
    );
    let dir = tempfile::tempdir().expect("temporary directory");
    let (idle, idle_kib) = measure(dir.path(), "SELECT 1;", &[]);
    for (what, size, script) in CASES {
        let mut took = [size, size * 10].map(|size| measure(dir.path(), &script(size, dir.path()), &[]));
        for (time, kib) in &mut took {
            (*time, *kib) = (time.saturating_sub(idle), kib.saturating_sub(idle_kib));
        }
        let [(before, kib_before), (after, kib)] = took;
        println!(
            "  {what:<23} {size:>10} → {:>10}: {:>6.0} → {:>6.0} ms, {:>5.0} → {:>5.0} MiB, ratios {:.1}, {:.1}",
            size * 10,
            before.as_secs_f64() * 1e3,
            after.as_secs_f64() * 1e3,
            kib_before as f64 / 1024.0,
            kib as f64 / 1024.0,
            after.as_secs_f64() / before.as_secs_f64().max(1e-3),
            kib as f64 / kib_before.max(1024) as f64,
        );
    }
}

fn write(dir: &Path, name: &str, text: &str) -> String {
    let path = dir.join(name);
    std::fs::write(&path, text).expect("temporary directory");
    path.display().to_string()
}

fn table(file: &str) -> String {
    csv_view("t", Path::new(file))
}

/// How long the script works, which other programs change little, and the most memory that was resident.
pub fn measure(dir: &Path, sql: &str, flags: &[&str]) -> (Duration, u64) {
    let script = write(dir, "growth.sql", sql);
    let before = children_ticks();
    let mut engine = Command::new(binary("firesteel-engine"))
        .args(["local", "--cores", "1", "-o", "csv", &script])
        .arg(format!("--conf=spark.sql.warehouse.dir={}", dir.join("warehouse").display()))
        .args(flags)
        .stdout(Stdio::null())
        .spawn()
        .expect("the engine runs");
    let mut peak = 0;
    let status = loop {
        peak = peak.max(peak_kib(engine.id()).unwrap_or(0));
        match engine.try_wait().expect("wait") {
            Some(status) => break status,
            None => std::thread::sleep(Duration::from_millis(2)),
        }
    };
    assert!(status.success(), "{}", &sql[..sql.len().min(200)]);
    (Duration::from_millis(10) * (children_ticks() - before) as u32, peak)
}

/// The processor's time of all children that have ended, in hundredths of a second.
fn children_ticks() -> u64 {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let fields = stat.rsplit_once(") ").map_or("", |(_, fields)| fields).split(' ');
    fields.skip(13).take(2).filter_map(|ticks| ticks.parse::<u64>().ok()).sum()
}

fn peak_kib(pid: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find(|line| line.starts_with("VmHWM:"))?;
    line.split_whitespace().nth(1)?.parse().ok()
}
