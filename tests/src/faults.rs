//! What may happen to one of four hosts while a query runs. The tests and `bench wide-cluster` run the same list.

use crate::cluster::{Daemon, Run, Started};
use crate::hold;
use crate::hosts::Hosts;
use crate::procs::wait_for;
use crate::status::{items, named_application};
use firesteel_common::exclusion::ExclusionReason::{self, CutOff, FailsTasks, PortClosed, Slow, Stuck};
use std::fmt;
use std::path::Path;
use std::time::{Duration, Instant};

/// Each has one executor of one core.
pub const HOSTS: usize = 4;

const ROWS: u64 = 6_000;
const FILES: u64 = 8;
const FILE_BYTES: u64 = 128 << 20;
const SORTED_ROWS: u64 = 600_000;
const SCRIPT: &str = "ailing.sql";
const LIMIT: Duration = Duration::from_secs(90);

/// When a fault comes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    BeforeExecutors,
    /// The same, and the rows are first copied into the directory `output`, in this format.
    BeforeWrite(&'static str),
    /// Every host has a task of a grouping's first stage.
    DuringScan,
    /// Every host has a part of a cached table, which a grouping is about to read.
    AfterCaching,
    /// A sort has spilled, and has given its first rows.
    AfterSpilling,
}

#[derive(Clone, Copy)]
pub struct Fault {
    pub name: &'static str,
    mode: &'static str,
    moment: Moment,
    executors: usize,
    strike: fn(&Hosts, usize),
    /// `None` if the masters notice the fault themselves, or it passes.
    pub exclusion: Option<ExclusionReason>,
}

const fn fault(
    name: &'static str,
    mode: &'static str,
    moment: Moment,
    strike: fn(&Hosts, usize),
    exclusion: Option<ExclusionReason>,
) -> Fault {
    Fault { name, mode, moment, executors: HOSTS, strike, exclusion }
}

/// The application has a single executor, on the host that ails.
const fn alone(fault: Fault) -> Fault {
    Fault { executors: 1, ..fault }
}

/// What the times of the others are compared with.
pub const NO_FAULT: Fault = fault("nothing", "auto", Moment::DuringScan, |_, _| {}, None);

pub const FAULTS: [Fault; 36] = {
    use Moment::{AfterCaching, AfterSpilling, BeforeExecutors, BeforeWrite, DuringScan};
    [
        fault("closed port", "staged", DuringScan, Hosts::close_worker_port, Some(PortClosed)),
        fault("cut from peers", "auto", DuringScan, Hosts::cut_from_other_workers, Some(CutOff)),
        fault("starved", "auto", DuringScan, Hosts::starve, Some(Slow)),
        fault("hung mount", "auto", BeforeExecutors, Hosts::hang_table, Some(Stuck)),
        fault("missing mount", "auto", BeforeExecutors, Hosts::hide_table, Some(FailsTasks)),
        fault("damaged spill", "auto", AfterSpilling, |hosts, _| hosts.damage_spills(), None),
        fault("vanished", "auto", DuringScan, Hosts::vanish, None),
        fault("frozen", "auto", DuringScan, Hosts::freeze, None),
        fault("unplugged", "staged", DuringScan, |hosts, host| hosts.cluster.lab().isolate(host), None),
        fault("switch down for 20 s", "auto", DuringScan, |hosts, _| hosts.lose_switch(), None),
        fault("terminated", "auto", DuringScan, Hosts::terminate_worker, None),
        fault("full shuffle disk", "staged", BeforeExecutors, Hosts::fill_shuffle_disk, None),
        fault("closed port, cached rows", "auto", AfterCaching, Hosts::close_worker_port, None),
        fault("cut from peers, cached rows", "auto", AfterCaching, Hosts::cut_from_other_workers, None),
        fault("damaged outputs, cached rows", "auto", AfterCaching, Hosts::damage_map_outputs, None),
        fault(
            "executors' ports closed",
            "pipelined",
            DuringScan,
            Hosts::close_executors_to_peers,
            Some(CutOff),
        ),
        fault("narrow link", "auto", DuringScan, Hosts::narrow_link, Some(Slow)),
        fault("stale mount", "auto", BeforeExecutors, Hosts::make_table_stale, Some(FailsTasks)),
        fault("output not mounted", "auto", BeforeWrite("PARQUET"), Hosts::hide_output, Some(FailsTasks)),
        fault("hung mount, staged", "staged", BeforeExecutors, Hosts::hang_table, Some(Stuck)),
        fault(
            "cut from peers, pipelined",
            "pipelined",
            DuringScan,
            Hosts::cut_from_other_workers,
            Some(CutOff),
        ),
        fault("closed port, cached rows, staged", "staged", AfterCaching, Hosts::close_worker_port, None),
        fault("starved, pipelined", "pipelined", DuringScan, Hosts::starve, Some(Slow)),
        fault("cut from peers, staged", "staged", DuringScan, Hosts::cut_from_other_workers, Some(CutOff)),
        fault("throttled", "auto", DuringScan, Hosts::throttle, Some(Slow)),
        fault("starved daemon", "staged", DuringScan, Hosts::starve_worker, Some(Slow)),
        fault("missing mount, pipelined", "pipelined", BeforeExecutors, Hosts::hide_table, Some(FailsTasks)),
        fault("output not mounted, Delta", "auto", BeforeWrite("DELTA"), Hosts::hide_output, None),
        fault("output read-only", "auto", BeforeWrite("PARQUET"), Hosts::protect_output, Some(FailsTasks)),
        alone(fault(
            "only host, missing mount",
            "auto",
            BeforeExecutors,
            Hosts::hide_table,
            Some(FailsTasks),
        )),
        alone(fault(
            "only host, output not mounted",
            "auto",
            BeforeWrite("PARQUET"),
            Hosts::hide_output,
            Some(FailsTasks),
        )),
        alone(fault("only host, hung mount", "auto", BeforeExecutors, Hosts::hang_table, Some(Stuck))),
        alone(fault("only host, starved", "auto", DuringScan, Hosts::starve, Some(Slow))),
        alone(fault("only host, throttled", "staged", DuringScan, Hosts::throttle, Some(Slow))),
        alone(fault("only host, closed port", "staged", DuringScan, Hosts::close_worker_port, None)),
        alone(fault("only host, executor's port closed", "auto", DuringScan, Hosts::close_executors, None)),
    ]
};

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

pub struct Trial {
    pub run: Run,
    /// From the moment at which all executors ran.
    pub time: Duration,
    expected: String,
    pub ailing: usize,
    /// How notices name the ailing host.
    host: String,
}

impl Trial {
    /// The notices about hosts that the application has left out.
    pub fn exclusions(&self) -> Vec<&str> {
        self.run.stderr.lines().filter(|line| line.contains("gets no tasks for 5 minutes")).collect()
    }

    /// The rows are right, and no healthy host has been blamed.
    pub fn is_right(&self) -> bool {
        self.run.code == 0
            && self.run.stdout.ends_with(&self.expected)
            && self.exclusions().iter().all(|line| line.contains(&self.host))
    }
}

impl Fault {
    /// The statements that stand still at `signals`, and how their output ends.
    fn query(&self, signals: &Path, output: &Path) -> (String, String) {
        let signals = signals.display();
        let grouping = |rows: &str| {
            format!(
                "SELECT count(*) AS groups, sum(n) AS n FROM (SELECT v, count(*) AS n FROM {rows} GROUP BY v);"
            )
        };
        let groups = format!("groups,n\n{ROWS},{}\n", ROWS * FILES);
        match self.moment {
            Moment::BeforeExecutors | Moment::DuringScan => {
                (grouping(&format!("t WHERE test_hold(k, 1, '{signals}') >= 0")), groups)
            }
            Moment::BeforeWrite(format) => {
                let copy = format!("{}/rows", output.display());
                let create = format!(
                    "CREATE TABLE copied (k BIGINT, v BIGINT) USING {format} LOCATION '{copy}';
                     INSERT INTO copied SELECT * FROM t;"
                );
                (create + &grouping(&format!("{format}.`{copy}`")), groups)
            }
            Moment::AfterCaching => {
                let pause = format!("SELECT test_hold(k, 1, '{signals}') AS k FROM (VALUES (1)) AS one(k);");
                (format!("CACHE TABLE c AS SELECT * FROM t; {pause} {}", grouping("c")), groups)
            }
            Moment::AfterSpilling => {
                let query = format!(
                    "SELECT count(*) AS n FROM
                       (SELECT id, row_number() OVER (ORDER BY id % 1000, id) AS r FROM range({SORTED_ROWS}))
                     WHERE test_hold(CAST(r AS BIGINT), 1, '{signals}') = id % 1000 * {} + id div 1000 + 1;",
                    SORTED_ROWS / 1000
                );
                (query, format!("n\n{SORTED_ROWS}\n"))
            }
        }
    }

    /// Runs a script with these further flags, while the fault strikes the host `ailing`, or that of the only executor.
    pub fn strike_query(&self, hosts: &Hosts, ailing: usize, flags: &[&str]) -> Trial {
        let cluster = &hosts.cluster;
        let ailing = if self.executors == 1 { first_choice(hosts) } else { ailing };
        let signals = hold::signals(cluster, "signals");
        let start = hold::signals(cluster, "start");
        let table = hosts.sparse_table(ROWS, FILES, FILE_BYTES);
        let pause =
            format!("SELECT test_hold(k, 1, '{}') AS k FROM (VALUES (1)) AS one(k);", start.display());
        let (query, expected) = self.query(&signals, &cluster.dir().join("output"));

        let mut submit = cluster.submit(["-o", "csv", "--conf=firesteel.test.functions=true"]);
        submit.arg(format!("--num-executors={}", self.executors));
        submit.arg(format!("--conf=spark.sql.warehouse.dir={}", cluster.dir().join("warehouse").display()));
        submit.arg(format!("--conf=firesteel.execution.mode={}", self.mode));
        if self.moment == Moment::AfterSpilling {
            submit.args(["--executor-memory=256m", "--conf=firesteel.executor.memoryFraction=0.03"]);
        }
        let is_early = matches!(self.moment, Moment::BeforeExecutors | Moment::BeforeWrite(_));
        if is_early {
            (self.strike)(hosts, ailing);
        }
        let script = cluster.script(SCRIPT, &format!("{table}{pause}\n{query}"));
        let submitted = Started::of(submit.args(flags).arg(script));

        // A query does not wait long for executors that start late, and would never meet the ailing host.
        wait_for("all executors", LIMIT, || {
            let status = named_application(cluster, SCRIPT);
            let running = items(&status, "executors").filter(|executor| executor["state"] == "RUNNING");
            if running.count() == self.executors { Ok(()) } else { Err(status.to_string()) }
        });
        let began = Instant::now();
        hold::go(&start);
        if !is_early {
            hold::wait(cluster, &signals, if self.moment == Moment::DuringScan { self.executors } else { 1 });
            (self.strike)(hosts, ailing);
        }
        if self.exclusion == Some(Slow) {
            // Or it might be done with its few rows before it is found.
            wait_for("an exclusion", LIMIT, || {
                let metrics = cluster.get(&cluster.ui(), "/metrics")?;
                metrics.contains("firesteel_worker_exclusions{").then_some(()).ok_or(String::new())
            });
        }
        hold::go(&signals);

        let run = submitted.finish();
        let host = format!("host {} ", cluster.lab().address(ailing));
        Trial { run, time: began.elapsed(), expected, ailing, host }
    }
}

/// The host on which the masters put the only executor of an idle cluster.
fn first_choice(hosts: &Hosts) -> usize {
    const PROBE: &str = "probe.sql";
    let cluster = &hosts.cluster;
    let script = cluster.script(PROBE, "CACHE TABLE one AS SELECT * FROM range(1);");
    let run = Started::of(cluster.submit(["--num-executors=1"]).arg(script)).finish();
    assert_eq!(run.code, 0, "{}", run.stderr);

    wait_for("the end of the executor", LIMIT, || {
        let status = named_application(cluster, PROBE);
        let ended = items(&status, "executors").find(|executor| executor["state"] != "RUNNING");
        let is_its =
            |worker: &Daemon| ended.is_some_and(|ended| ended["worker"] == worker.ready["worker_id"]);
        cluster.workers.iter().position(is_its).ok_or(status.to_string())
    })
}
