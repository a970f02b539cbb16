//! The masters' `--warehouse` reaches every driver, whichever master leads.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::procs::wait_for;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

/// What a program finds in its settings.
fn warehouse(cluster: &Cluster, mode: &str, flags: &[&str]) -> Option<String> {
    let program = cluster.script("launch", "#!/bin/bash\ncat <&$FIRESTEEL_LAUNCH_FD\n");
    std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
    let run = cluster.run([&["--deploy-mode", mode], flags, &[program.to_str().unwrap()]].concat());
    let launch: serde_json::Value = serde_json::from_str(&run.stdout).expect(&run.stderr);
    launch["conf"]["firesteel.cluster.warehouse"].as_str().map(str::to_owned)
}

fn restart(cluster: &mut Cluster, master: usize, flags: &[&str]) {
    cluster.masters[master].stop();
    cluster.start_master_again(master, flags);
    cluster.wait_for_voters(cluster.masters.len());
}

#[test]
fn one_master_names_it_for_all_and_it_changes_when_they_agree() {
    let mut cluster = Cluster::start_replicated(3, 1, 1);
    let becomes = |cluster: &Cluster, wanted: &str| {
        wait_for(wanted, Duration::from_secs(60), || match warehouse(cluster, "client", &[]) {
            Some(found) if found == wanted => Ok(()),
            found => Err(format!("{found:?}")),
        });
    };
    assert_eq!(warehouse(&cluster, "cluster", &[]), None);
    let first = (cluster.leader() + 1) % 3;
    restart(&mut cluster, first, &["--warehouse", "s3://shop/a/"]);
    becomes(&cluster, "s3://shop/a");

    let second = cluster.leader();
    restart(&mut cluster, second, &["--warehouse", "s3://shop/b"]);
    wait_for("a warning", Duration::from_secs(60), || {
        let has_warned = |log| std::fs::read_to_string(log).unwrap().contains("--warehouse differ");
        cluster.masters.iter().any(|master| has_warned(&master.log)).then_some(()).ok_or_else(String::new)
    });
    assert_eq!(warehouse(&cluster, "cluster", &[]).as_deref(), Some("s3://shop/a"));

    restart(&mut cluster, first, &[]);
    becomes(&cluster, "s3://shop/b");
}

#[test]
fn the_first_application_has_it_and_a_default_replaces_none() {
    let mut cluster = Cluster::start_replicated_with(1, 0, 1, &["--default-warehouse", "/a"]);
    assert_eq!(warehouse(&cluster, "client", &[]).as_deref(), Some("/a"));
    assert_eq!(
        warehouse(&cluster, "client", &["-c", "firesteel.cluster.warehouse=/own"]).as_deref(),
        Some("/own")
    );
    for (flags, wanted) in [
        (&["--warehouse", "/b/"][..], Some("/b")),
        (&[], Some("/b")),
        (&["--warehouse", "none"], None),
        (&[], None),
    ] {
        restart(&mut cluster, 0, flags);
        assert_eq!(warehouse(&cluster, "client", &[]).as_deref(), wanted, "{flags:?}");
    }
}
