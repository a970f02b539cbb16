//! Transactions over two tables of a database, while executors, the driver and the database are killed at their steps.

use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::databases::{Database, Kind};
use firesteel_tests::{Share, is_long, procs};
use rustix::process::Signal;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::Stdio;
use std::sync::{Arc, Mutex};

/// A step is a message to the database with one of these.
const CHANGES: [&str; 8] =
    ["RENAME T", "COMMIT", "CREATE ", "COPY \"", "INSERT ", "DELETE FROM", "ALTER TABLE", "DROP TABLE"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Victim {
    Executor,
    Driver,
    Database,
}

/// The steps of one writer, and the one whose answer it does not get before the victim is dead.
#[derive(Default)]
struct Steps {
    /// Those of loading, whose number depends on that of the tasks, and those from the first count of staged rows on.
    seen: [Vec<&'static str>; 2],
    phase: usize,
    fatal: Option<(Step, Victim)>,
}

/// A phase, and an index among its steps.
type Step = (usize, usize);

struct Shared {
    database: Mutex<Database>,
    steps: Mutex<Steps>,
    cluster: std::path::PathBuf,
}

impl Shared {
    fn kill(&self, victim: Victim) {
        let command = match victim {
            Victim::Database => return self.database.lock().unwrap().restart(),
            Victim::Executor => "firesteel-engine executor",
            Victim::Driver => "firesteel-engine driver",
        };
        let victims =
            procs::under(&self.cluster).into_iter().filter(|process| process.command.contains(command));
        victims.for_each(|process| procs::kill(process.pid, Signal::KILL));
    }
}

/// Copies until either side ends, or `passes` says no.
fn pump(mut from: TcpStream, mut to: TcpStream, mut passes: impl FnMut(&[u8]) -> bool + Send + 'static) {
    std::thread::spawn(move || {
        let mut buffer = vec![0; 1 << 16];
        while let Ok(count @ 1..) = from.read(&mut buffer) {
            if !passes(&buffer[..count]) || to.write_all(&buffer[..count]).is_err() {
                break;
            }
        }
        [from, to].iter().for_each(|side| drop(side.shutdown(Shutdown::Both)));
    });
}

/// Returns its port.
fn start_proxy(shared: &Arc<Shared>) -> u16 {
    let (listener, shared) = (TcpListener::bind("127.0.0.1:0").unwrap(), Arc::downgrade(shared));
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Some(port) = shared.upgrade().map(|shared| shared.database.lock().unwrap().port()) else {
                return;
            };
            let Ok(server) = TcpStream::connect(("127.0.0.1", port)) else { continue };
            [&client, &server].iter().for_each(|side| side.set_nodelay(true).unwrap());
            let due = Arc::new(Mutex::new(None));
            let (asking, answering, arm) = (shared.clone(), shared.clone(), Arc::clone(&due));
            pump(client.try_clone().unwrap(), server.try_clone().unwrap(), move |bytes| {
                let text = String::from_utf8_lossy(bytes).replace("READ COMMITTED", "");
                if text.contains("count(*) FROM")
                    && text.contains("GROUP BY")
                    && let Some(shared) = asking.upgrade()
                {
                    shared.steps.lock().unwrap().phase = 1;
                }
                if let Some((change, shared)) =
                    CHANGES.into_iter().find(|change| text.contains(change)).zip(asking.upgrade())
                {
                    let steps = &mut *shared.steps.lock().unwrap();
                    *arm.lock().unwrap() = steps
                        .fatal
                        .take_if(|(step, _)| *step == (steps.phase, steps.seen[steps.phase].len()))
                        .map(|(_, victim)| victim);
                    steps.seen[steps.phase].push(change);
                }
                true
            });
            pump(server, client, move |_| {
                let victim = due.lock().unwrap().take();
                victim.zip(answering.upgrade()).into_iter().for_each(|(victim, shared)| shared.kill(victim));
                victim != Some(Victim::Database)
            });
        }
    });
    port
}

/// Version `n` has 200 rows in `a`, and 100 for each version so far in `b`. The newest rows of both have the value `n`.
struct Tables {
    cluster: Cluster,
    shared: Arc<Shared>,
    replaces_tables: bool,
    version: u64,
}

impl Tables {
    fn new(kind: Kind, replaces_tables: bool) -> Option<Self> {
        let (database, cluster) = (Database::start(kind)?, Cluster::start_with(1, 4, "8g"));
        let login =
            format!("user={}\nfiresteel.connection.db.password={}", database.user(), database.password());
        let (url, own_port) = (database.url(), database.port().to_string());
        let shared = Arc::new(Shared {
            database: Mutex::new(database),
            steps: Mutex::default(),
            cluster: cluster.dir().to_owned(),
        });
        let url = url.replace(&own_port, &start_proxy(&shared).to_string());
        cluster.script(
            "db.conf",
            &format!("firesteel.connection.db.url={url}?sslmode=disable\nfiresteel.connection.db.{login}\n"),
        );
        let tables = Self { cluster, shared, replaces_tables, version: 0 };
        let first = "CREATE TABLE db.a AS SELECT id, 0 AS n FROM range(200); CREATE TABLE db.b AS SELECT id, 0 AS n FROM range(100)";
        let run = tables.start(first, "first", "auto").finish();
        assert_eq!(run.code, 0, "{}", run.stderr);
        Some(tables)
    }

    fn start(&self, statements: &str, id: &str, mode: &str) -> Started {
        let mut submit =
            self.cluster.submit(["--deploy-mode", "cluster", "-e", statements, "--properties-file"]);
        submit.arg(self.cluster.dir().join("db.conf"));
        for setting in [
            format!("firesteel.write.id={id}"),
            format!("firesteel.execution.mode={mode}"),
            "spark.sql.files.openCostInBytes=0".to_owned(),
        ] {
            submit.arg("--conf").arg(setting);
        }
        Started::of(&mut submit)
    }

    /// Reads both tables without a pause while a writer makes version `next`. Returns whether that has succeeded, and its steps.
    fn write(
        &mut self,
        next: u64,
        fatal: Option<(Step, Victim)>,
        mode: &str,
    ) -> (bool, [Vec<&'static str>; 2]) {
        let rows = |count: u64| format!("SELECT id, {next} AS n FROM range(0, {count}, 1, 2)");
        let writes = match self.replaces_tables {
            true => {
                let table = |name, count| {
                    format!(
                        "CREATE OR REPLACE TABLE db.{name} TBLPROPERTIES (keys = 'id') AS SELECT *, 0 AS c{next} FROM ({})",
                        rows(count)
                    )
                };
                format!("{}; {}", table("a", 200), table("b", 100 * (next + 1)))
            }
            false => format!("INSERT OVERWRITE db.a {}; INSERT INTO db.b {}", rows(200), rows(100)),
        };
        *self.shared.steps.lock().unwrap() = Steps { fatal, ..Steps::default() };
        let mut writer = self.start(&format!("START TRANSACTION; {writes}; COMMIT"), &next.to_string(), mode);
        let whole = |version: u64| format!("200\t{version}\t{version}\t{}\t{version}", 100 * (version + 1));
        loop {
            let has_ended = writer.ended().is_some();
            match self.read() {
                Some(seen) => {
                    self.version = if seen == whole(next) { next } else { self.version };
                    assert_eq!(
                        seen,
                        whole(self.version),
                        "beside the writer of version {next}, with {fatal:?}"
                    );
                }
                None if !has_ended && fatal.is_some_and(|(_, victim)| victim == Victim::Database) => {}
                None => panic!("the tables cannot be read, with {fatal:?}"),
            }
            if has_ended {
                let (run, steps) = (writer.finish(), std::mem::take(&mut *self.shared.steps.lock().unwrap()));
                // With fewer executors at its start, a writer has fewer chunks.
                assert!(
                    steps.fatal.is_none_or(|((phase, _), _)| phase == 0 && is_long()),
                    "{fatal:?} was not reached in {:?}: {}",
                    steps.seen,
                    run.stderr
                );
                match fatal {
                    // Whoever survives knows what has happened.
                    Some((_, Victim::Driver)) => {}
                    Some((_, Victim::Database)) => {
                        assert_eq!(run.code == 0, self.version == next, "{fatal:?}: {}", run.stderr)
                    }
                    Some((_, Victim::Executor)) | None => {
                        assert_eq!((run.code, self.version), (0, next), "{fatal:?}: {}", run.stderr)
                    }
                }
                return (run.code == 0, steps.seen);
            }
        }
    }

    /// One statement over both tables; `None` while the database is away.
    fn read(&self) -> Option<String> {
        let mut client = self.shared.database.lock().unwrap().client();
        let mut client =
            client.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let query = "SELECT * FROM (SELECT count(*) c, min(n) l, max(n) h FROM a) a, (SELECT count(*) c, max(n) h FROM b) b;";
        let _ = client.stdin.take().unwrap().write_all(query.as_bytes());
        let output = client.wait_with_output().unwrap();
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
    }

    fn stages(&self) -> String {
        let query =
            "SELECT table_name FROM information_schema.tables WHERE table_name LIKE 'firesteel_stage%'";
        self.shared.database.lock().unwrap().sql(query).unwrap()
    }
}

fn nobody_sees_a_part(kind: Kind, replaces_tables: bool) {
    let Some(mut tables) = Tables::new(kind, replaces_tables) else { return };
    let mode = if replaces_tables { "pipelined" } else { "staged" };
    let (_, steps) = tables.write(1, None, mode);
    let last = if kind == Kind::MariaDb && replaces_tables { "RENAME T" } else { "COMMIT" };
    let index = |phase: usize, wanted: &str| steps[phase].iter().position(|step| *step == wanted).unwrap();
    let (first_chunk, decisive) = ((0, index(0, "COMMIT")), index(1, last));
    let all = (0..2).flat_map(|phase| (0..steps[phase].len()).map(move |index| (phase, index)));
    let kills: Vec<(Step, Victim)> = match is_long() {
        true => all
            .flat_map(|step| {
                [Victim::Executor, Victim::Driver, Victim::Database].map(|victim| (step, victim))
            })
            .collect(),
        // The two tests of a database share the other kills.
        false => {
            let others = [
                (first_chunk, Victim::Executor),
                (first_chunk, Victim::Database),
                ((1, decisive - 1), Victim::Driver),
                ((1, decisive - 1), Victim::Database),
                ((1, decisive), Victim::Database),
            ];
            let share = Share::of(usize::from(replaces_tables), 2).take(0..others.len());
            share.into_iter().map(|index| others[index]).chain([((1, decisive), Victim::Driver)]).collect()
        }
    };
    let mut has_outlived = false;
    for (step, victim) in kills {
        let next = tables.version + 1;
        let (has_succeeded, _) = tables.write(next, Some((step, victim)), mode);
        has_outlived |= victim == Victim::Driver && !has_succeeded && tables.version == next;
        // Written twice is there once, and the next write leaves no staging table.
        tables.write(next, None, mode);
        assert_eq!(tables.stages(), "", "after {victim:?} was killed at step {step:?} of {steps:?}");
    }
    assert!(has_outlived, "no driver was killed after its commit");
}

#[test]
fn nobody_sees_a_part_of_changed_rows_in_postgres() {
    nobody_sees_a_part(Kind::Postgres, false);
}

#[test]
fn nobody_sees_a_part_of_replaced_tables_in_postgres() {
    nobody_sees_a_part(Kind::Postgres, true);
}

#[test]
fn nobody_sees_a_part_of_changed_rows_in_mariadb() {
    nobody_sees_a_part(Kind::MariaDb, false);
}

#[test]
fn nobody_sees_a_part_of_replaced_tables_in_mariadb() {
    nobody_sees_a_part(Kind::MariaDb, true);
}
