//! Real database servers of the tests' own: PostgreSQL and MariaDB, which `scripts/get-databases.sh` provides.

use crate::port::Port;
use crate::procs::{self, wait_for};
use crate::programs::target_dir;
use crate::tools;
use base64::prelude::{BASE64_STANDARD, Engine};
use firesteel_security::{Authority, Validity, new_token};
use ring::{digest, hmac, pbkdf2};
use rustix::process::Signal;
use std::fs::{self, File, Permissions};
use std::io::Write;
use std::num::NonZeroU32;
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

const USER: &str = "firesteel";
const DATABASE: &str = "test";
/// Runs the servers in root's place, whom PostgreSQL refuses.
const NOBODY: u32 = 65534;
const PATIENCE: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Postgres,
    MariaDb,
}

impl Kind {
    /// In lower case, as in the names of files.
    pub fn name(self) -> &'static str {
        match self {
            Self::Postgres => "postgresql",
            Self::MariaDb => "mariadb",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tuning {
    /// Small, and without `fsync`. A commit survives the death of the server, not that of the machine.
    Tests,
    /// Durable, with the buffers that an administrator would give it.
    Benchmark,
}

/// A server on loopback with an administrator and an empty database `test`. It offers TLS and does not demand it. Its time zone is UTC,
/// and its default collation orders text as a dictionary does, not by bytes.
pub struct Database {
    kind: Kind,
    tuning: Tuning,
    /// The directory that has the programs' `usr`.
    root: PathBuf,
    server: Option<Child>,
    port: Port,
    password: String,
    home: TempDir,
}

impl Database {
    /// `None` where there is no such server, which is reported.
    ///
    /// # Panics
    /// Without it where it is required.
    pub fn start(kind: Kind) -> Option<Self> {
        Self::start_with(kind, Tuning::Tests)
    }

    pub fn start_with(kind: Kind, tuning: Tuning) -> Option<Self> {
        let link = tools::find("databases", target_dir().join("databases").join(kind.name()))?;
        let root = link.canonicalize().expect("it exists");
        let home = tempfile::tempdir().expect("temporary directory");
        let password = new_token().expect("random bytes").expose().to_owned();
        let mut database = Self { kind, tuning, root, server: None, port: Port::take(), password, home };
        database.write_files().expect("the server's files");
        database.initialize();
        database.restart();
        if kind == Kind::Postgres {
            let created = database.run("postgres", &format!("CREATE DATABASE {DATABASE}"));
            created.expect("a database");
        }
        Some(database)
    }

    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// For JDBC, without user or password.
    pub fn url(&self) -> String {
        let scheme = match self.kind {
            Kind::Postgres => "postgresql",
            Kind::MariaDb => "mysql",
        };
        format!("jdbc:{scheme}://127.0.0.1:{}/{DATABASE}", self.port())
    }

    pub fn port(&self) -> u16 {
        self.port.number()
    }

    pub fn user(&self) -> &str {
        USER
    }

    pub fn password(&self) -> &str {
        &self.password
    }

    /// Holds the password alone, for the user who runs the tests.
    pub fn password_file(&self) -> PathBuf {
        self.file("password")
    }

    /// The authority that has signed the server's certificate for `localhost` and 127.0.0.1.
    pub fn ca_file(&self) -> PathBuf {
        self.file("ca.pem")
    }

    /// What the scripts in `tests/pyspark/databases` find the server by.
    pub fn variables(&self) -> [(&'static str, String); 3] {
        tools::declare_use("pyspark drivers");
        [
            ("DATABASE_URL", self.url()),
            ("DATABASE_USER", USER.to_owned()),
            ("DATABASE_PASSWORD_FILE", self.password_file().display().to_string()),
        ]
    }

    /// `psql` or `mariadb`, logged in. It stops at an error, and prints rows without titles, with tabs between the values.
    pub fn client(&self) -> Command {
        self.client_of(DATABASE)
    }

    /// What the [client](Self::client) prints for these statements, or its error.
    pub fn sql(&self, statements: &str) -> Result<String, String> {
        self.run(DATABASE, statements)
    }

    /// Sends SIGKILL to all processes of the server, and returns when they are gone.
    pub fn kill(&mut self) {
        let Some(mut server) = self.server.take() else { return };
        // Each child of PostgreSQL has a process group of its own. A stopped server starts no more of them.
        let pid = server.id() as i32;
        procs::kill(pid, Signal::STOP);
        wait_for("the database stopped", PATIENCE, || match procs::state(pid) {
            None | Some('T' | 't' | 'Z') => Ok(()),
            Some(state) => Err(format!("state {state}")),
        });
        let children = procs::children(pid);
        children.iter().for_each(|child| procs::kill(*child, Signal::KILL));
        let _ = server.kill();
        let _ = server.wait();
        wait_for("the database's processes gone", PATIENCE, || {
            let alive = children.iter().find(|child| procs::state(**child).is_some_and(|state| state != 'Z'));
            alive.map_or(Ok(()), |child| Err(format!("process {child}")))
        });
        self.remove_shared_memory();
    }

    /// Starts the server with the same port and data, after killing it if it runs. Returns when it answers.
    pub fn restart(&mut self) {
        self.kill();
        let mut command = match self.kind {
            Kind::Postgres => self.postgres(),
            Kind::MariaDb => self.mariadb(),
        };
        let mut server = command.spawn().expect("the database server runs");
        // Of PostgreSQL's databases, only this one is there at the first start.
        let first = if self.kind == Kind::Postgres { "postgres" } else { DATABASE };
        let begin = std::time::Instant::now();
        let answer = wait_for("the database ready", PATIENCE * 2, || {
            let answer = self.run(first, "SELECT 1");
            let hopeless = begin.elapsed() > PATIENCE || !matches!(server.try_wait(), Ok(None));
            if answer.is_ok() || hopeless { Ok(answer) } else { Err(String::new()) }
        });
        // Before a panic, so that dropping ends it.
        self.server = Some(server);
        if let Err(error) = answer {
            panic!("{:?} does not answer: {error}\n{}", self.kind, self.log());
        }
    }

    /// Replaces one of its directories by another, as a disk snapshot does. The server's own is `data`.
    pub fn restart_after_copy(&mut self, from: &str, to: &str) {
        self.kill();
        let _ = std::fs::remove_dir_all(self.file(to));
        let copied = Command::new("cp").arg("-a").args([self.file(from), self.file(to)]).status();
        assert!(copied.is_ok_and(|status| status.success()), "{from} cannot be copied");
        self.restart();
    }

    /// What the server has logged.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(self.file("log")).unwrap_or_default()).into_owned()
    }

    fn file(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    fn write_files(&self) -> Result<(), Box<dyn std::error::Error>> {
        let authority = Authority::new("Firesteel's tests", Validity::days(2))?;
        let issued = authority.issue(&["localhost", "127.0.0.1"], Validity::days(2))?;
        let password = &self.password;
        let accounts = format!(
            "CREATE DATABASE IF NOT EXISTS {DATABASE};\n\
             CREATE USER IF NOT EXISTS {USER}@'127.0.0.1' IDENTIFIED BY '{password}';\n\
             GRANT ALL ON *.* TO {USER}@'127.0.0.1' WITH GRANT OPTION;\n"
        );
        for (name, text, mode) in [
            ("ca.pem", authority.certificate(), 0o644),
            ("server.pem", issued.certificate.as_str(), 0o644),
            ("server.key", issued.key.as_str(), 0o600),
            ("password", password.as_str(), 0o600),
            ("verifier", &scram_verifier(password, self.tuning), 0o600),
            ("accounts.sql", accounts.as_str(), 0o600),
        ] {
            self.write(name, text, mode)?;
            give_to_server(&self.file(name))?;
        }
        self.write("pgpass", &format!("*:*:*:{USER}:{password}\n"), 0o600)?;
        self.write("my.cnf", &format!("[client]\npassword={password}\n"), 0o600)?;
        give_to_server(self.home.path())?;
        // Drivers and executors, who may be other users, read the authority's certificate.
        Ok(fs::set_permissions(self.home.path(), Permissions::from_mode(0o755))?)
    }

    fn write(&self, name: &str, text: &str, mode: u32) -> std::io::Result<()> {
        let mut file = File::create(self.file(name))?;
        file.set_permissions(Permissions::from_mode(mode))?;
        file.write_all(text.as_bytes())
    }

    fn initialize(&self) {
        let mut command;
        match self.kind {
            Kind::Postgres => {
                command = self.server_command("initdb");
                command.args(["--pgdata=data", "--username", USER, "--pwfile=verifier", "--no-sync"]);
                command.args(["--auth=scram-sha-256", "--encoding=UTF8", "--locale=C.UTF-8"]);
                command.args(["--locale-provider=icu", "--icu-locale=en-US"]);
            }
            Kind::MariaDb => {
                command = self.mariadb_command("mariadb-install-db");
                command.arg("--skip-test-db");
            }
        }
        let status = command.status().expect("the database's first program runs");
        assert!(status.success(), "{command:?}: {status}\n{}", self.log());
    }

    fn postgres(&self) -> Command {
        let port = format!("port={}", self.port());
        let always = [
            port.as_str(),
            "listen_addresses=127.0.0.1",
            "unix_socket_directories=",
            // A killed server would leave files in /dev/shm.
            "dynamic_shared_memory_type=mmap",
            "jit=off",
            "timezone=UTC",
            "ssl=on",
            "ssl_cert_file=../server.pem",
            "ssl_key_file=../server.key",
        ];
        let tuned: &[&str] = match self.tuning {
            Tuning::Tests => &["fsync=off", "shared_buffers=32MB"],
            Tuning::Benchmark => &["shared_buffers=1GB", "maintenance_work_mem=512MB", "max_wal_size=8GB"],
        };
        let mut command = self.server_command("postgres");
        command.args(["-D", "data"]);
        for setting in always.iter().chain(tuned) {
            command.arg("-c").arg(setting);
        }
        command
    }

    fn mariadb(&self) -> Command {
        let mut command = self.mariadb_command("mariadbd");
        command.arg(format!("--port={}", self.port()));
        command.args([
            "--bind-address=127.0.0.1",
            "--character-set-server=utf8mb4",
            "--default-time-zone=+00:00",
        ]);
        for (option, name) in [
            ("socket", "socket"),
            ("ssl-cert", "server.pem"),
            ("ssl-key", "server.key"),
            ("init-file", "accounts.sql"),
        ] {
            command.arg(format!("--{option}={}", self.file(name).display()));
        }
        command
    }

    /// With the options that the server and its installation share.
    fn mariadb_command(&self, program: &str) -> Command {
        let mut command = self.server_command(program);
        command.args(["--no-defaults", "--skip-name-resolve"]);
        command.arg(format!("--basedir={}", self.root.join("usr").display()));
        command.arg(format!("--datadir={}", self.file("data").display()));
        command.arg(format!("--tmpdir={}", self.home.path().display()));
        command.args(match self.tuning {
            Tuning::Tests => ["--innodb-log-file-size=16M", "--innodb-flush-log-at-trx-commit=2"],
            Tuning::Benchmark => ["--innodb-log-file-size=1G", "--innodb-buffer-pool-size=1G"],
        });
        command
    }

    /// PostgreSQL has a small System V segment, which only an orderly end removes.
    fn remove_shared_memory(&self) {
        let lock = self.file("data/postmaster.pid");
        let text = fs::read_to_string(&lock).unwrap_or_default();
        let id = text.lines().nth(6).and_then(|line| line.split_whitespace().nth(1)?.parse().ok());
        if let Some(id) = id {
            // SAFETY: this command takes no buffer.
            unsafe { libc::shmctl(id, libc::IPC_RMID, std::ptr::null_mut()) };
        }
        let _ = fs::remove_file(lock);
    }

    fn command(&self, program: &str) -> Command {
        let folders = match self.kind {
            Kind::Postgres => subdirectories(&self.root.join("usr/lib/postgresql")),
            Kind::MariaDb => vec![self.root.join("usr")],
        };
        let path = folders
            .iter()
            .rev()
            .flat_map(|folder| ["bin", "sbin"].map(|bin| folder.join(bin).join(program)))
            .find(|path| path.is_file())
            .unwrap_or_else(|| {
                panic!("{} has no {program} (run scripts/get-databases.sh)", self.root.display())
            });
        let mut command = Command::new(path);
        command.env_clear().env("PATH", "/usr/bin:/bin").env("LC_ALL", "C.UTF-8").stdin(Stdio::null());
        // Unpacked packages have the libraries beside them that the machine lacks.
        let libraries = format!("usr/lib/{}-linux-gnu", std::env::consts::ARCH);
        command.env("LD_LIBRARY_PATH", self.root.join(libraries));
        command
    }

    fn server_command(&self, program: &str) -> Command {
        let log = File::options().create(true).append(true).open(self.file("log")).expect("log file");
        let mut command = self.command(program);
        command.current_dir(self.home.path()).stdout(log.try_clone().expect("log file")).stderr(log);
        if is_root() {
            command.uid(NOBODY).gid(NOBODY);
        }
        command
    }

    fn client_of(&self, database: &str) -> Command {
        let mut command;
        match self.kind {
            Kind::Postgres => {
                command = self.command("psql");
                command.env("PGPASSFILE", self.file("pgpass"));
                command.args(["--no-psqlrc", "--no-password", "--quiet", "--no-align", "--tuples-only"]);
                command.args(["--field-separator=\t", "--set=ON_ERROR_STOP=1", "--username", USER]);
                command.arg(format!("--dbname={database}"));
            }
            Kind::MariaDb => {
                command = self.command("mariadb");
                command.arg(format!("--defaults-file={}", self.file("my.cnf").display()));
                command.args(["--batch", "--skip-column-names", "--default-character-set=utf8mb4"]);
                command.args(["--user", USER, "--database", database]);
            }
        }
        command.arg("--host=127.0.0.1").arg(format!("--port={}", self.port()));
        command
    }

    fn run(&self, database: &str, statements: &str) -> Result<String, String> {
        let flag = if self.kind == Kind::Postgres { "--command" } else { "--execute" };
        let output = self.client_of(database).arg(flag).arg(statements).output().expect("the client runs");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim_end_matches('\n').to_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        self.kill();
    }
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

fn give_to_server(path: &Path) -> std::io::Result<()> {
    if is_root() { chown(path, Some(NOBODY), Some(NOBODY)) } else { Ok(()) }
}

/// Sorted by name.
fn subdirectories(directory: &Path) -> Vec<PathBuf> {
    let mut found: Vec<_> =
        fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    found.sort();
    found
}

/// What PostgreSQL stores of a password (RFC 7677). Its usual 4,096 iterations cost a test's logins more than its queries.
fn scram_verifier(password: &str, tuning: Tuning) -> String {
    const SALT: &[u8] = b"firesteel-tests";
    let iterations = match tuning {
        Tuning::Tests => NonZeroU32::MIN,
        Tuning::Benchmark => NonZeroU32::new(4096).expect("not zero"),
    };

    let mut salted = [0; digest::SHA256_OUTPUT_LEN];
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, iterations, SALT, password.as_bytes(), &mut salted);
    let key = hmac::Key::new(hmac::HMAC_SHA256, &salted);
    let stored_key = digest::digest(&digest::SHA256, hmac::sign(&key, b"Client Key").as_ref());
    let server_key = hmac::sign(&key, b"Server Key");

    let [salt, stored_key, server_key] =
        [SALT, stored_key.as_ref(), server_key.as_ref()].map(|bytes| BASE64_STANDARD.encode(bytes));
    format!("SCRAM-SHA-256${iterations}:{salt}${stored_key}:{server_key}")
}
