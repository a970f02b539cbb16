//! A fresh cluster of the real binaries in a temporary directory, on free ports of the loopback interface, or in network
//! namespaces of its own.

pub use crate::commands::{Run, Started};
use crate::netns::Lab;
use crate::port::Port;
use crate::procs::{self, wait_for};
pub use crate::programs::binary;
use crate::web;
use firesteel_proto::channel::Credentials;
use firesteel_proto::masters::{Leader, Masters};
use firesteel_proto::v1::{self, masters_client::MastersClient};
use firesteel_security::{Access, User, add_token};
use rustix::process::Signal;
use std::ffi::OsStr;
use std::fs::{File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// Generous: a loaded two-core CI machine runs several clusters at once.
const LIMIT: Duration = Duration::from_secs(60);

/// An example program of this workspace, which `cargo test --workspace` builds.
pub fn example(name: &str) -> PathBuf {
    binary("examples").join(name)
}

/// A running daemon; killed when dropped.
#[derive(Debug)]
pub struct Daemon {
    child: Child,
    pub log: PathBuf,
    /// The content of its ready file.
    pub ready: serde_json::Value,
    /// From fork to the ready file.
    pub start_time: Duration,
}

impl Daemon {
    fn start(command: &mut Command, name: &str, dir: &Path) -> Self {
        let ready_file = dir.join(format!("{name}.ready"));
        let _ = std::fs::remove_file(&ready_file);
        let log = dir.join(format!("{name}.log"));
        let log_file = File::options().create(true).append(true).open(&log).expect("log file");
        let begin = Instant::now();
        let mut child = command
            .arg("--ready-file")
            .arg(&ready_file)
            .stdin(Stdio::null())
            .stdout(log_file.try_clone().expect("log file"))
            .stderr(log_file)
            .spawn()
            .unwrap_or_else(|e| panic!("{name}: {e}"));
        let ready = wait_for(&format!("{name} ready"), LIMIT, || {
            if let Some(status) = child.try_wait().expect("wait") {
                panic!("{name} ended with {status}: {}", std::fs::read_to_string(&log).unwrap_or_default());
            }
            let text = std::fs::read(&ready_file).map_err(|e| e.to_string())?;
            let ready: serde_json::Value = serde_json::from_slice(&text).map_err(|e| e.to_string())?;
            // A master that waits for others to found a cluster with has its ports, and no more.
            if ready["forming"] == true { Err("forming".to_owned()) } else { Ok(ready) }
        });
        Self { child, log, ready, start_time: begin.elapsed() }
    }

    pub fn pid(&self) -> i32 {
        self.child.id() as i32
    }

    pub fn signal(&self, signal: Signal) {
        procs::kill(self.pid(), signal);
    }

    pub fn wait(&mut self) -> std::process::ExitStatus {
        self.child.wait().expect("wait")
    }

    /// Kills at once, as a crash would.
    pub fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Asks to end and waits for it.
    pub fn stop(&mut self) {
        if matches!(self.child.try_wait(), Ok(None)) {
            self.signal(Signal::TERM);
            let _ = self.child.wait();
        }
    }

    pub fn ready_text(&self, key: &str) -> String {
        self.ready[key].as_str().unwrap_or_else(|| panic!("{key} in {}", self.ready)).to_owned()
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        self.kill();
    }
}

/// What a master is started with; 0 is any free port.
#[derive(Debug, Default)]
struct MasterPorts {
    client: u16,
    ui: u16,
    raft: u16,
    connect: u16,
}

/// Masters and workers.
pub struct Cluster {
    dir: TempDir,
    pub masters: Vec<Daemon>,
    pub workers: Vec<Daemon>,
    pub url: String,
    worker_cores: u32,
    worker_memory: String,
    /// Further arguments of every worker.
    pub worker_args: Vec<String>,
    /// A program with its arguments that executes each worker.
    pub worker_wrapper: Vec<String>,
    /// Further arguments of every master.
    pub master_args: Vec<String>,
    started: usize,
    /// Those of the masters: one that is down comes back on them.
    ports: Vec<Port>,
    lab: Option<Lab>,
    /// The lab's nodes are the workers', not the masters'.
    has_worker_hosts: bool,
    /// Where the programs are, if not where they were built.
    programs: Option<PathBuf>,
    /// Certificates and tokens, where this cluster has security.
    security: Option<PathBuf>,
}

/// Set, every cluster of the tests has security.
pub const SECURITY: &str = "FIRESTEEL_TEST_SECURITY";

impl Cluster {
    /// One master and `workers` workers of `cores` cores and 4 GiB each (as told to the scheduler).
    pub fn start(workers: usize, cores: u32) -> Self {
        Self::start_with(workers, cores, "4g")
    }

    pub fn start_with(workers: usize, cores: u32, memory: &str) -> Self {
        Self::start_from(None, workers, cores, memory)
    }

    /// As [`Cluster::start_with`], of the programs in this directory: those of another build.
    pub fn start_from(programs: Option<&Path>, workers: usize, cores: u32, memory: &str) -> Self {
        let mut cluster = Self::empty(cores, memory, None);
        cluster.programs = programs.map(Path::to_owned);
        cluster.add_master();
        for _ in 0..workers {
            cluster.add_worker();
        }
        cluster
    }

    /// Several masters, all of them voting, and workers of `cores` cores.
    pub fn start_replicated(masters: usize, workers: usize, cores: u32) -> Self {
        Self::start_replicated_with(masters, workers, cores, &[])
    }

    /// As [`Cluster::start_replicated`], with further arguments for every master.
    pub fn start_replicated_with(masters: usize, workers: usize, cores: u32, args: &[&str]) -> Self {
        let mut cluster = Self::empty(cores, "4g", None);
        cluster.master_args = args.iter().map(|a| (*a).to_owned()).collect();
        cluster.populate(masters, workers);
        cluster
    }

    /// As [`Cluster::start_replicated`], each master in a network namespace of its own; the workers and `submit` in another.
    pub fn start_in_lab(lab: Lab, workers: usize, cores: u32) -> Self {
        let masters = lab.nodes();
        let mut cluster = Self::empty(cores, "4g", Some(lab));
        cluster.populate(masters, workers);
        cluster
    }

    /// A worker on each node of the lab, which sees no other worker's disk; one master and `submit` in the hub.
    pub fn start_on_hosts(lab: Lab, cores: u32) -> Self {
        let workers = lab.nodes();
        let mut cluster = Self::empty(cores, "4g", Some(lab));
        cluster.has_worker_hosts = true;
        cluster.populate(1, workers);
        cluster
    }

    /// As [`Cluster::start_replicated`], with TLS and authentication on every port, whatever [`SECURITY`] says.
    pub fn start_secured(masters: usize, workers: usize, cores: u32) -> Self {
        let mut cluster = Self::open(cores, "4g", None);
        cluster.secure();
        cluster.populate(masters, workers);
        cluster
    }

    /// One master with security and a warehouse, no worker, and these users, who may operate. Jobs reach the directory `data`.
    pub fn start_for_team(users: &[&str]) -> Self {
        Self::start_for_team_at(None, users)
    }

    /// The same with a warehouse elsewhere than in the cluster's directory.
    pub fn start_for_team_at(warehouse: Option<&str>, users: &[&str]) -> Self {
        let mut cluster = Self::open(4, "8g", None);
        cluster.secure();
        std::fs::create_dir(cluster.dir().join("data")).expect("a directory");
        cluster.worker_args.push(format!("--data-dir={}/data", cluster.dir().display()));
        for name in users {
            let user = User { name: (*name).to_owned(), access: Access::Operate, until: None };
            add_token(&cluster.dir().join("security"), user).expect("a token");
        }

        let own = format!("{}/warehouse", cluster.dir().display());
        cluster.master_args.push(format!("--warehouse={}", warehouse.unwrap_or(&own)));
        cluster.populate(1, 0);
        cluster
    }

    fn secure(&mut self) {
        let dir = self.dir.path().join("security");
        firesteel_security::init(&dir, &[]).expect("certificates and tokens");
        self.security = Some(dir);
    }

    /// The files of a role, where this cluster has security.
    pub fn security(&self, role: &str) -> Option<PathBuf> {
        Some(self.security.as_ref()?.join(role))
    }

    /// What a person with this access dials with.
    pub fn credentials(&self, access: &str) -> Credentials {
        let Some(dir) = self.security(access) else { return Credentials::default() };
        let user = firesteel_security::UserSecurity::load(&dir).expect("a person's files");
        Credentials { tls: Some(user.to_masters), token: Some(user.token) }
    }

    /// The masters, as an admin asks them.
    pub fn ask_masters(&self) -> Masters {
        let url = self.url.parse().expect("a master URL");
        Masters::with(&url, self.credentials("admin"))
    }

    /// The whole answer of a page below `ui` (`http://HOST:PORT` or `https://HOST:PORT`), with its head.
    pub fn get(&self, ui: &str, path: &str) -> Result<String, String> {
        self.within(|| web::ask(ui, path, web::Ask::Get, self.security("admin").as_deref()))
    }

    /// The whole answer to a form that is sent to a page.
    pub fn send_form(&self, ui: &str, path: &str, fields: &str) -> Result<String, String> {
        self.within(|| web::ask(ui, path, web::Ask::Form(fields), self.security("admin").as_deref()))
    }

    /// Runs `submit` with the token of this name.
    pub fn run_as(&self, user: &str, args: &[&str]) -> Run {
        Run::of(self.equip(&mut self.submit(args), user).output().expect("submit runs"))
    }

    /// Has a program of this workspace use the files of a role.
    pub fn equip<'a>(&self, command: &'a mut Command, role: &str) -> &'a mut Command {
        match self.security(role) {
            Some(dir) => command.env("FIRESTEEL_SECURITY_DIR", dir),
            // Whatever this user has at home.
            None if role == "admin" => command.env("FIRESTEEL_SECURITY_DIR", "none"),
            None => command.env_remove("FIRESTEEL_SECURITY_DIR"),
        }
    }

    fn empty(cores: u32, memory: &str, lab: Option<Lab>) -> Self {
        let mut cluster = Self::open(cores, memory, lab);
        if std::env::var_os(SECURITY).is_some_and(|value| !value.is_empty()) {
            cluster.secure();
            // These tests keep their tables anywhere.
            cluster.worker_args.push("--insecure-jobs".to_owned());
        }
        cluster
    }

    fn open(cores: u32, memory: &str, lab: Option<Lab>) -> Self {
        let dir = tempfile::Builder::new().prefix("firesteel-test-").tempdir().expect("temporary directory");
        Self {
            dir,
            masters: Vec::new(),
            workers: Vec::new(),
            url: String::new(),
            worker_cores: cores,
            worker_memory: memory.to_owned(),
            worker_args: Vec::new(),
            worker_wrapper: Vec::new(),
            master_args: Vec::new(),
            started: 0,
            ports: Vec::new(),
            lab,
            has_worker_hosts: false,
            programs: None,
            security: None,
        }
    }

    fn populate(&mut self, masters: usize, workers: usize) {
        for _ in 0..masters {
            self.add_master();
        }
        self.wait_for_voters(masters);
        for _ in 0..workers {
            self.add_worker();
        }
    }

    /// Starts another master, which joins those that are there, and returns its index.
    pub fn add_master(&mut self) -> usize {
        let index = self.masters.len();
        let join = self.masters.first().map(|first| first.ready_text("raft"));
        let ports = match self.lab {
            None => MasterPorts {
                client: self.take_port(),
                ui: self.take_port(),
                raft: self.take_port(),
                connect: self.take_port(),
            },
            // It has a network namespace to itself.
            Some(_) => MasterPorts::default(),
        };
        let master = self.launch_master(index, &ports, join.as_deref(), &[]);
        self.masters.push(master);
        let addresses: Vec<String> = self.masters.iter().map(client_address).collect();
        self.url = format!("firesteel://{}", addresses.join(","));
        index
    }

    fn take_port(&mut self) -> u16 {
        let port = Port::take();
        let number = port.number();
        self.ports.push(port);
        number
    }

    fn program(&self, name: &str) -> PathBuf {
        let moved = self.programs.as_ref().map(|dir| dir.join(name)).filter(|path| path.exists());
        moved.unwrap_or_else(|| binary(name))
    }

    /// A program that runs where the workers and `submit` run.
    fn command(&self, name: &str) -> Command {
        let program = self.program(name);
        match &self.lab {
            None => Command::new(program),
            Some(lab) => lab.command_in_hub(&program),
        }
    }

    /// Lets other users than this one execute what workers run, and find their way to it: for those that applications get of their own.
    pub fn open_to_others(&mut self) {
        let programs = self.dir.path().join("programs");
        std::fs::create_dir(&programs).expect("a directory");
        for dir in [self.dir.path(), &programs] {
            std::fs::set_permissions(dir, Permissions::from_mode(0o755)).expect("permissions");
        }
        for name in ["firesteel-worker", "firesteel-supervisor", "firesteel-engine", "submit"] {
            let (built, moved) = (binary(name), programs.join(name));
            // The same file, unless it is on another disk.
            std::fs::hard_link(&built, &moved)
                .or_else(|_| std::fs::copy(&built, &moved).map(drop))
                .expect("a program");
        }
        self.programs = Some(programs);
    }

    fn launch_master(&self, index: usize, ports: &MasterPorts, join: Option<&str>, more: &[&str]) -> Daemon {
        let program = self.program("firesteel-master");
        let mut command = match &self.lab {
            None => {
                let mut command = Command::new(program);
                command.args(["--host", "127.0.0.1"]);
                command
            }
            Some(lab) if self.has_worker_hosts => {
                let mut command = lab.command_in_hub(&program);
                command.args(["--host", &lab.hub_address(), "--insecure-bind"]);
                command
            }
            Some(lab) => {
                let mut command = lab.command(index, &program);
                command.args(["--host", &lab.address(index), "--insecure-bind"]);
                command
            }
        };
        command.args(["--port", &ports.client.to_string(), "--webui-port", &ports.ui.to_string()]);
        command.args(["--raft-port", &ports.raft.to_string()]);
        // No flag, which the master of an older build would refuse.
        command.env("FIRESTEEL_MASTER_CONNECT_PORT", ports.connect.to_string());
        command.arg("--data-dir").arg(self.master_dir(index));
        if let Some(join) = join {
            command.args(["--join", join]);
        }
        self.equip(&mut command, "master").args(&self.master_args).args(more);
        Daemon::start(&mut command, &format!("master-{index}"), self.dir.path())
    }

    pub fn master_dir(&self, index: usize) -> PathBuf {
        self.dir.path().join(format!("master-{index}"))
    }

    /// Starts another worker and returns its index.
    pub fn add_worker(&mut self) -> usize {
        let worker = self.launch_worker(self.started);
        self.started += 1;
        self.workers.push(worker);
        self.workers.len() - 1
    }

    /// The worker on a node of the lab. Every host has a disk of its own at the same path, as real ones have.
    fn worker_on_host(&self, lab: &Lab, index: usize) -> Command {
        let own = self.worker_dir(index);
        let path = self.dir.path().join("disk");
        for directory in [&own, &path] {
            std::fs::create_dir_all(directory).expect("a directory");
        }
        // `ip netns exec` gives it mounts of its own.
        let mut command = lab.command(index, "sh".as_ref());
        command.args(["-c", r#"mount --bind "$1" "$2" && shift 2 && exec "$@""#, "sh"]).arg(own).arg(&path);
        command.arg(self.program("firesteel-worker")).arg("--work-dir").arg(path);
        command.args(["--host", &lab.address(index), "--insecure-bind"]);
        command
    }

    fn worker_beside_others(&self, index: usize) -> Command {
        let mut command = self.command("firesteel-worker");
        if let [wrapper, arguments @ ..] = &self.worker_wrapper[..] {
            command = Command::new(wrapper);
            command.args(arguments).arg(self.program("firesteel-worker"));
        }
        match &self.lab {
            None => command.args(["--host", "127.0.0.1"]),
            Some(lab) => command.args(["--host", &lab.hub_address(), "--insecure-bind"]),
        };
        command.arg("--work-dir").arg(self.worker_dir(index));
        command
    }

    fn launch_worker(&self, index: usize) -> Daemon {
        let mut command = match &self.lab {
            Some(lab) if self.has_worker_hosts => self.worker_on_host(lab, index),
            _ => self.worker_beside_others(index),
        };
        command.args(["--port", "0", "--webui-port", "0"]);
        command.args(["--cores", &self.worker_cores.to_string(), "--memory", &self.worker_memory]);
        // A test that kills a worker means that its machine is gone, unless it says otherwise.
        command.env("FIRESTEEL_WORKER_ADOPT_WITHIN", "0");
        self.equip(&mut command, "worker").args(&self.worker_args).arg(&self.url);
        Daemon::start(&mut command, &format!("worker-{index}"), self.dir.path())
    }

    /// Kills a worker, as a crash would, and starts it again on its directory. What it ran goes on if `worker_args` say so.
    pub fn restart_worker(&mut self, index: usize) {
        self.workers[index].kill();
        self.workers[index] = self.launch_worker(index);
    }

    /// Kills the only master and starts it again on the same data and ports.
    pub fn restart_master(&mut self) {
        self.masters[0].kill();
        self.start_master_again(0, &[]);
    }

    /// Starts a master that has ended on its data and ports.
    pub fn start_master_again(&mut self, index: usize, more: &[&str]) {
        let port = |text: String| text.rsplit(':').next().and_then(|p| p.parse().ok()).expect("a port");
        let old = &self.masters[index];
        let ports = MasterPorts {
            client: port(old.ready_text("master")),
            ui: port(old.ready_text("ui")),
            raft: port(old.ready_text("raft")),
            connect: port(old.ready_text("connect")),
        };
        self.masters[index] = self.launch_master(index, &ports, None, more);
    }

    /// Runs `ask` with a connection to the leader, or says why there is none.
    pub fn with_leader<T: Send, F: Future<Output = Result<T, tonic::Status>>>(
        &self,
        ask: impl FnOnce(Leader) -> F + Send,
    ) -> Result<T, String> {
        let url = self.url.parse().expect("a master URL");
        let work = || {
            let runtime =
                tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
            runtime.block_on(async {
                let leader = Masters::with(&url, self.credentials("admin"))
                    .leader()
                    .await
                    .map_err(|e| e.to_string())?;
                ask(leader).await.map_err(|e| e.message().to_owned())
            })
        };
        self.within(work)
    }

    /// Runs `work` where this cluster's addresses mean something.
    pub fn within<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        match &self.lab {
            None => work(),
            Some(lab) => lab.inside_hub(work),
        }
    }

    /// The masters as the leader sees them.
    pub fn members(&self) -> Result<v1::ListMembersResponse, String> {
        self.with_leader(|leader| async move {
            let mut client = MastersClient::new(leader.channel);
            client.list_members(v1::ListMembersRequest {}).await.map(tonic::Response::into_inner)
        })
    }

    /// Waits until so many masters vote and all of them have everything.
    pub fn wait_for_voters(&self, voters: usize) {
        wait_for(&format!("{voters} voters"), LIMIT, || {
            let members = self.members()?;
            let voting = |m: &&v1::Member| {
                m.alive && m.role() != v1::MemberRole::Learner && m.matched >= members.committed
            };
            match members.members.iter().filter(voting).count() {
                n if n == voters => Ok(()),
                _ => Err(format!("{members:?}\n{}", self.logs())),
            }
        });
    }

    /// The index of the master that leads.
    pub fn leader(&self) -> usize {
        wait_for("a leader", LIMIT, || {
            let leader = self.with_leader(|leader| async move { Ok(leader.address) })?;
            let index = self.masters.iter().position(|m| client_address(m) == leader);
            index.ok_or_else(|| format!("{leader} is none of ours"))
        })
    }

    pub fn lab(&self) -> &Lab {
        self.lab.as_ref().expect("a cluster in a lab")
    }

    /// `http://HOST:PORT` of the master's pages.
    pub fn ui(&self) -> String {
        self.masters[0].ready_text("ui").trim_end_matches('/').to_owned()
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub fn worker_dir(&self, index: usize) -> PathBuf {
        self.dir.path().join(format!("worker-{index}"))
    }

    /// Writes a script into the cluster's directory.
    pub fn script(&self, name: &str, sql: &str) -> PathBuf {
        let path = self.dir.path().join(name);
        std::fs::write(&path, sql).expect("script");
        path
    }

    /// `submit --master URL ARGS…`, not started yet.
    pub fn submit<A: AsRef<OsStr>>(&self, args: impl IntoIterator<Item = A>) -> Command {
        let mut command = self.command("submit");
        self.equip(&mut command, "admin");
        command.arg("--master").arg(&self.url).args(args).stdin(Stdio::null());
        command
    }

    /// Runs `submit` to its end.
    pub fn run<A: AsRef<OsStr>>(&self, args: impl IntoIterator<Item = A>) -> Run {
        Run::of(self.submit(args).output().expect("submit runs"))
    }

    /// Runs a script that must succeed, and returns its CSV.
    pub fn csv(&self, mode: &str, script: &Path, flags: &[&str]) -> String {
        let mut args: Vec<&OsStr> = ["--deploy-mode", mode, "-o", "csv"].map(OsStr::new).to_vec();
        args.extend(flags.iter().map(OsStr::new));
        args.push(script.as_os_str());
        let run = self.run(args);
        assert_eq!(run.code, 0, "{mode} mode: {}\n{}", run.stderr, self.logs());
        run.stdout
    }

    /// Processes that this cluster's workers run: supervisors, drivers, executors.
    pub fn payloads(&self) -> Vec<procs::Process> {
        let daemons: Vec<i32> = self.workers.iter().chain(&self.masters).map(Daemon::pid).collect();
        procs::under(self.dir.path())
            .into_iter()
            .filter(|p| !daemons.contains(&p.pid) && p.command.contains("firesteel-"))
            .collect()
    }

    /// Executors' or drivers' own processes (`kind` is "executor" or "driver").
    pub fn engines(&self, kind: &str) -> Vec<procs::Process> {
        let needle = format!("firesteel-engine {kind}");
        self.payloads().into_iter().filter(|p| p.command.contains(&needle)).collect()
    }

    /// The application's executor of this number, which must be running. (In its own namespace it has another process id.)
    pub fn executor(&self, number: u32) -> procs::Process {
        let executors = self.engines("executor");
        let found = executors.iter().find(|executor| executor_number(executor) == Some(number));
        found.cloned().unwrap_or_else(|| panic!("no executor {number}: {executors:?}"))
    }

    /// Waits until nothing that a worker launched is left, neither process nor directory.
    pub fn assert_clean(&self) {
        wait_for("no process and no scratch directory left", LIMIT, || {
            let left = self.payloads();
            if !left.is_empty() {
                return Err(format!("{left:?}"));
            }
            let scratch = self.scratch_directories();
            if scratch.is_empty() { Ok(()) } else { Err(format!("{scratch:?}")) }
        });
    }

    /// Directories of launched processes (`work/APP/PROCESS`) that still exist.
    pub fn scratch_directories(&self) -> Vec<PathBuf> {
        let list = |dir: PathBuf| -> Vec<PathBuf> {
            std::fs::read_dir(dir).map(|d| d.flatten().map(|e| e.path()).collect()).unwrap_or_default()
        };
        (0..self.started).flat_map(|i| list(self.worker_dir(i).join("work"))).flat_map(list).collect()
    }

    /// The daemons' logs, for a failing test's message.
    pub fn logs(&self) -> String {
        self.masters
            .iter()
            .chain(&self.workers)
            .map(|d| {
                let text = std::fs::read_to_string(&d.log).unwrap_or_default();
                let tail: Vec<&str> =
                    text.lines().rev().filter(|line| !line.contains(" INFO sandbox: ")).take(30).collect();
                format!(
                    "--- {}\n{}\n",
                    d.log.display(),
                    tail.into_iter().rev().collect::<Vec<_>>().join("\n")
                )
            })
            .collect()
    }
}

impl Drop for Cluster {
    /// The logs go with the directory, and a failure that does not come again has no other witness.
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.logs());
        }
    }
}

fn client_address(master: &Daemon) -> String {
    master.ready_text("master").trim_start_matches("firesteel://").to_owned()
}

/// An executor's number within its application, as its command line tells it.
pub fn executor_number(executor: &procs::Process) -> Option<u32> {
    executor.command.rsplit('-').next()?.trim().parse().ok()
}
