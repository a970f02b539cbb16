//! MySQL itself and PgBouncer, which `scripts/get-databases.sh` provides. Both are only reached by scripts.

use crate::databases::Database;
use crate::port::Port;
use crate::procs::wait_for;
use crate::programs::target_dir;
use crate::tools;
use firesteel_security::new_token;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

pub struct SideServer {
    process: Child,
    port: Port,
    home: TempDir,
}

fn program(path: &str) -> Option<PathBuf> {
    tools::find("databases", target_dir().join(path))
}

impl SideServer {
    /// With its binary log, an empty database `test`, and the administrator `firesteel`.
    pub fn mysql() -> Option<Self> {
        let program = program("conda/mysql-server/bin/mysqld")?;
        let home = tempfile::tempdir().expect("temporary directory");
        let port = Port::take();

        let token = new_token().expect("random bytes");
        let password = token.expose();
        let accounts = format!(
            "CREATE DATABASE test;\nCREATE USER firesteel IDENTIFIED BY '{password}';\n\
             GRANT ALL ON *.* TO firesteel WITH GRANT OPTION;\nDROP USER root@localhost;\n"
        );
        fs::write(home.path().join("accounts.sql"), accounts).expect("a file");
        fs::write(home.path().join("password"), password).expect("a file");

        let path = |option: &str, name: &str| format!("--{option}={}", home.path().join(name).display());
        let mysqld = || {
            let mut command = Command::new(&program);
            command.args(["--no-defaults", "--user=root", "--performance-schema=0", "--sync-binlog=0"]);
            command.args(["--innodb-redo-log-capacity=16M", "--innodb-flush-method=nosync"]);
            command.args([path("datadir", "data"), path("tmpdir", ""), path("socket", "socket")]);
            command
        };
        let initialized = mysqld().arg("--initialize-insecure").output().expect("mysqld runs");
        assert!(initialized.status.success(), "{initialized:?}");

        let mut command = mysqld();
        command.args(["--bind-address=127.0.0.1", "--loose-mysqlx=0", "--default-time-zone=+00:00"]);
        command.args([format!("--port={}", port.number()), path("init-file", "accounts.sql")]);
        Some(Self::start(command, port, home, "ready for connections"))
    }

    /// In transaction mode, before all databases of `server`. Transactions take its connections in turn.
    pub fn pgbouncer(server: &Database) -> Option<Self> {
        let mut command = Command::new(program("databases/pgbouncer/usr/sbin/pgbouncer")?);
        let home = tempfile::tempdir().expect("temporary directory");
        let port = Port::take();

        let settings = [
            "[databases]",
            &format!("* = host=127.0.0.1 port={}", server.port()),
            "[pgbouncer]",
            &format!("listen_port = {}", port.number()),
            "listen_addr = 127.0.0.1",
            "unix_socket_dir =",
            "pool_mode = transaction",
            "server_round_robin = 1",
            "auth_type = scram-sha-256",
            "auth_file = users",
        ]
        .join("\n");
        fs::write(home.path().join("settings"), settings).expect("a file");
        fs::write(home.path().join("users"), format!("{:?} {:?}\n", server.user(), server.password()))
            .expect("a file");

        let libraries = format!("databases/pgbouncer/usr/lib/{}-linux-gnu", std::env::consts::ARCH);
        command.env("LD_LIBRARY_PATH", target_dir().join(libraries));
        command.args(rustix::process::geteuid().is_root().then_some("--user=nobody")).arg("settings");
        Some(Self::start(command, port, home, "process up"))
    }

    fn start(mut command: Command, port: Port, home: TempDir, ready: &str) -> Self {
        let log = home.path().join("log");
        command.current_dir(home.path()).stdin(Stdio::null()).stdout(Stdio::null());
        let process = command.stderr(File::create(&log).expect("log file")).spawn().expect("the server runs");
        let server = Self { process, port, home };

        wait_for(ready, Duration::from_secs(120), || {
            let text = fs::read_to_string(&log).unwrap_or_default();
            if text.contains(ready) { Ok(()) } else { Err(text) }
        });
        server
    }

    pub fn port(&self) -> u16 {
        self.port.number()
    }

    /// As [`Database::variables`].
    pub fn mysql_variables(&self) -> [(&'static str, String); 3] {
        tools::declare_use("pyspark drivers");
        [
            ("DATABASE_URL", format!("jdbc:mysql://127.0.0.1:{}/test", self.port())),
            ("DATABASE_USER", "firesteel".to_owned()),
            ("DATABASE_PASSWORD_FILE", self.home.path().join("password").display().to_string()),
        ]
    }
}

impl Drop for SideServer {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
