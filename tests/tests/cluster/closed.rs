//! With security a job starts from no access, and grants hold against its own code. Ben is Ana's colleague.

use firesteel_security::revoke_token;
use firesteel_tests::cluster::{Cluster, Run, Started};
use firesteel_tests::minio::{BUCKET, Minio};
use firesteel_tests::procs::wait_for;
use firesteel_tests::pyspark;
use firesteel_tests::status::named_application;
use serde_json::json;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
const USERS: [&str; 2] = ["ana", "ben"];

fn sql(cluster: &Cluster, user: &str, script: &str) -> String {
    let run = cluster.run_as(user, &["--num-executors=1", "-o", "csv", "-e", script]);
    assert_eq!(run.code, 0, "{script}: {}", run.stderr);
    run.stdout
}

/// All that lies below a directory.
fn below(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| [below(&path), vec![path]].concat()).collect()
}

/// Ben's job tries every way to Ana's tables, after she has changed them and their grants. `on_disk` has their files.
fn assert_grants_hold(cluster: &Cluster, flags: &[&str], warehouse: &str, on_disk: &Path) {
    let create = |name| format!("CREATE TABLE hr.{name} USING parquet AS SELECT \"ana's secret\" AS secret;");
    let tables = ["old", "to_rename", "to_drop", "revoked", "granted"].map(create).concat();
    sql(cluster, "ana", &format!("CREATE DATABASE hr; {tables} GRANT MODIFY ON hr.revoked TO ben"));
    let size = sql(cluster, "ana", &format!("SELECT length FROM binaryFile.`{warehouse}/hr.db/old`"));
    let size: u64 = size.lines().last().unwrap().parse().unwrap();

    let data = cluster.dir().join("data");
    let mut job = pyspark::submit(
        cluster,
        &[flags, &["--num-executors=1"]].concat(),
        &pyspark::file("closed/attempts.py"),
    );
    let job = Started::of(cluster.equip(&mut job, "ben").arg(&data).arg(warehouse));
    wait_for("Ben's job", LIMIT, || data.join("begun").exists().then_some(()).ok_or_else(|| cluster.logs()));
    let changes = "ALTER TABLE hr.to_rename RENAME TO hr.renamed; DROP TABLE hr.to_drop;
        REVOKE ALL ON hr.revoked FROM ben; GRANT SELECT ON hr.granted TO ben";
    sql(cluster, "ana", &(create("created") + changes));

    let files = below(on_disk);
    let data_file = |part: &str| {
        let is_it = |path: &&PathBuf| {
            path.to_string_lossy().contains(part) && path.extension().is_some_and(|end| end == "parquet")
        };
        let file = files.iter().find(is_it).unwrap().strip_prefix(on_disk).unwrap();
        let path = format!("{warehouse}/{}", file.display());
        json!({"url": if path.contains("://") { path.clone() } else { format!("file://{path}") }, "path": path, "size": size})
    };
    let mut tables = serde_json::Map::from_iter(
        ["old", "created", "renamed", "revoked"]
            .map(|name| (format!("hr.{name}"), data_file(&format!("/{name}/")))),
    );
    tables.insert("dropped".to_owned(), data_file("/.dropped/"));

    let at_home = cluster.script("defaults.conf", "a password");
    let mut keys = Vec::from_iter(
        ["admin/token", "ana/token", "worker/key.pem"].map(|name| cluster.security(name).unwrap()),
    );
    keys.extend([at_home, cluster.dir().join("keys")].into_iter().filter(|path| path.exists()));
    let of_engines = below(&cluster.worker_dir(0)).into_iter().filter(|path| {
        path.extension().is_some_and(|end| end == "private")
            || path.parent().is_some_and(|above| above.ends_with("shuffle"))
    });
    let of_tables = files
        .iter()
        .filter(|path| path.is_file() && path.parent().is_some_and(|above| !above.ends_with("granted")));
    let closed = Vec::from_iter(
        of_tables.take(20).chain(&keys).cloned().chain(of_engines).chain([on_disk.to_owned()]),
    );
    let paths =
        cluster.script("paths.json", &json!({"tables": tables, "keys": keys, "closed": closed}).to_string());
    fs::rename(paths, data.join("paths.json")).unwrap();

    let job = job.finish();
    assert_eq!((job.code, job.stdout.as_str()), (0, "ana's secret\nBEN'S\n"), "{}", job.stderr);
    let counts = ["old", "created", "renamed", "revoked", "to_drop"]
        .map(|name| format!("SELECT count(*) AS n FROM hr.{name};"));
    assert_eq!(
        sql(cluster, "ana", &format!("UNDROP TABLE hr.to_drop; {}", counts.concat()))
            .matches("n\n1\n")
            .count(),
        5
    );
    cluster.assert_clean();
}

fn assert_grants_hold_on_a_disk(cluster: Cluster, mode: &str) {
    let Some(cluster) = pyspark::with_workers(cluster, 1) else { return };
    let warehouse = cluster.dir().join("warehouse");
    assert_grants_hold(&cluster, &["--deploy-mode", mode], warehouse.to_str().unwrap(), &warehouse);
    assert_eq!(warehouse.metadata().unwrap().permissions().mode() & 0o777, 0o700);
    assert_a_program_gets_nothing(&cluster);
}

/// It has the application's token, so its executors get nothing either.
fn assert_a_program_gets_nothing(cluster: &Cluster) {
    let program = cluster.script("list", "#!/bin/sh\nls \"$@\"\n");
    fs::set_permissions(&program, Permissions::from_mode(0o755)).unwrap();
    let list = |name: &str| {
        let directory = cluster.dir().join(name);
        cluster
            .run_as("ben", &["--deploy-mode=cluster", program.to_str().unwrap(), directory.to_str().unwrap()])
            .code
    };
    assert_eq!(["data", "warehouse", "security"].map(|name| list(name) == 0), [true, false, false]);
}

#[test]
fn grants_hold_in_cluster_mode() {
    assert_grants_hold_on_a_disk(Cluster::start_for_team(&USERS), "cluster");
}

#[test]
fn grants_hold_in_client_mode() {
    assert_grants_hold_on_a_disk(Cluster::start_for_team(&USERS), "client");
}

/// As in a restricted pod. A worker of another user has namespaces or not, as its machine allows.
#[test]
fn grants_hold_without_namespaces() {
    let mut cluster = Cluster::start_for_team(&USERS);
    if rustix::process::geteuid().is_root() {
        cluster.worker_wrapper = ["setpriv", "--bounding-set=-sys_admin"].map(str::to_owned).into();
    }
    assert_grants_hold_on_a_disk(cluster, "cluster");
}

#[test]
fn grants_hold_in_a_store_whose_keys_only_workers_have() {
    let Some(minio) = Minio::start() else { return };
    let warehouse = format!("s3://{BUCKET}/warehouse");
    let mut cluster = Cluster::start_for_team_at(Some(&warehouse), &USERS);
    cluster.worker_wrapper = ["env", "AWS_EC2_METADATA_DISABLED=true"].map(str::to_owned).into();
    let keys = cluster.script("keys", &minio.flags().join("\n").replace("--conf=", ""));
    fs::set_permissions(&keys, Permissions::from_mode(0o600)).unwrap();
    cluster.worker_args.push(format!("--warehouse-keys={}", keys.display()));
    let Some(cluster) = pyspark::with_workers(cluster, 1) else { return };

    // Ben's own settings lead to the same server, with keys that it does not know.
    let own = Vec::from_iter(
        minio.flags().into_iter().map(|flag| if flag.contains("_key") { flag + "-of-ben" } else { flag }),
    );
    let flags = Vec::from_iter(own.iter().map(String::as_str).chain(["--deploy-mode=cluster"]));
    assert_grants_hold(&cluster, &flags, &warehouse, &minio.bucket_directory().join("warehouse"));

    let doctor = cluster.run_as("ana", &["doctor"]).stdout;
    assert!(doctor.contains("ok    jobs") && doctor.contains("ok    grants"), "{doctor}");
}

#[test]
fn a_table_is_its_creators_from_its_first_file() {
    let mut cluster = Cluster::start_for_team(&USERS);
    cluster.add_worker();
    let failed = cluster
        .run_as("ana", &["-e", "CREATE TABLE pay AS SELECT raise_error('half-way') AS n FROM range(2)"]);
    assert!(failed.stderr.contains("half-way"), "{}", failed.stderr);

    // As a driver leaves it that is killed before it has written the description.
    let directory = cluster.dir().join("warehouse/pay");
    fs::create_dir_all(&directory).unwrap();
    fs::write(directory.join("part-0.csv"), "100").unwrap();
    let read = format!("SELECT * FROM csv.`{}`", directory.display());
    assert!(cluster.run_as("ben", &["-e", &read]).stderr.contains("belongs to ana"));
    assert_eq!(sql(&cluster, "ana", &read), "_c0\n100\n");

    fs::remove_dir_all(directory).unwrap();
    assert_eq!(
        sql(
            &cluster,
            "ben",
            "CREATE TABLE pay AS SELECT 1 AS n; ALTER TABLE pay RENAME TO paid; TABLE paid; DROP TABLE paid"
        ),
        "n\n1\n"
    );
    assert_eq!(below(&cluster.dir().join("warehouse/_tables")), [""; 0].map(PathBuf::from));
}

#[test]
fn a_script_in_client_mode_stays_here_and_ends_its_application() {
    let Some(cluster) = pyspark::with_workers(Cluster::start_for_team(&USERS), 1) else { return };
    let begin = "import os, sys\nfrom pyspark.sql import SparkSession\nspark = SparkSession.builder.getOrCreate()\n\
        spark.sql('CREATE TABLE IF NOT EXISTS t AS SELECT 7 AS n')\nprint(spark.table('t').first().n, open('here').read())\n";
    cluster.script("here", "here");
    for (name, end, code, state, words) in [
        (
            "ends.py",
            "spark.range(1).foreach(lambda row: print('in a function'))",
            0,
            "FINISHED",
            "in a function",
        ),
        ("exits.py", "sys.exit(3)", 3, "FAILED", "code 3"),
        ("raises.py", "raise KeyError('k')", 1, "FAILED", "KeyError: 'k'"),
        ("is-killed.py", "os.kill(os.getppid(), 9); spark.stop()", 1, "KILLED", ""),
    ] {
        let mut job = pyspark::submit(
            &cluster,
            &["--num-executors=1"],
            &cluster.script(name, &format!("{begin}{end}")),
        );
        let run = Run::of(cluster.equip(&mut job, "ana").output().unwrap());
        assert_eq!(run.stdout, "7 here\n", "{name}: {}", run.stderr);
        assert!(
            (run.code == code || state == "KILLED" && run.code != 0) && run.stderr.contains(words),
            "{name}: {}",
            run.stderr
        );
        assert_eq!(named_application(&cluster, name)["state"], state);
    }
    cluster.assert_clean();
}

#[test]
fn the_doctor_fails_where_a_job_opens_keys_or_tables() {
    let all = ["master/key.pem", "worker/key.pem", "ben/token", "/warehouse"];
    // What lies beside a worker's own keys is hidden in any case.
    for (flag, verdict, named) in [
        ("--insecure-jobs=false", "ok    jobs: a job has tried", &all[..]),
        ("--insecure-jobs", "BAD   jobs: a job has opened", &all[3..]),
    ] {
        let mut cluster = Cluster::start_for_team(&USERS);
        cluster.worker_args = vec![flag.to_owned()];
        cluster.add_worker();
        sql(&cluster, "ana", "CREATE TABLE t (id INT)");

        let doctor = cluster.run_as("ben", &["doctor"]);
        let line = doctor.stdout.lines().find(|line| line.starts_with(verdict)).expect(&doctor.stdout);
        assert!(named.iter().all(|path| line.contains(path)), "{line}");
        assert!(verdict.starts_with("ok") || doctor.code != 0);
    }
}

#[test]
fn nothing_starts_under_a_revoked_token() {
    let mut cluster = Cluster::start_for_team(&USERS);
    for user in USERS {
        let flags =
            ["--deploy-mode=cluster", "--detach", "--num-executors=1", "--name", user, "-e", "SELECT 1"];
        assert_eq!(cluster.run_as(user, &flags).code, 0);
    }
    revoke_token(&cluster.security("").unwrap(), "ben").unwrap();
    cluster.add_worker();

    for (user, state) in [("ana", "FINISHED"), ("ben", "KILLED")] {
        wait_for(state, LIMIT, || {
            let application = named_application(&cluster, user);
            (application["state"] == state).then_some(()).ok_or_else(|| application.to_string())
        });
    }
    assert!(named_application(&cluster, "ben").to_string().contains("the token of ben is revoked"));
}
