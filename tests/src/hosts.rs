//! Workers on hosts of their own, each with a network namespace and a disk: what they have used, and what may ail them.

use crate::cluster::{Cluster, Run, binary};
use crate::netns::Lab;
use crate::procs;
use crate::suite::parquet_view;
use rustix::process::Signal;
use std::cell::RefCell;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The master and `submit` run on a further host.
pub struct Hosts {
    pub cluster: Cluster,
    frozen: RefCell<Vec<i32>>,
}

impl Drop for Hosts {
    /// They would not notice that their worker has ended.
    fn drop(&mut self) {
        self.frozen.take().into_iter().for_each(|pid| procs::kill(pid, Signal::KILL));
    }
}

/// Of all hosts together, since they have started.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Usage {
    /// TCP connections that were opened, also by the master and the driver.
    pub connections: u64,
    /// Calls that workers have got for map outputs.
    pub fetches: u64,
    /// What the workers' hosts have sent.
    pub sent_bytes: u64,
}

impl Usage {
    pub fn since(self, before: Self) -> Self {
        Self {
            connections: self.connections - before.connections,
            fetches: self.fetches - before.fetches,
            sent_bytes: self.sent_bytes - before.sent_bytes,
        }
    }
}

impl Hosts {
    /// Says why not, where that needs rights that we lack.
    pub fn start(hosts: usize, cores: u32) -> Result<Self, String> {
        Ok(Self { cluster: Cluster::start_on_hosts(Lab::new(hosts)?, cores), frozen: RefCell::default() })
    }

    /// The start of a script that declares the table `t`. Each of its files has `file_bytes`, and the numbers `v` below `rows` in 30 groups `k`.
    pub fn sparse_table(&self, rows: u64, files: u64, file_bytes: u64) -> String {
        let small = self.cluster.dir().join("small.parquet");
        write_parquet(&format!("SELECT id % 30 AS k, id AS v FROM range({rows})"), &small);

        let directory = self.cluster.dir().join("t");
        write_sparse_files(&small, &directory, files, file_bytes);
        parquet_view("t", &directory)
    }

    pub fn usage(&self) -> Usage {
        let cluster = &self.cluster;
        let network =
            |pid: i32, file| std::fs::read_to_string(format!("/proc/{pid}/net/{file}")).expect("counters");
        let daemons = cluster.workers.iter().chain(&cluster.masters);
        let connections = daemons.map(|daemon| opened_connections(&network(daemon.pid(), "snmp"))).sum();
        let sent_bytes = cluster.workers.iter().map(|worker| sent_bytes(&network(worker.pid(), "dev"))).sum();

        let fetches = cluster.workers.iter().map(|worker| {
            let metrics =
                cluster.get(worker.ready_text("ui").trim_end_matches('/'), "/metrics").expect("metrics");
            let line =
                metrics.lines().find(|line| line.starts_with("firesteel_worker_shuffle_fetches_total"));
            number(line.and_then(|line| line.split_whitespace().last()))
        });
        Usage { connections, fetches: fetches.sum(), sent_bytes }
    }

    /// As a firewall would that drops packets. Heartbeats and the executors' ports still work.
    pub fn close_worker_port(&self, host: usize) {
        let port = self.cluster.workers[host].ready["port"].as_u64().expect("a port");
        self.cluster.lab().close_port(host, port);
    }

    /// Its worker, and all that this has launched.
    fn processes(&self, host: usize) -> Vec<i32> {
        let mut family = vec![self.cluster.workers[host].pid()];
        let mut next = 0;
        while let Some(&parent) = family.get(next) {
            family.extend(procs::children(parent));
            next += 1;
        }
        family
    }

    /// As if it had lost its power: no connection is closed.
    pub fn vanish(&self, host: usize) {
        self.cluster.lab().isolate(host);
        self.processes(host).into_iter().for_each(|pid| procs::kill(pid, Signal::KILL));
    }

    /// Its kernel still answers, but no process goes on.
    pub fn freeze(&self, host: usize) {
        let processes = self.processes(host);
        processes.iter().for_each(|pid| procs::kill(*pid, Signal::STOP));
        self.frozen.borrow_mut().extend(processes);
    }

    pub fn terminate_worker(&self, host: usize) {
        self.cluster.workers[host].signal(Signal::TERM);
    }

    /// For 20 s no host reaches any other.
    pub fn lose_switch(&self) {
        let lab = self.cluster.lab();
        (0..lab.nodes()).for_each(|host| lab.isolate(host));
        // The length of the outage.
        std::thread::sleep(Duration::from_secs(20));
        lab.heal();
    }

    /// Executors that start there from now on have one page for their map outputs.
    pub fn fill_shuffle_disk(&self, host: usize) {
        let shuffle = self.cluster.dir().join("disk/shuffle");
        self.mount(
            host,
            &["-t".as_ref(), "tmpfs".as_ref(), "-osize=4k".as_ref(), "tmpfs".as_ref(), &shuffle],
        );
    }

    pub fn damage_map_outputs(&self, host: usize) {
        let outputs = files_below(&self.cluster.worker_dir(host).join("shuffle"));
        assert!(flip_a_bit_of_each(outputs) > 0, "host {host} has no map output");
    }

    /// Of all hosts.
    pub fn damage_spills(&self) {
        let mut files =
            Vec::from_iter(self.cluster.scratch_directories().iter().flat_map(|dir| files_below(dir)));
        files.retain(|file| file.to_string_lossy().contains("/datafusion-"));
        assert!(flip_a_bit_of_each(files) > 0, "nothing has been spilled");
    }

    fn executors(&self, host: usize) -> Vec<i32> {
        let family = self.processes(host);
        let executors = self.cluster.engines("executor").into_iter().map(|executor| executor.pid);
        let own = Vec::from_iter(executors.filter(|pid| family.contains(pid)));
        assert!(!own.is_empty(), "no executor runs on host {host}");
        own
    }

    pub fn starve(&self, host: usize) {
        ration(self.executors(host), Duration::from_secs(1));
    }

    /// Its executors still answer at once.
    pub fn throttle(&self, host: usize) {
        ration(self.executors(host), Duration::from_millis(100));
    }

    pub fn starve_worker(&self, host: usize) {
        let worker = self.cluster.workers[host].pid();
        self.frozen.borrow_mut().push(worker);
        ration(vec![worker], Duration::from_secs(1));
    }

    /// Executors that start there from now on find the directory of the table `t` empty.
    pub fn hide_table(&self, host: usize) {
        self.mount_over_table(host, |_| {});
    }

    /// Executors that start there from now on wait for ever when they open a file of the table `t`.
    pub fn hang_table(&self, host: usize) {
        let pipe = |path: &Path| rustix::fs::mkfifoat(rustix::fs::CWD, path, 0o644.into()).expect("a pipe");
        self.mount_over_table(host, pipe);
    }

    /// Executors that start there from now on find other files under the names of those of the table `t`.
    pub fn make_table_stale(&self, host: usize) {
        self.mount_over_table(host, |path| std::fs::write(path, "an older version").expect("a file"));
    }

    /// For executors that start there from now on, the directory `output` is one of their own.
    pub fn hide_output(&self, host: usize) {
        let [output, own] = ["output", "instead-of-output"].map(|name| self.cluster.dir().join(name));
        for directory in [&output.join("rows"), &own] {
            std::fs::create_dir_all(directory).expect("a new directory");
        }
        std::fs::write(output.join("rows/_earlier"), "").expect("a file");
        self.mount(host, &["--bind".as_ref(), &own, &output]);
    }

    /// For executors that start there from now on, the directory `output` is read-only.
    pub fn protect_output(&self, host: usize) {
        let output = self.cluster.dir().join("output");
        std::fs::create_dir(&output).expect("a new directory");
        self.mount(host, &["--bind".as_ref(), "-oro".as_ref(), &output, &output]);
    }

    /// Of the ports that it has now, only that of the worker answers anybody.
    pub fn close_executors(&self, host: usize) {
        let worker = self.cluster.workers[host].ready["port"].as_u64().expect("a port");
        let lab = self.cluster.lab();
        lab.ports(host)
            .into_iter()
            .filter(|port| *port != worker)
            .for_each(|port| lab.close_port(host, port));
    }

    /// Of its ports, other workers' hosts reach only that of the worker.
    pub fn close_executors_to_peers(&self, host: usize) {
        let port = self.cluster.workers[host].ready["port"].as_u64().expect("a port");
        self.cluster.lab().open_only_to_nodes(host, port);
    }

    /// Small messages still pass at once.
    pub fn narrow_link(&self, host: usize) {
        self.cluster.lab().limit_rate(host, "500kbit");
    }

    /// `make` gets the path of each file's stand-in.
    fn mount_over_table(&self, host: usize, make: impl Fn(&Path)) {
        let table = self.cluster.dir().join("t");
        let other = self.cluster.dir().join("instead-of-t");
        std::fs::create_dir(&other).expect("a new directory");
        for file in std::fs::read_dir(&table).expect("the table") {
            make(&other.join(file.expect("a file").file_name()));
        }
        self.mount(host, &["--bind".as_ref(), &other, &table]);
    }

    fn mount(&self, host: usize, arguments: &[&Path]) {
        let worker = format!("--target={}", self.cluster.workers[host].pid());
        let mounted = Command::new("nsenter").args(["--mount", &worker, "mount"]).args(arguments).status();
        assert!(mounted.expect("nsenter runs").success());
    }

    /// The master and the driver still reach it.
    pub fn cut_from_other_workers(&self, host: usize) {
        let lab = self.cluster.lab();
        (0..lab.nodes()).filter(|other| *other != host).for_each(|other| lab.cut(host, other));
    }
}

/// The processes run for 3 ms in each period, as long as they live.
fn ration(processes: Vec<i32>, period: Duration) {
    const RATION: Duration = Duration::from_millis(3);
    let signal = move |signal| {
        let living = Vec::from_iter(processes.iter().filter(|pid| procs::state(**pid).is_some()));
        living.iter().for_each(|pid| procs::kill(**pid, signal));
        !living.is_empty()
    };
    signal(Signal::STOP);
    std::thread::spawn(move || {
        while signal(Signal::STOP) {
            std::thread::sleep(period - RATION);
            signal(Signal::CONT);
            std::thread::sleep(RATION);
        }
    });
}

/// Runs a statement that has to succeed, without a cluster.
pub fn run_locally(statement: &str) {
    let output = Command::new(binary("submit")).args(["--master", "local", "-e", statement]).output();
    let run = Run::of(output.expect("submit runs"));
    assert_eq!(run.code, 0, "{}", run.stderr);
}

/// Writes the rows of a query into one file.
pub fn write_parquet(query: &str, file: &Path) {
    let parent = file.parent().expect("a directory");
    std::fs::create_dir_all(parent).expect("a directory");
    let directory = tempfile::tempdir_in(parent).expect("a temporary directory");
    let written = directory.path().join("rows");
    run_locally(&format!(
        "INSERT OVERWRITE DIRECTORY '{}' USING parquet SELECT /*+ COALESCE(1) */ * FROM ({query})",
        written.display()
    ));

    let mut paths =
        std::fs::read_dir(written).expect("the rows").map(|entry| entry.expect("an entry").path());
    let part = paths.find(|path| path.extension().is_some_and(|extension| extension == "parquet"));
    std::fs::rename(part.expect("a file of rows"), file).expect("a new name");
}

/// Fills `directory` with names for the content of one file.
pub fn link_copies(original: &Path, directory: &Path, files: u64) {
    // On ext4 a file has at most 65,000 names.
    const LINKS_MAX: u64 = 50_000;
    std::fs::create_dir(directory).expect("a new directory");
    let path = |number: u64| directory.join(format!("part-{number}.parquet"));
    for number in 0..files {
        match number % LINKS_MAX {
            0 => std::fs::copy(original, path(number)).map(drop),
            later => std::fs::hard_link(path(number - later), path(number)),
        }
        .expect("a file");
    }
}

/// How many there are in a directory and below it.
pub fn parquet_files(directory: &Path) -> usize {
    let is_parquet = |path: &&PathBuf| path.extension().is_some_and(|extension| extension == "parquet");
    files_below(directory).iter().filter(is_parquet).count()
}

fn files_below(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).expect("a directory");
    let files = |path: PathBuf| if path.is_dir() { files_below(&path) } else { vec![path] };
    entries.flat_map(|entry| files(entry.expect("an entry").path())).collect()
}

/// Late in each file that has rows, where a reader has not been yet. Returns how many these are.
fn flip_a_bit_of_each(files: Vec<PathBuf>) -> usize {
    const ROWS_BYTES_MIN: u64 = 4096;
    let flip = |path: &PathBuf| {
        let file = std::fs::File::options().read(true).write(true).open(path).ok()?;
        let size = file.metadata().ok().filter(|file| file.len() >= ROWS_BYTES_MIN)?.len();
        let at = size - size / 8;
        let mut byte = [0];
        file.read_exact_at(&mut byte, at).ok()?;
        file.write_all_at(&[byte[0] ^ 1], at).ok()
    };
    files.iter().filter_map(flip).count()
}

fn number(text: Option<&str>) -> u64 {
    text.and_then(|text| text.parse().ok()).unwrap_or_else(|| panic!("{text:?} is no counter"))
}

/// `/proc/net/snmp` has a line of names, and then one of values.
fn opened_connections(snmp: &str) -> u64 {
    let mut lines = snmp.lines().filter(|line| line.starts_with("Tcp:")).map(str::split_whitespace);
    let column = lines.next().and_then(|mut names| names.position(|name| name == "ActiveOpens"));
    number(lines.next().zip(column).and_then(|(mut values, column)| values.nth(column)))
}

/// In `/proc/net/dev`, eight columns about what was received come first.
fn sent_bytes(devices: &str) -> u64 {
    let counters = devices.lines().find_map(|line| line.trim_start().strip_prefix("eth0:"));
    number(counters.and_then(|counters| counters.split_whitespace().nth(8)))
}

/// Fills `directory` with files that each have the rows of a small Parquet file, and a hole before its footer. The planner sees
/// `file_bytes` for each, and the disk holds the rows once.
fn write_sparse_files(small: &Path, directory: &Path, files: u64, file_bytes: u64) {
    let content = std::fs::read(small).expect("a Parquet file");
    let (rest, end) = content.split_at(content.len() - 8);
    let footer_bytes = u32::from_le_bytes(end[..4].try_into().expect("a length")) as usize;
    let (rows, footer) = content.split_at(rest.len() - footer_bytes);

    std::fs::create_dir(directory).expect("a new directory");
    let path = |number: u64| directory.join(format!("part-{number}.parquet"));
    let first = std::fs::File::create(path(0)).expect("a file");
    first.write_all_at(rows, 0).expect("the rows");
    first.write_all_at(footer, file_bytes - footer.len() as u64).expect("the footer");
    for number in 1..files {
        std::fs::hard_link(path(0), path(number)).expect("a link");
    }
}
