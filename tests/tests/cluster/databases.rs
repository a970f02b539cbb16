//! Reading and writing real databases. Most assertions are in the scripts of `tests/pyspark/databases`.

use firesteel_tests::cluster::{Cluster, Run, Started};
use firesteel_tests::databases::{Database, Kind};
use firesteel_tests::procs::wait_for;
use firesteel_tests::pyspark::{file, printed, submit, with_workers};
use firesteel_tests::status::{named_application, status};
use firesteel_tests::{Share, is_long, rounds};
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// With these, even a few rows are read and written by several tasks.
const SPREAD: [&str; 4] =
    ["--conf", "spark.sql.files.openCostInBytes=0", "--conf", "firesteel.scan.bytesPerPartition=32k"];

/// A cluster with a server, or with a file of SQLite.
struct Site {
    cluster: Cluster,
    server: Option<Database>,
}

impl Site {
    fn start(kind: Option<Kind>) -> Option<Self> {
        let server = match kind {
            Some(kind) => Some(Database::start(kind)?),
            None => None,
        };
        Some(Self { cluster: with_workers(Cluster::start_with(0, 4, "8g"), 1)?, server })
    }

    fn url(&self) -> String {
        self.server
            .as_ref()
            .map_or_else(|| format!("jdbc:sqlite:{}/test.db", self.cluster.dir().display()), Database::url)
    }

    fn script(&self, flags: &[&str], name: &str) -> Command {
        let mut command = submit(&self.cluster, flags, &file(&format!("databases/{name}.py")));
        command.env("DATABASE_URL", self.url()).envs(self.server.iter().flat_map(Database::variables));
        command
    }

    /// For a script of hundreds of statements, whose handshakes would take longer than their work.
    fn script_without_tls(&self, flags: &[&str], name: &str) -> Command {
        let mut command = self.script(flags, name);
        if self.server.is_some() && !is_long() {
            command.env("DATABASE_URL", self.url() + "?sslmode=disable");
        }
        command
    }

    /// The flag that gives an application the connection of this name.
    fn connection(&self, name: &str) -> String {
        let login = self.server.iter().flat_map(|server| {
            [("user", server.user().to_owned()), ("password", server.password().to_owned())]
        });
        let lines = login
            .chain([("url", self.url())])
            .map(|(option, value)| format!("firesteel.connection.{name}.{option}={value}\n"));
        format!(
            "--properties-file={}",
            self.cluster.script("connection.conf", &lines.collect::<String>()).display()
        )
    }
}

macro_rules! on {
    ($module:ident, $kind:expr, $($test:ident),*) => {
        mod $module {
            $(#[test]
            fn $test() {
                super::Site::start($kind).into_iter().for_each(|site| super::$test(&site));
            })*
        }
    };
}

on!(
    postgres,
    Some(super::Kind::Postgres),
    reads_writes_and_keys,
    pushed_down_or_not_the_rows_are_the_same,
    types_equal_sparks,
    tls_logins_and_rights,
    the_examples_run_twice,
    scripts_read_and_write_through_a_connection,
    no_password_is_shown_or_stored
);
on!(
    mariadb,
    Some(super::Kind::MariaDb),
    reads_writes_and_keys,
    pushed_down_or_not_the_rows_are_the_same,
    types_equal_sparks,
    tls_logins_and_rights
);
on!(sqlite, None, reads_writes_and_keys, pushed_down_or_not_the_rows_are_the_same, the_examples_run_twice);

/// The three databases share the scripts.
fn reads_writes_and_keys(site: &Site) {
    let third = site.server.as_ref().map_or(0, |server| if server.kind() == Kind::Postgres { 1 } else { 2 });
    for script in Share::of(third, 3).take(["reads", "writes", "keys"]) {
        let mode = match script {
            "reads" => "pipelined",
            "writes" => "staged",
            _ => "auto",
        };
        let mode = format!("firesteel.execution.mode={mode}");
        printed(&mut site.script_without_tls(&[&SPREAD[..], &["--conf", &mode]].concat(), script));
    }
}

fn pushed_down_or_not_the_rows_are_the_same(site: &Site) {
    // Wall clock times compare as instants do only where clocks never change.
    for (seed, zone, flags) in [("1", "UTC", &[][..]), ("2", "America/New_York", &SPREAD)] {
        printed(site.script_without_tls(flags, "pushdown").args([seed, rounds("2", "100")]).env("TZ", zone));
    }
}

/// Each line is Spark's, or one of those in `….ours.txt`, which says why it differs.
fn types_equal_sparks(site: &Site) {
    let kind = site.server.as_ref().unwrap().kind().name();
    let text = |name: String| std::fs::read_to_string(file(&format!("databases/{name}.txt"))).unwrap();
    let (ours, mut differing) = (text(format!("{kind}.ours")), BTreeSet::new());
    for (answers, zone, arguments) in [("types", "UTC", &[][..]), ("zones", "America/New_York", &["zones"])] {
        let (found, sparks) = (
            printed(site.script_without_tls(&[], "column_types").args(arguments).env("TZ", zone)),
            text(format!("{answers}.{kind}")),
        );
        assert_eq!(found.lines().count(), sparks.lines().count());
        differing.extend(
            found
                .lines()
                .zip(sparks.lines())
                .filter(|(found, sparks)| found != sparks)
                .map(|(found, _)| found.to_owned()),
        );
    }
    let explained: BTreeSet<String> =
        ours.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned).collect();
    assert_eq!(Vec::from_iter(differing.symmetric_difference(&explained)), [""; 0]);
}

fn tls_logins_and_rights(site: &Site) {
    let (other, own) = (Database::start(Kind::MariaDb).unwrap(), site.server.as_ref().unwrap());
    printed(
        site.script(&[], "connections")
            .env("DATABASE_CA_FILE", own.ca_file())
            .env("OTHER_CA_FILE", other.ca_file()),
    );
}

/// On SQLite, with no setting at all.
fn the_examples_run_twice(site: &Site) {
    let example = |name: &str| Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/examples").join(name);
    let connection = site.server.as_ref().map(|_| site.connection("bank"));
    let run = |name: &str, month: &str| {
        printed(submit(&site.cluster, connection.as_deref().as_slice(), &example(name)).arg(month))
    };
    // In cents, rounded half up.
    let balance: i64 = (1..=1000).map(|id| id * 10_000 - (id * 100 * (3 + id % 4) + 6) / 12).sum();
    let points: i64 =
        (0..5000).filter(|id| id % 59 < 31).map(|id| id % 70 * if id % 5 == 0 { 3 } else { 1 }).sum();
    for _ in 0..2 {
        let loans = run("loan-interest.py", "2026-01");
        assert!(loans.contains(&format!("1000|{}.{:02}|", balance / 100, balance % 100)), "{loans}");
        let totals = run("reward-points.py", "2026-01");
        assert_eq!(totals.matches(&format!(" {points}|")).count(), 2, "{totals}");
    }
}

fn scripts_read_and_write_through_a_connection(site: &Site) {
    let server = site.server.as_ref().unwrap();
    let statements =
        "CREATE TABLE db.public.t TBLPROPERTIES (keys 'id') AS SELECT id, 'a' AS s FROM range(3);
        CREATE TEMPORARY VIEW t USING jdbc OPTIONS (connection 'db', dbtable 't', onConflict 'update');
        INSERT INTO t VALUES (2, 'b'), (3, 'b');
        INSERT INTO db.public.t VALUES (4, 'c');
        SELECT count(*) AS n, max(t.s) AS s FROM t JOIN db.public.t u ON t.id = u.id WHERE t.s <> 'a'";
    let rows = printed(&mut site.cluster.submit([&site.connection("db"), "-o", "csv", "-e", statements]));
    assert_eq!(rows, "n,s\n3,c\n");

    // The password of ~/.pgpass, and a transaction that is left open.
    let home = site.cluster.script(".pgpass", &format!("*:{}:*:*:{}\n", server.port(), server.password()));
    std::fs::set_permissions(&home, std::os::unix::fs::PermissionsExt::from_mode(0o600)).unwrap();
    let url = format!("firesteel.connection.db.url={}?user={}", server.url(), server.user());
    let mut open =
        site.cluster.submit(["--conf", &url, "-e", "START TRANSACTION; DELETE FROM db.t WHERE id = 4"]);
    let run = Run::of(open.env("HOME", site.cluster.dir()).output().unwrap());
    assert!(run.code == 1 && run.stderr.contains("COMMIT or ROLLBACK"), "{}", run.stderr);
    let forgetful = "from pyspark.sql import SparkSession\nspark = SparkSession.builder.getOrCreate()\n\
        spark.sql('START TRANSACTION')\nspark.sql('DELETE FROM db.t')\nspark.stop()";
    let script = site.cluster.script("open.py", forgetful);
    let run = Run::of(submit(&site.cluster, &[&site.connection("db")], &script).output().unwrap());
    assert!(run.code == 1 && run.stderr.contains("COMMIT or ROLLBACK"), "{}", run.stderr);
    let left =
        "SELECT count(*) FROM t UNION ALL SELECT count(*) FROM pg_tables WHERE tablename LIKE 'firesteel%'";
    assert_eq!(server.sql(left).unwrap(), "5\n0");
}

fn no_password_is_shown_or_stored(site: &Site) {
    let (cluster, server) = (&site.cluster, site.server.as_ref().unwrap());
    let (url, user, password) = (server.url(), server.user(), server.password());
    server.sql("CREATE TABLE t (n int); CREATE FUNCTION wait() RETURNS int LANGUAGE plpgsql AS \
                'BEGIN WHILE pg_try_advisory_lock(7) AND pg_advisory_unlock(7) LOOP PERFORM pg_sleep(0.05); END LOOP; RETURN 1; END'").unwrap();
    let script = format!(
        r#"from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
spark.range(2).toDF("n").write.format("jdbc").option("url", "{url}").option("dbtable", "t").option("user", "{user}").option("password", "{password}").mode("append").save()
spark.read.jdbc("{url}", "t", properties={{"user": "{user}", "password": "{password}"}}).show()
spark.read.format("jdbc").options(url="{url}", dbtable="t", user="{user}", password='{password}').load().explain(True)
spark.read.jdbc("{url}?user={user}&password={password}", "t").show()
spark.sql("CREATE TABLE kept USING jdbc OPTIONS (url '{url}', dbtable 'u', user '{user}', password '{password}') AS SELECT 1 AS n")
for statement in ["SELECT * FROM kept", "DESCRIBE EXTENDED kept", "SHOW CREATE TABLE kept", "SET"]:
    spark.sql(statement).show(1000, truncate=False)
spark.read.format("jdbc").options(connection="db", query="SELECT wait()").load().show()
"#
    );
    let warehouse = cluster.dir().join("warehouse");
    let flags = [
        "--deploy-mode",
        "cluster",
        "--name",
        "secret",
        &site.connection("db"),
        "--conf",
        &format!("spark.sql.warehouse.dir={}", warehouse.display()),
    ];
    let application = Started::of(&mut submit(cluster, &flags, &cluster.script("secret.py", &script)));
    let id = named_application(cluster, "secret")["id"].as_str().unwrap().to_owned();
    wait_for("the last query", Duration::from_secs(120), || {
        server
            .sql("SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'COPY%wait()%'")
            .and_then(|count| if count == "1" { Ok(()) } else { Err(count) })
    });
    let pages = |when: &str| {
        let routes = [
            "/",
            "/app/ID",
            "/app/ID/statement/1",
            "/environment",
            "/api/v1/applications/ID/environment",
            "/api/v1/applications/ID/jobs",
        ];
        let pages = routes.map(|route| {
            cluster
                .get(&cluster.ui(), &route.replace("ID", &id))
                .unwrap_or_else(|error| panic!("{route}: {error}"))
        });
        [(when.to_owned(), pages.concat() + &status(cluster, &id).to_string())]
    };
    let mut places = Vec::from(pages("the running application"));
    for process in cluster.payloads() {
        let variables = std::fs::read(format!("/proc/{}/environ", process.pid)).unwrap_or_default();
        places.push((process.command.clone(), process.command + &String::from_utf8_lossy(&variables)));
    }
    server.sql("SELECT pg_advisory_lock(7); DO 'BEGIN WHILE EXISTS (SELECT FROM pg_stat_activity WHERE query LIKE ''COPY%'' AND state = ''active'') \
                LOOP PERFORM pg_sleep(0.05), pg_stat_clear_snapshot(); END LOOP; END'").unwrap();
    let run = application.finish();
    assert_eq!(run.code, 0, "{}", run.stderr);
    places.extend(pages("the history"));
    let view = format!(
        "CREATE TEMPORARY VIEW v USING jdbc OPTIONS (url '{url}', dbtable 't', user '{user}', password '{password}'); SELECT * FROM v"
    );
    let mut statements = cluster.submit(["--deploy-mode", "cluster", "--name", "statements"]);
    printed(statements.arg(cluster.script("secret.sql", &view)));
    let statements = named_application(cluster, "statements");
    let page = cluster.get(&cluster.ui(), &format!("/app/{}", statements["id"].as_str().unwrap())).unwrap();
    places.push(("a script of statements".to_owned(), format!("{statements}\n{page}")));
    places.extend(
        [
            ("the output", run.stdout + &run.stderr),
            ("the logs", cluster.logs()),
            ("the warehouse", texts(&warehouse)),
        ]
        .map(|(name, text)| (name.to_owned(), text)),
    );
    assert!(texts(&warehouse).contains("dbtable"));
    for (place, text) in places {
        assert_eq!(text.lines().find(|line| line.contains(password)), None, "in {place}");
    }
}

/// Of all files below a directory.
fn texts(path: &Path) -> String {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| texts(&entry.path())).collect(),
        Err(_) => String::from_utf8_lossy(&std::fs::read(path).unwrap()).into_owned(),
    }
}
