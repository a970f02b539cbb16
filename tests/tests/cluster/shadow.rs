//! Shadow runs. The jobs are in `tests/pyspark/shadow`; another user's rights are tried here, with a shell in the engine's place.

use firesteel_tests::cluster::{Cluster, binary};
use firesteel_tests::databases::{Database, Kind};
use firesteel_tests::kafka::Broker;
use firesteel_tests::minio::Minio;
use firesteel_tests::pyspark::{environment, file, installed, library, with_workers};
use firesteel_tests::s3::{self, S3};
use firesteel_tests::{Share, not_tested, pytest, tools};
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

const NOBODY: u32 = 65534;

fn assert_passes(test_file: &str, share: Share, prepare: impl FnOnce(&mut Command)) {
    let Some(python) = installed("bin/python") else { return };
    let mut command = Command::new(python);
    command.arg(pytest::runner()).env("SUBMIT", binary("submit"));
    prepare(&mut command);
    pytest::assert_passes(&mut command, &format!("shadow/{test_file}"), share);
}

fn python_path(folders: &[std::path::PathBuf]) -> std::ffi::OsString {
    std::env::join_paths(folders).unwrap()
}

#[test]
fn user_code_is_held_and_differences_are_reported() {
    for part in Share::of(0, 3).take(["local-1", "local-2", "cluster"]) {
        match part {
            "cluster" => on_a_cluster(|cluster| beside_minio("test_cluster.py", Some(cluster))),
            _ => assert_passes("test_command.py", Share::part(usize::from(part == "local-2"), 2), |_| {}),
        }
    }
}

#[test]
fn production_stays_unchanged() {
    let places = [
        "kafka",
        "disk",
        "minio",
        "postgres",
        "hadoop",
        "mariadb",
        "catalogs",
        "minio-cluster",
        "hadoop-cluster",
    ];
    for place in Share::of(0, places.len()).take(places) {
        match place {
            "disk" => assert_passes("test_tables.py", Share::ALL, |_| {}),
            "kafka" => beside_kafka(),
            "minio" => beside_minio("test_tables.py", None),
            "minio-cluster" => on_a_cluster(|cluster| beside_minio("test_tables.py", Some(cluster))),
            "postgres" => beside_a_database(Kind::Postgres),
            "hadoop" => beside_hdfs_and_a_metastore(None),
            "hadoop-cluster" => on_a_cluster(|cluster| beside_hdfs_and_a_metastore(Some(cluster))),
            "mariadb" => beside_a_database(Kind::MariaDb),
            _ => beside_glue_and_a_rest_catalog(),
        }
    }
}

fn on_a_cluster(test: impl FnOnce(&Cluster)) {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 2) else { return };
    test(&cluster);
}

fn master_of(cluster: Option<&Cluster>) -> Option<(&'static str, &str)> {
    cluster.map(|cluster| ("MASTER", cluster.url.as_str()))
}

fn beside_minio(test_file: &str, cluster: Option<&Cluster>) {
    let Some(minio) = Minio::start() else { return };
    assert_passes(test_file, Share::ALL, |command| {
        command.env("STORE_FLAGS", minio.flags().join(" ")).env("BUCKET_DIRECTORY", minio.bucket_directory());
        command.envs(master_of(cluster));
    });
}

fn beside_glue_and_a_rest_catalog() {
    let Some((moto, pyiceberg)) = S3::start().zip(installed("iceberg")) else { return };
    assert_passes("test_catalogs.py", Share::ALL, |command| {
        s3::reach(command, &moto.endpoint())
            .env("PYTHONPATH", python_path(&[pyiceberg, file("iceberg/checks")]));
    });
}

fn beside_hdfs_and_a_metastore(cluster: Option<&Cluster>) {
    let target = environment().with_file_name("");
    let Some(_) = tools::find("hadoop", target.join("hadoop/spark")) else { return };
    assert_passes("test_hadoop.py", Share::ALL, |command| {
        command.env("CARGO_TARGET_DIR", target).env("PYTHONPATH", file("hadoop")).envs(master_of(cluster));
    });
}

fn beside_a_database(kind: Kind) {
    let Some(server) = Database::start(kind) else { return };
    assert_passes("test_databases.py", Share::ALL, |command| {
        command
            .envs(server.variables())
            .env("PYTHONPATH", python_path(&[library("drivers"), file("databases")]));
    });
}

fn beside_kafka() {
    let Some(broker) = Broker::start() else { return };
    assert_passes("test_kafka.py", Share::ALL, |command| {
        command.envs(broker.variables());
    });
}

/// Returns what the script prints in the shadow of `home`.
fn in_shadow(home: &Path, shared: &[&Path], script: &str) -> String {
    let orders = serde_json::json!({
        "directory": home.join("own/shadow"), "shared_directories": shared, "allowed_hosts": [], "launch_fd": null,
    });
    let mut command = Command::new(home.join("supervisor"));
    command.args(["--shadow", &orders.to_string(), "/bin/sh", "-ec", script]);
    let output = command.current_dir(home.join("own")).uid(NOBODY).gid(NOBODY).output().unwrap();

    let failure = fs::read_to_string(home.join("own/shadow/scratch/failure")).unwrap_or_default();
    assert!(output.status.success(), "{failure}{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn an_ordinary_user_writes_to_own_and_shared_directories() {
    if !rustix::process::geteuid().is_root() {
        return not_tested("directories of another user in a shadow run: only root can make them");
    }
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();
    fs::set_permissions(home, Permissions::from_mode(0o755)).unwrap();
    fs::copy(binary("firesteel-supervisor"), home.join("supervisor")).unwrap();
    for (name, owner) in [
        ("own", NOBODY),
        ("own/shadow", NOBODY),
        ("own/shadow/scratch", NOBODY),
        ("team", 0),
        ("team/k=1", 0),
    ] {
        fs::create_dir(home.join(name)).unwrap();
        fs::set_permissions(home.join(name), Permissions::from_mode(0o777)).unwrap();
        chown(home.join(name), Some(owner), Some(owner)).unwrap();
    }
    fs::write(home.join("own/shadow/firesteel-shadow"), "1").unwrap();
    fs::write(home.join("team/k=1/old"), "real\n").unwrap();

    let change = "echo a > new; cat ../team/k=1/old; rm -f ../team/k=1/old; echo b > ../team/k=1/new; id -u";
    assert_eq!(in_shadow(home, &[&home.join("team")], change), format!("real\n{NOBODY}\n"));
    assert_eq!(
        in_shadow(home, &[], "cat new ../team/k=1/*; grep CapEff /proc/self/status"),
        "a\nb\nCapEff:\t0000000000000000\n"
    );

    assert!(home.join("team/k=1/old").exists());
    assert!(!home.join("team/k=1/new").exists() && !home.join("own/new").exists());
}
