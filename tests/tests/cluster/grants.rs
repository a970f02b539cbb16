//! The life of a table that has an owner. `rights.rs` has who may run which statement.

use firesteel_security::{OwnerRules, set_owners};
use firesteel_tests::cluster::{Cluster, Run};
use firesteel_tests::port::Port;
use firesteel_tests::pyspark;

struct Team(Cluster);

impl Team {
    fn start() -> Option<Self> {
        pyspark::with_workers(Cluster::start_for_team(&["ana", "ben"]), 1).map(Self)
    }

    fn sql(&self, user: &str, script: &str) -> Result<String, String> {
        let flags = ["--deploy-mode=cluster", "--num-executors=1", "-o", "csv", "-e", script];
        let run = self.0.run_as(user, &flags);
        if run.code == 0 { Ok(run.stdout) } else { Err(run.stderr) }
    }

    #[track_caller]
    fn runs(&self, user: &str, script: &str) -> String {
        self.sql(user, script).unwrap()
    }

    #[track_caller]
    fn fails(&self, user: &str, script: &str, cause: &str) {
        let error = self.sql(user, script).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn a_dropped_table_comes_back_with_its_rows_grants_and_history() {
    let Some(team) = Team::start() else { return };
    let each = |statement: &str| {
        ["delta", "iceberg", "paimon", "parquet"].map(|format| statement.replace('$', format)).join(";")
    };
    team.runs("ana", &each("CREATE DATABASE IF NOT EXISTS hr; CREATE TABLE hr.$ USING $ AS SELECT 1 AS id; GRANT MODIFY ON hr.$ TO ben"));
    team.runs("ben", &each("INSERT INTO hr.$ VALUES (2)"));
    team.runs("ana", "ALTER TABLE hr.parquet OWNER TO cleo; DROP DATABASE hr CASCADE; CREATE DATABASE hr; CREATE TABLE hr.delta AS SELECT 9 AS id");

    team.fails("ben", "UNDROP TABLE hr.paimon", "no table hr.paimon of yours");
    team.fails("ana", "UNDROP TABLE hr.delta", "rename it first");
    assert_eq!(team.0.run_as("ana", &["-e", "DROP TABLE hr.delta PURGE"]).code, 0);
    team.runs("ana", &each("UNDROP TABLE hr.$"));

    assert!(!team.runs("ben", "SHOW GRANTS ON hr.parquet").contains("MANAGE"));
    assert_eq!(team.runs("ben", &each("SELECT sum(id) AS n FROM hr.$")).matches("n\n3\n").count(), 4);
    let history = team
        .runs("ben", "DESCRIBE HISTORY hr.delta; DESCRIBE HISTORY hr.iceberg; DESCRIBE HISTORY hr.paimon");
    assert_eq!([",ana,", ",ben,"].map(|user| history.matches(user).count()), [3, 3], "{history}");
    assert_eq!(std::fs::read_dir(team.0.dir().join("warehouse/hr.db/.dropped")).unwrap().count(), 0);
}

#[test]
fn a_later_drop_deletes_what_is_past_its_days() {
    let Some(team) = Team::start() else { return };
    team.runs("ana", "CREATE DATABASE hr; CREATE TABLE hr.t AS SELECT 1 AS id; DROP DATABASE hr CASCADE");
    assert!(team.runs("ana", "SHOW TABLES DROPPED IN hr").contains("hr,t,ana,"));

    let dropped = team.0.dir().join("warehouse/hr.db/.dropped");
    let entries = Vec::from_iter(std::fs::read_dir(&dropped).unwrap().map(|entry| entry.unwrap().path()));
    std::fs::remove_file(
        entries.iter().find_map(|entry| entry.read_dir().ok()?.next()).unwrap().unwrap().path(),
    )
    .unwrap();
    team.fails("ana", "CREATE DATABASE hr; UNDROP TABLE hr.t", "no longer has the files");

    for entry in entries {
        std::fs::rename(&entry, dropped.join(if entry.is_dir() { "1-t" } else { "1-t.json" })).unwrap();
    }
    team.runs("ben", "CREATE TABLE u (id INT); DROP TABLE u");
    assert_eq!(std::fs::read_dir(&dropped).unwrap().count(), 0);
}

#[test]
fn a_replacement_keeps_owner_and_grants_and_a_copy_has_its_own() {
    let Some(team) = Team::start() else { return };
    team.runs("ana", "CREATE TABLE t AS SELECT 1 AS id; GRANT MANAGE ON t TO ben");
    team.runs("ben", "CREATE OR REPLACE TABLE t AS SELECT 'x' AS name; CREATE TABLE u LIKE t");

    assert!(
        team.runs("ben", "SHOW GRANTS ON t")
            .ends_with("Key\nana,OWN,TABLE,default.t\nben,MANAGE,TABLE,default.t\n")
    );
    let script = "REVOKE ALL PRIVILEGES ON t FROM ben; REVOKE SELECT ON t FROM Ben; SHOW GRANTS ON u";
    let revoked = team.0.run_as("ana", &["--deploy-mode=cluster", "-o", "csv", "-e", script]);
    assert!(revoked.stdout.ends_with("Key\nben,OWN,TABLE,default.u\n"), "{}", revoked.stderr);
    for notice in ["running applications of ben may go on reading", "Ben had no such privilege"] {
        assert!(revoked.stderr.contains(notice), "{}", revoked.stderr);
    }
    team.fails("ben", "SELECT * FROM t", "GRANT SELECT ON TABLE default.t TO `ben`");

    // As in a directory of release 0.3, where a GRANT gets Spark's answer.
    set_owners(&team.0.security("").unwrap(), OwnerRules::Applications).unwrap();
    team.fails("ana", "GRANT SELECT ON t TO u", "INVALID_STATEMENT_OR_CLAUSE");
    assert_eq!(team.runs("ben", "SELECT * FROM t; DROP TABLE t"), "name\nx\n");
    assert!(!team.0.dir().join("warehouse/.dropped").exists());
}

#[test]
fn others_list_a_table_that_was_overwritten_with_other_columns() {
    let Some(team) = Team::start() else { return };
    let script = "from pyspark.sql import SparkSession\n\
        spark = SparkSession.builder.getOrCreate()\n\
        spark.range(1).write.saveAsTable('t')\n\
        spark.sql('SELECT 1.5 AS amount').write.saveAsTable('t', mode='overwrite')\n";
    let job = team.0.script("job.py", script);
    let run = team.0.run_as("ana", &["--deploy-mode=cluster", "--num-executors=1", job.to_str().unwrap()]);
    assert_eq!(run.code, 0, "{}", run.stderr);

    assert!(team.runs("ben", "SHOW TABLES").contains("default,t,"));
}

#[test]
fn tables_that_grants_do_not_guard_are_told_or_refused() {
    let Some(team) = Team::start() else { return };
    let create = |table: &str, flags: &[&str]| {
        let mut command = team.0.submit(flags);
        command.args(["-e", &format!("CREATE TABLE {table} AS SELECT 1 AS id")]);
        Run::of(team.0.equip(&mut command, "ana").current_dir(team.0.dir().join("data")).output().unwrap())
    };
    assert!(!create("guarded", &[]).stderr.contains("no grant guards it"));
    assert_eq!(create("tried", &["--master=local"]).code, 0);
    let told = create("unguarded", &[]).stderr;
    assert!(told.contains("where no grant guards it"), "{told}");

    let elsewhere = format!("LOCATION '{}/data/legal'", team.0.dir().display());
    team.fails("ana", &format!("CREATE DATABASE legal {elsewhere}"), "grants cannot guard");
    team.fails(
        "ana",
        &format!("CREATE DATABASE legal; ALTER DATABASE legal SET {elsewhere}"),
        "grants cannot guard",
    );
}

#[test]
fn nobody_removes_the_table_of_a_started_sync() {
    let Some(team) = Team::start() else { return };
    let closed = Port::take();
    let sync =
        |statement: &str| assert_eq!(team.0.run_as("ana", &["--driver-memory=64g", "-e", statement]).code, 0);
    team.runs(
        "ana",
        "CREATE DATABASE hr; CREATE TABLE hr.a (id INT); CREATE TABLE hr.pay (id INT) USING delta",
    );

    // No worker has room for it, so it neither runs nor fails.
    sync(&format!(
        "CREATE SOURCE s TYPE postgresql SERVERS '127.0.0.1:{}' DATABASE 'd' TABLE 'public.Pay, b';
         CREATE SYNC pay FROM s INTO EXISTING hr.*; START SYNC pay",
        closed.number()
    ));
    for statement in [
        "DROP TABLE hr.pay PURGE",
        "DROP DATABASE hr CASCADE",
        "ALTER TABLE hr.pay RENAME TO hr.old",
        "ALTER TABLE hr.pay OWNER TO ben",
        "REPLACE TABLE hr.pay (n INT) USING delta",
        &format!(
            "INSERT OVERWRITE DIRECTORY '{}/warehouse/hr.db/pay' USING csv SELECT 1",
            team.0.dir().display()
        ),
    ] {
        team.fails("admin", statement, "STOP SYNC pay first");
    }
    team.runs("ana", "DROP TABLE hr.a");

    sync("STOP SYNC pay");
    team.runs("ana", "DROP TABLE hr.pay");
}
