//! From the command's start to its end, for one small SELECT on a warm cluster whose executors do not run yet.

use crate::clocks::{Clocks, children_millis};
use crate::ratio::Ratio;
use crate::{Args, median, percentile, status, turns};
use firesteel_tests::cluster::Cluster;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

const PARTS: [&str; 6] = ["accepted", "driver up", "executors up", "first row", "done", "processor"];
/// The master writes an application's record after its end. That shall count for this round, and not slow the next.
const SETTLING: Duration = Duration::from_millis(150);
const FIRST_ROW: usize = 3;
const DONE: usize = 4;
const PROCESSOR: usize = 5;

/// The cluster of one build, and what was measured on it.
struct Side {
    name: &'static str,
    cluster: Cluster,
    script: PathBuf,
    daemons: Clocks,
    parts: [Vec<f64>; PARTS.len()],
}

impl Side {
    fn new(name: &'static str, programs: Option<&Path>, args: &Args) -> Self {
        let cluster = Cluster::start_from(programs, args.workers, args.cores, "4g");
        let script = cluster.script("one-select.sql", "SELECT 1 + 1 AS two");
        Self { name, daemons: Clocks::under(cluster.dir()), cluster, script, parts: Default::default() }
    }

    /// Of the daemons, of what the workers have launched, and of each `submit`.
    fn processor_millis(&self) -> f64 {
        let parents =
            self.cluster.workers.iter().map(|worker| worker.pid()).chain([std::process::id() as i32]);
        self.daemons.millis().expect("the daemons live") + parents.map(children_millis).sum::<f64>()
    }

    fn measure(&mut self, mode: &str, counts: bool) {
        let before = self.processor_millis();
        let wall = one(&self.cluster, mode, &self.script);
        self.cluster.assert_clean();
        std::thread::sleep(SETTLING);
        let measured = wall.into_iter().chain([self.processor_millis() - before]);
        if counts {
            self.parts.iter_mut().zip(measured).for_each(|(all, value)| all.push(value));
        }
    }

    fn print(&self, mode: &str) {
        let line = |title: &str, of: &dyn Fn(&mut [f64]) -> f64| {
            let cells = self.parts[..=DONE].iter().map(|values| format!(" {:12.1}", of(&mut values.clone())));
            format!("  {mode:<8}{:<6} {title:<7}{}", self.name, cells.collect::<String>())
        };
        let processor = &self.parts[PROCESSOR];
        // One round's is told in ticks; their mean is exact.
        println!(
            "{} {:12.1}",
            line("median", &median),
            processor.iter().sum::<f64>() / processor.len() as f64
        );
        println!("{}", line("p10", &|values| percentile(values, 0.1)));
        println!("{}", line("worst", &|values| percentile(values, 1.0)));
    }
}

pub fn run(args: &Args) {
    println!(
        "== latency: submit -o csv one-select.sql, {} workers of {} cores, {} rounds (ms since the command's start; mean processor time)",
        args.workers, args.cores, args.latency_rounds
    );
    println!("{:24}{}", "", PARTS.map(|name| format!(" {name:>12}")).concat());
    for mode in ["cluster", "client"] {
        let mut sides = vec![Side::new("", None, args)];
        sides.extend(args.beside.as_deref().map(|programs| Side::new("other", Some(programs), args)));
        // The first round pays for reading the binaries from disk.
        for round in 0..=args.latency_rounds {
            turns::order(sides.len(), round).for_each(|at| sides[at].measure(mode, round > 0));
        }
        sides.iter().for_each(|side| side.print(mode));
        if let [this, other] = &sides[..] {
            let ratio = |at: usize| format!("{} {}", PARTS[at], Ratio::of(&this.parts[at], &other.parts[at]));
            println!("  {mode:<8}to the other: {}", [FIRST_ROW, DONE, PROCESSOR].map(ratio).join(", "));
        }
    }
}

fn one(cluster: &Cluster, mode: &str, script: &Path) -> [f64; 5] {
    let begin = Instant::now();
    let begin_ms = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs_f64() * 1e3;
    let mut child = cluster
        .submit(["--deploy-mode", mode, "-q", "-o", "csv"])
        .arg(script)
        .stdout(Stdio::piped())
        .spawn()
        .expect("submit runs");
    let mut out = child.stdout.take().expect("piped");
    let mut first = [0; 1];
    out.read_exact(&mut first).expect("a result");
    let first_row = begin.elapsed().as_secs_f64() * 1e3;
    let mut rest = String::new();
    out.read_to_string(&mut rest).expect("a result");
    assert!(child.wait().expect("wait").success());
    let done = begin.elapsed().as_secs_f64() * 1e3;
    assert_eq!(rest, "wo\n2\n");

    let status = status::newest(&cluster.url);
    let progress = status.progress.unwrap_or_default();
    let since = |ms: u64| if ms == 0 { 0.0 } else { (ms as f64 - begin_ms).max(0.0) };
    let driver_up = progress.jobs.first().map_or(0, |job| job.started_ms);
    let task_started = progress
        .jobs
        .iter()
        .flat_map(|job| &job.stages)
        .flat_map(|stage| &stage.tasks)
        .map(|task| task.started_ms)
        .min()
        .unwrap_or(0);
    [since(status.submitted_ms), since(driver_up), since(task_started), first_row, done]
}
