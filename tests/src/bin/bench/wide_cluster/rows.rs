//! A join, a grouping and a sort of real rows cost about the same on a wide cluster as on a narrow one.

use super::cost::Cost;
use super::spark::{self, Standalone};
use super::{Shape, WIDE};
use crate::Args;
use firesteel_tests::hosts::{Hosts, Usage, write_parquet};
use firesteel_tests::programs::target_dir;
use std::path::{Path, PathBuf};

/// The first is what the others are compared with.
const SHAPES: [Shape; 3] = [Shape { hosts: 2, cores: 1 }, WIDE, Shape { hosts: 32, cores: 1 }];
/// At scale 1. They take 2.7 GB in memory, and 1.7 GiB as Parquet.
const ROWS: f64 = 20e6;
const FILES: u64 = 20;
const JOBS: [&str; 3] = ["join", "grouping", "sort"];
/// It costs what the processes' start does.
const NOTHING: &str = "SELECT count(*) FROM range(10)";

/// Of the [`JOBS`], in Spark's SQL. Each ends with one row, which is the number of the table's rows.
fn scripts(data: &Path, hosts: &Hosts) -> [String; 3] {
    let table = format!("parquet.`{}`", data.display());
    let output = hosts.cluster.dir().join("sorted");
    let output = output.display();
    let join = format!(
        "SELECT count_if(concat(a.body, b.name) > '') AS n FROM {table} a JOIN {table} b ON a.id = b.partner"
    );
    let grouping = format!(
        "SELECT count_if(body > '') AS n FROM (SELECT name, max(body) AS body FROM {table} GROUP BY name)"
    );
    let sort = format!(
        "INSERT OVERWRITE DIRECTORY '{output}' USING parquet SELECT * FROM {table} ORDER BY name;
         SELECT count(*) AS n FROM parquet.`{output}`"
    );
    [join, grouping, sort]
}

pub fn run(args: &Args) {
    let rows = (ROWS * args.scale) as u64 / FILES * FILES;
    let data = data(rows);
    let rounds = args.rounds;
    println!(
        "== wide-cluster: {rows} real rows, medians of {rounds} rounds; CPU time is without the processes' start"
    );

    // For each shape and job, what each round has cost. The shapes take turns.
    let mut costs = SHAPES.map(|_| JOBS.map(|_| Vec::new()));
    for _ in 0..rounds {
        for (shape, costs) in SHAPES.into_iter().zip(&mut costs) {
            let hosts = shape.start();
            let (start, _) = Cost::of(&hosts, shape, NOTHING, args);
            for (script, costs) in scripts(&data, &hosts).iter().zip(costs) {
                touch_free_memory();
                let (cost, result) = Cost::of(&hosts, shape, script, args);
                assert!(result.ends_with(&format!("n\n{rows}\n")), "{script}: {result}");
                costs.push(Cost { cpu_seconds: cost.cpu_seconds - start.cpu_seconds, ..cost });
            }
        }
    }

    costs
        .iter_mut()
        .flatten()
        .for_each(|costs| costs.sort_by(|a, b| a.cpu_seconds.total_cmp(&b.cpu_seconds)));
    for (shape, of_shape) in SHAPES.into_iter().zip(&costs) {
        for ((name, own), narrow) in JOBS.into_iter().zip(of_shape).zip(&costs[0]) {
            let Some(median) = own.get(rounds / 2) else { continue };
            let ratio = median.cpu_seconds / narrow[rounds / 2].cpu_seconds;
            let all = Vec::from_iter(own.iter().map(|cost| format!("{:.1}", cost.cpu_seconds))).join(", ");
            println!("  {:>6} {name:<8} {ratio:.2} times: {median} (rounds: {all} s)", shape.name());
        }
    }
    if let Some(python) = &args.spark {
        on_spark(python, &data, rows);
    }
}

/// A virtual machine may hand its free pages back to its host, and whoever touches one next is charged ten times what clearing it takes.
/// That would count against a shape by the memory of its processes, and vary with the seconds since the last run.
fn touch_free_memory() {
    let info = std::fs::read_to_string("/proc/meminfo").expect("the kernel's figures");
    let free_kib = info
        .lines()
        .find_map(|line| line.strip_prefix("MemFree:")?.trim().strip_suffix(" kB")?.parse::<usize>().ok());
    let bytes = (free_kib.expect("MemFree") << 10) / 3 * 2;

    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;
    // SAFETY: nobody else knows the new mapping, and no reference into it is made.
    unsafe {
        let pages = libc::mmap(std::ptr::null_mut(), bytes, libc::PROT_WRITE, flags, -1, 0);
        assert_ne!(pages, libc::MAP_FAILED, "no memory to touch");
        libc::madvise(pages, bytes, libc::MADV_HUGEPAGE);
        libc::madvise(pages, bytes, libc::MADV_POPULATE_WRITE);
        libc::munmap(pages, bytes);
    }
}

/// One round.
fn on_spark(python: &Path, data: &Path, rows: u64) {
    for shape in SHAPES {
        if shape.hosts > spark::HOSTS_MAX {
            println!("  {:>6} Spark is left out: its JVMs would not fit into 24 GiB", shape.name());
            continue;
        }
        let hosts = shape.start();
        let spark = Standalone::start(python, &hosts, shape);
        let (start, _) = spark.run(NOTHING);
        for (name, script) in JOBS.into_iter().zip(scripts(data, &hosts)) {
            touch_free_memory();
            let (cost, result) = spark.run(&script);
            assert_eq!(result.trim(), rows.to_string(), "{name}");
            let seconds = cost.cpu_seconds - start.cpu_seconds;
            let Usage { connections, sent_bytes, .. } = cost.usage;
            print!("  {:>6} {name:<8} on Spark: {seconds:.1} s of CPU time, ", shape.name());
            println!("{connections} connections, {} MiB sent", sent_bytes >> 20);
        }
    }
}

/// It is made once. Its texts are digests, which do not compress well.
fn data(rows: u64) -> PathBuf {
    let directory = target_dir().join(format!("test-data/wide-cluster-{rows}"));
    let is_complete = directory.join("_SUCCESS");
    if is_complete.exists() {
        return directory;
    }

    std::fs::create_dir_all(&directory).expect("a directory");
    for file in 0..FILES {
        let first = file * rows / FILES;
        let end = first + rows / FILES;
        let query = format!(
            "SELECT id, id * 7919 % {rows} AS partner, md5(string(id)) AS name,
                    base64(unhex(sha2(string(id), 512))) AS body
             FROM range({first}, {end})"
        );
        write_parquet(&query, &directory.join(format!("part-{file}.parquet")));
    }
    std::fs::write(is_complete, "").expect("a file");
    directory
}
