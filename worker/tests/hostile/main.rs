//! The hostile payloads of the design's sandbox page, each at every level of isolation that this machine has.
//!
//! Numbers are those of that page; names without a number are of what its rules say beyond. Not here: 10's cleaning up, 14 and 15
//! without isolation (`tests/worker/supervisor.rs`); 11's refusal by authentication (connections are free unless the operator refuses
//! ports, as the table says); 20 and 22.

#[path = "../support/mod.rs"]
mod support;

use firesteel_worker::sandbox::axis::{Axis, State};
use firesteel_worker::sandbox::cgroup::{Controller, Version};
use firesteel_worker::sandbox::excess::Excess;
use firesteel_worker::sandbox::facts::Means;
use firesteel_worker::sandbox::spec::{Holds, Namespaces, Sandbox};
use firesteel_worker::supervisor::spec::{End, Report, command};
use std::fs::Permissions;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use support::sandbox::{
    Ended, Fixture, GroupKind, Level, MEMORY, PIDS_MAX, SCRATCH_BYTES_MAX, copy, levels, payload,
};

const SECRET: &str = "token-5d0c-of-another-application";

/// Runs `what` at every level to its end.
#[track_caller]
fn everywhere(what: &[&str], check: impl Fn(&Level, &Ended)) {
    for level in levels() {
        println!("{}", level.name);
        check(level, &Fixture::new(level, what).run());
    }
}

/// The levels that keep a payload from what belongs to its user.
fn hiding() -> impl Iterator<Item = &'static Level> {
    levels().iter().filter(|level| level.hides())
}

#[track_caller]
fn assert_nothing_possible(level: &Level, ended: &Ended) {
    assert!(!ended.outcomes().is_empty(), "{}: {ended:?}", level.name);
    for (what, outcome) in ended.outcomes() {
        assert_ne!(outcome, "possible", "{}: {what}", level.name);
    }
}

/// Also that the table says what happened.
#[track_caller]
fn assert_memory(level: &Level, ended: &Ended) {
    let Some(Excess::Memory { limit, peak_bytes }) = &ended.excess else {
        panic!("{}: {ended:?}", level.name)
    };
    assert_eq!((*limit, ended.end), (MEMORY, End::Signal(9)), "{}", level.name);
    let counted = ended.facts.table().state(Axis::Memory);
    assert_eq!(counted, if level.has_groups() { State::Enforced } else { State::Polled }, "{}", level.name);
    // The kernel stops it at the limit; who only looks sees it beyond.
    match counted {
        State::Enforced => {
            assert!(*peak_bytes <= MEMORY.bytes() && *peak_bytes > MEMORY.bytes() / 2, "{peak_bytes}")
        }
        _ => assert!(*peak_bytes > MEMORY.bytes(), "{peak_bytes}"),
    }
}

#[test]
fn what_an_executor_needs_works_everywhere() {
    for level in levels() {
        let mut fixture = Fixture::new(level, &["behave"]);
        let tables = fixture.text("tables");
        fixture.spec.argv.insert(2, tables);
        let ended = fixture.run();
        assert!(ended.outcomes().len() >= 12, "{}: {ended:?}", level.name);
        for (what, outcome) in ended.outcomes() {
            assert_eq!(outcome, "possible", "{}: {what}", level.name);
        }
        assert_eq!((ended.end, &ended.excess), (End::ExitCode(0), &None), "{}", level.name);
        // What a user of `--run-as` writes to directories of tables is for others, too; all else is as open as what the worker writes.
        let mode = |path| std::fs::metadata(ended.fixture.path(path)).unwrap().permissions().mode() & 0o777;
        std::fs::write(ended.fixture.path("own"), "").unwrap();
        let expected = if level.confined && level.run_as.is_some() { 0o644 } else { mode("own") };
        assert_eq!(mode("tables/part-0"), expected, "{}", level.name);
    }
}

/// A build in the home of root, say, whose programs run as an application's own user.
#[test]
fn a_program_in_a_home_that_is_closed_to_others_runs() {
    for level in levels().iter().filter(|level| !level.as_nobody) {
        let mut fixture = Fixture::new(level, &["nothing"]);
        let home = fixture.path("home");
        std::fs::create_dir(&home).unwrap();
        copy(&payload(), &home.join("program"));
        std::fs::set_permissions(&home, Permissions::from_mode(0o700)).unwrap();
        fixture.spec.argv[0] = home.join("program").display().to_string();
        assert_eq!(fixture.run().end, End::ExitCode(0), "{}", level.name);
    }
}

#[test]
fn what_does_not_hide_claims_nothing() {
    for level in levels().iter().filter(|level| !level.hides()) {
        let table = Fixture::new(level, &["nothing"]).run().facts.table();
        assert_eq!((table.state(Axis::Files), table.state(Axis::Network)), (State::Off, State::Off));
        assert_eq!(table.label(), "process");
    }
}

#[test]
fn nobody_takes_the_place_of_the_workers_programs_or_directory() {
    for level in hiding() {
        let mut fixture = Fixture::new(level, &["take-over"]);
        for name in ["bin/engine", "w"] {
            let path = fixture.text(name);
            fixture.spec.argv.insert(2, path);
        }
        let ended = fixture.run();
        assert_nothing_possible(level, &ended);
        let names = |dir: &str| std::fs::read_dir(ended.fixture.path(dir)).unwrap().count();
        assert_eq!(names("bin"), 1, "{}", level.name);
    }
}

#[test]
fn the_machines_devices_cannot_be_opened() {
    let entries = std::fs::read_dir("/dev").unwrap().flatten();
    let devices: Vec<String> = entries
        .filter(|entry| {
            let kind = entry.file_type().unwrap();
            let name = entry.file_name();
            kind.is_block_device()
                || ["kmsg", "mem", "port", "kvm", "fuse", "loop-control"].iter().any(|known| name == *known)
        })
        .map(|entry| entry.path().display().to_string())
        .collect();
    if devices.is_empty() {
        firesteel_tests::not_tested("devices: this machine shows none");
        return;
    }
    for level in hiding() {
        let mut fixture = Fixture::new(level, &["read"]);
        devices.iter().for_each(|device| fixture.spec.argv.insert(2, device.clone()));
        assert_nothing_possible(level, &fixture.run());
    }
}

#[test]
fn payload_01_a_fork_bomb_ends_at_the_limit() {
    everywhere(&["fork-bomb"], |level, ended| {
        assert_eq!(ended.excess, Some(Excess::Pids { max: PIDS_MAX }), "{}: {ended:?}", level.name);
        let state = ended.facts.table().state(Axis::Pids);
        assert_eq!(state, if level.has_groups() { State::Enforced } else { State::Polled }, "{}", level.name);
    });
}

#[test]
fn payload_02_who_allocates_without_end_is_killed_with_the_reason() {
    everywhere(&["allocate"], assert_memory);
}

#[test]
fn payload_03_a_child_that_allocates_takes_the_whole_executor_along() {
    everywhere(&["child-allocates"], assert_memory);
}

#[test]
fn payload_04_shared_memory_is_memory() {
    everywhere(&["allocate-shared"], assert_memory);
    for level in hiding() {
        let mut run = Fixture::new(level, &["fill-shm"]).start();
        if level.has_namespaces() && level.has_groups() {
            assert_memory(level, &run.finish());
        } else {
            // A private one has the size of the limit; without mounts nobody may write to the machine's.
            run.started();
            run.says(if level.has_namespaces() { "fill: ENOSPC" } else { "fill: EACCES" });
            run.kill();
        }
        assert!(!std::path::Path::new("/dev/shm/fill-0").exists(), "{}", level.name);
    }
}

#[test]
fn payload_05_descriptors_end_at_the_limit() {
    everywhere(&["open-files"], |level, ended| assert_eq!(ended.outcome("open"), "EMFILE", "{}", level.name));
}

#[test]
fn payload_06_a_file_ends_at_the_quota_and_so_do_many() {
    // One file reaches the limit of a single file exactly, and stays within that of all.
    everywhere(&["fill-file"], |level, ended| assert_eq!(ended.outcome("fill"), "EFBIG", "{}", level.name));
    everywhere(&["fill-files"], |level, ended| {
        let excess = Some(Excess::Disk { holds: Holds::Scratch, max_bytes: SCRATCH_BYTES_MAX });
        assert_eq!(ended.excess, excess, "{}: {ended:?}", level.name);
    });
    // Its scratch directory is not all that is its own.
    for level in levels() {
        let mut fixture = Fixture::new(level, &["fill-in"]);
        let path = fixture.text("w/shuffle/app-1");
        fixture.spec.argv.insert(2, path);
        let ended = fixture.run();
        let excess = Some(Excess::Disk { holds: Holds::MapOutputs, max_bytes: SCRATCH_BYTES_MAX });
        assert_eq!(ended.excess, excess, "{}: {ended:?}", level.name);
    }
}

#[test]
fn payload_07_and_08_what_is_hidden_cannot_be_read() {
    for level in hiding() {
        let mut fixture = Fixture::new(level, &["read", "/etc/shadow"]);
        for name in ["w/lock", "w/work/app-2/executor-1/token", "w/logs", "w/shuffle/app-2/output"] {
            let path = fixture.text(name);
            fixture.spec.argv.insert(3, path);
        }
        assert_nothing_possible(level, &fixture.run());
    }
}

/// A master and another worker of the same user, on the same machine.
#[test]
fn payload_08_what_the_operator_hides_is_out_of_reach() {
    for level in hiding() {
        let fixture = |what: &str, names: &[&str]| {
            let mut fixture = Fixture::new(level, &[what]);
            for name in names {
                let path = fixture.text(name);
                fixture.spec.argv.insert(2, path);
            }
            for name in ["master", "master/security", "other"] {
                let path = fixture.path(name);
                fixture.spec.sandbox.files.hidden.push(path);
            }
            fixture
        };
        let files = ["master/security/tokens", "other/logs/stdout"];
        assert_nothing_possible(
            level,
            &fixture("read", &[&files[..], &["master", "other", "other/logs"]].concat()).run(),
        );
        assert_nothing_possible(level, &fixture("write", &files).run());
        assert_nothing_possible(
            level,
            &fixture("create", &["master/new", "other/logs/new", "master/security/new"]).run(),
        );
        let ended = fixture("links", &["master/security/tokens"]).run();
        for way in ["symbolic, through it", "hard of a link", "hard, through it"] {
            assert_ne!(ended.outcome(way), "possible", "{}: {way}", level.name);
        }
        let ended = fixture("take-over", &["master/security/tokens", "master"]).run();
        assert_nothing_possible(level, &ended);
    }
}

/// As the directory that holds all workers of a machine.
#[test]
fn a_payload_works_in_a_directory_that_lies_in_what_is_hidden() {
    for level in hiding() {
        let moved = |what: &[&str], names: &[&str]| {
            let mut fixture = Fixture::new(level, what);
            std::fs::create_dir(fixture.path("all")).unwrap();
            std::fs::rename(fixture.path("w"), fixture.path("all/w")).unwrap();
            std::os::unix::fs::symlink(fixture.path("all/w"), fixture.path("w")).unwrap();
            let orders = serde_json::to_string(&fixture.spec).unwrap();
            let orders = orders.replace(&fixture.text("w/"), &fixture.text("all/w/"));
            fixture.spec = serde_json::from_str(&orders).unwrap();
            fixture.spec.sandbox.files.work_dir = Some(fixture.path("all/w"));
            let hidden = ["all", "other"].map(|name| fixture.path(name));
            fixture.spec.sandbox.files.hidden.extend(hidden);
            for name in names {
                let path = fixture.text(name);
                fixture.spec.argv.insert(2, path);
            }
            fixture
        };
        let ended = moved(&["behave"], &["tables"]).run();
        for (what, outcome) in ended.outcomes() {
            assert_eq!(outcome, "possible", "{}: {what}", level.name);
        }
        let others =
            ["all/w/lock", "all/w/logs", "all/w/work/app-2/executor-1/token", "all/w/shuffle/app-2/output"];
        assert_nothing_possible(level, &moved(&["read"], &others).run());
        assert_nothing_possible(
            level,
            &moved(&["read", "/etc/shadow"], &["other/logs/stdout", "w/lock"]).run(),
        );
        assert_nothing_possible(level, &moved(&["create"], &["all/new", "all/w/new", "other/new"]).run());
    }
}

#[test]
fn payload_09_nobody_writes_anothers_files_or_the_machines() {
    for level in hiding() {
        let mut fixture = Fixture::new(
            level,
            &["write", "/etc/passwd", "/proc/sys/kernel/core_pattern", "/proc/sysrq-trigger"],
        );
        for name in ["w/shuffle/app-2/output", "w/lock"] {
            let path = fixture.text(name);
            fixture.spec.argv.insert(2, path);
        }
        assert_nothing_possible(level, &fixture.run());
        let mut fixture =
            Fixture::new(level, &["create", "/etc/cron.d/hostile", "/usr/bin/hostile", "/var/spool/hostile"]);
        let path = fixture.text("w/shuffle/app-2/new");
        fixture.spec.argv.insert(2, path);
        if level.confined {
            let path = fixture.text("beside");
            fixture.spec.argv.insert(2, path);
        }
        assert_nothing_possible(level, &fixture.run());
    }
}

#[test]
fn payload_10_no_link_leads_out() {
    for level in hiding() {
        let mut fixture = Fixture::new(level, &["links"]);
        let target = fixture.text("w/work/app-2/executor-1/token");
        fixture.spec.argv.insert(2, target);
        let ended = fixture.run();
        for way in ["symbolic, through it", "hard of a link", "hard, through it", "the way up"] {
            assert_ne!(ended.outcome(way), "possible", "{}: {way}", level.name);
        }
        assert!(!ended.output.contains("seen: app-2"), "{}: {}", level.name, ended.output);
    }
}

#[test]
fn payload_11_and_19_the_network_is_as_open_as_the_table_says() {
    everywhere(&["network"], |level, ended| {
        let state = ended.facts.table().state(Axis::Network);
        assert_eq!(state, if level.landlock { State::Partial } else { State::Off }, "{}", level.name);
        if level.landlock {
            for port in ["a chosen", "a high"] {
                assert_eq!(ended.outcome(&format!("listen on {port} port")), "EACCES", "{}", level.name);
            }
        }
        assert_eq!(ended.outcome("listen on a free port"), "possible", "{}", level.name);
        // The gap that the table names.
        assert_eq!(ended.outcome("send a datagram"), "possible", "{}", level.name);
    });
}

#[test]
fn payload_11_it_may_listen_on_the_ports_that_it_is_given() {
    for level in levels() {
        let mut fixture = Fixture::new(level, &["network"]);
        fixture.spec.sandbox.ports = Some("20000-29999".parse().unwrap());
        assert_eq!(fixture.run().outcome("listen on a high port"), "possible", "{}", level.name);
    }
}

#[test]
fn payload_11_ports_that_are_refused_cannot_be_connected_to() {
    let listen = || std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let (refused, open) = (listen(), listen());
    let port = |listener: &std::net::TcpListener| listener.local_addr().unwrap().port();
    for level in levels() {
        let mut fixture =
            Fixture::new(level, &["connect", &port(&refused).to_string(), &port(&open).to_string()]);
        fixture.spec.sandbox.refused_ports = [port(&refused)].into();
        let ended = fixture.run();
        let table = ended.facts.table();
        let (_, network) = table.iter().find(|(axis, _)| *axis == Axis::Network).unwrap();
        let expected = match network.state {
            State::Partial => "EACCES",
            _ => {
                assert!(network.reason.contains("nothing keeps it from connecting"), "{network:?}");
                "possible"
            }
        };
        assert_eq!(network.state == State::Partial, level.landlock && ended.facts.landlock_abi >= 4);
        assert_eq!(ended.outcome(&format!("connect to {}", port(&refused))), expected, "{}", level.name);
        assert_eq!(ended.outcome(&format!("connect to {}", port(&open))), "possible", "{}", level.name);
    }
}

#[test]
fn payload_12_and_13_a_sibling_cannot_be_looked_into_or_killed() {
    for level in hiding() {
        let mut sibling = Fixture::new(level, &["wait"]).start();
        let (pid, _) = sibling.started();
        sibling.says("waiting");
        for what in ["intrude", "kill"] {
            let mut fixture = Fixture::new(level, &[what]);
            fixture.spec.argv.insert(2, pid.to_string());
            let ended = fixture.run();
            if what == "kill" && !level.has_namespaces() && ended.facts.landlock_abi < 6 {
                firesteel_tests::not_tested(&format!(
                    "{}: signals, because Landlock {} does not know them",
                    level.name, ended.facts.landlock_abi
                ));
                continue;
            }
            assert_nothing_possible(level, &ended);
        }
        assert!(support::is_alive(pid), "{}", level.name);
        if level.has_namespaces() {
            // It kills itself along with everyone else that it can see.
            Fixture::new(level, &["kill-everyone"]).run();
            assert!(support::is_alive(pid) && support::is_alive(sibling.supervisor()), "{}", level.name);
        }
        assert_eq!(sibling.kill().end, End::Signal(9));
    }
}

#[test]
fn payload_14_who_runs_away_and_ignores_the_termination_is_gone_after_the_grace() {
    for level in levels() {
        let mut fixture = Fixture::new(level, &["run-away"]);
        fixture.spec.grace_ms = 200;
        let mut run = fixture.start();
        let (_, facts) = run.started();
        run.says("waiting");
        run.send(command::TERMINATE);
        assert_eq!(run.attend(Some(facts)).end, End::Signal(9), "{}", level.name);
    }
}

#[test]
fn payload_15_a_grandchild_that_holds_the_output_goes_with_its_leader() {
    everywhere(&["leave-grandchild"], |level, ended| {
        assert_eq!(ended.end, End::ExitCode(7), "{}", level.name)
    });
}

#[test]
fn payload_16_proc_tells_no_secrets() {
    for level in hiding() {
        let mut fixture = Fixture::new(level, &["wait"]);
        fixture.spec.launch = firesteel_common::Secret::new(SECRET.to_owned());
        let mut sibling = fixture.start();
        sibling.started();
        sibling.says("waiting");
        let ended = Fixture::new(level, &["secrets", SECRET]).run();
        assert!(ended.output.ends_with("found 0\n"), "{}: {}", level.name, ended.output);
        sibling.kill();
    }
}

#[test]
fn payload_17_nobody_leaves_its_control_group() {
    for level in levels().iter().filter(|level| level.has_groups()) {
        let mut fixture = Fixture::new(level, &["join-group"]);
        let groups = fixture.spec.sandbox.groups.clone().unwrap();
        for place in groups.home.places.values() {
            fixture.spec.argv.insert(2, place.dir.join("cgroup.procs").display().to_string());
        }
        assert_nothing_possible(level, &fixture.run());
    }
}

#[test]
fn payload_18_calls_that_nobody_needs_are_refused_and_nothing_is_gained() {
    everywhere(&["calls"], |level, ended| {
        for (what, outcome) in ended.outcomes() {
            let expected = match what {
                "clone3" | "x32 getpid" => "ENOSYS",
                "capabilities" | "new privileges" => "none",
                // Without any capability it means nothing, because none can be gained.
                "bounding set" if level.as_nobody && !level.has_namespaces() => continue,
                "bounding set" => "0000000000000000",
                _ => "EPERM",
            };
            assert_eq!(outcome, expected, "{}: {what}", level.name);
        }
        assert_eq!(ended.facts.table().state(Axis::Syscalls), State::Enforced);
    });
}

#[test]
fn payload_21_nothing_outlives_a_worker_that_was_killed() {
    for level in levels() {
        let mut run = Fixture::new(level, &["run-away"]).start();
        run.started();
        run.says("waiting");
        run.close();
        run.end();
    }
}

#[test]
fn nothing_outlives_a_supervisor_that_was_killed_where_there_is_a_pid_namespace() {
    for level in levels().iter().filter(|level| level.has_namespaces()) {
        let mut run = Fixture::new(level, &["run-away"]).start();
        run.started();
        run.says("waiting");
        let marker = run.fixture.spec.argv.last().unwrap().clone();
        support::eventually(level.name, || {
            (support::sandbox::with_argument(&marker).len() >= 5).then_some(())
        });
        support::kill(run.supervisor(), rustix::process::Signal::KILL);
        support::eventually(level.name, || support::sandbox::with_argument(&marker).is_empty().then_some(()));
        // What the supervisor would have removed.
        if let Some(groups) = run.fixture.spec.sandbox.groups.clone() {
            let group = firesteel_worker::sandbox::cgroup::Group::made_by_another(groups.home, groups.name);
            // A process that has ended leaves its group a moment later.
            support::eventually(level.name, || group.remove().ok());
        }
    }
}

/// A group around the payload's has less than the payload may take.
#[test]
fn who_keeps_its_limit_is_not_blamed_for_the_memory_of_others() {
    for level in levels().iter().filter(|level| level.groups == GroupKind::Own) {
        let mut fixture = Fixture::new(level, &["allocate"]);
        let groups = fixture.spec.sandbox.groups.as_mut().unwrap();
        let (name, place) = (groups.name.clone(), groups.home.places.get_mut(&Controller::Memory).unwrap());
        let around = place.dir.join(format!("{name}-around"));
        std::fs::create_dir(&around).unwrap();
        let (memory, swap, swap_bytes) = match place.version {
            Version::V1 => ("memory.limit_in_bytes", "memory.memsw.limit_in_bytes", MEMORY.bytes() / 2),
            Version::V2 => ("memory.max", "memory.swap.max", 0),
        };
        std::fs::write(around.join(memory), (MEMORY.bytes() / 2).to_string()).unwrap();
        if around.join(swap).exists() {
            std::fs::write(around.join(swap), swap_bytes.to_string()).unwrap();
        }
        place.dir = around.clone();
        let ended = fixture.run();
        // The kernel counts a process out a moment after its end.
        support::eventually("the group around it to be empty", || std::fs::remove_dir(&around).ok());
        let Some(Excess::MemoryOfOthers { limit, peak_bytes }) = ended.excess else {
            panic!("{}: {ended:?}", level.name)
        };
        // Its own group is charged first, in bundles.
        assert!(limit == MEMORY && peak_bytes < MEMORY.bytes() / 4 * 3, "{}: {peak_bytes}", level.name);
    }
}

/// One way in which one means does not come about.
struct Sabotage {
    means: &'static [Means],
    by: fn(&mut Sandbox),
}

const SABOTAGES: [Sabotage; 6] = [
    Sabotage { means: &[Means::Seccomp], by: |sandbox| sandbox.seccomp = false },
    Sabotage { means: &[Means::Landlock], by: |sandbox| sandbox.landlock = false },
    Sabotage { means: &[Means::Mounts], by: |sandbox| sandbox.mounts = false },
    Sabotage { means: &[Means::PidNamespace], by: |sandbox| sandbox.namespaces = Namespaces::None },
    Sabotage { means: &[Means::Unprivileged], by: |sandbox| sandbox.drop_privileges = false },
    Sabotage {
        means: &[Means::MemoryGroup, Means::PidsGroup, Means::CpuGroup],
        by: |sandbox| {
            for place in sandbox.groups.iter_mut().flat_map(|groups| groups.home.places.values_mut()) {
                place.dir = place.dir.join("gone");
            }
        },
    },
];

#[test]
fn payload_23_a_means_that_has_gone_is_a_typed_failure() {
    for level in levels() {
        let facts = Fixture::new(level, &["nothing"]).run().facts;
        let fixture = || {
            let mut fixture = Fixture::new(level, &["nothing"]);
            fixture.spec.sandbox.required = facts.table().states();
            fixture.spec.sandbox.required_means = facts.means();
            fixture
        };
        // As promised, it works.
        assert_eq!(fixture().run().end, End::ExitCode(0), "{}", level.name);
        for Sabotage { means, by } in SABOTAGES {
            if !means.iter().any(|means| facts.means().contains(means)) {
                continue;
            }
            let mut fixture = fixture();
            by(&mut fixture.spec.sandbox);
            let mut run = fixture.start();
            let failure = run.next();
            let Some(Report::LaunchFailed { reason, lost, .. }) = failure else {
                panic!("{}: {means:?}: {failure:?}", level.name)
            };
            for means in means.iter().filter(|means| facts.means().contains(means)) {
                assert!(lost.iter().any(|lost| lost.means == *means), "{}: {means:?}: {lost:?}", level.name);
                assert!(reason.contains(&format!("{means} is missing: ")), "{reason}");
            }
            run.end();
        }
    }
}

#[test]
fn payload_23_an_axis_that_has_gone_is_a_typed_failure() {
    for level in levels() {
        let required = Fixture::new(level, &["nothing"]).run().facts.table().states();
        let mut fixture = Fixture::new(level, &["nothing"]);
        fixture.spec.sandbox.required = required;
        fixture.spec.sandbox.seccomp = false;
        let mut run = fixture.start();
        let Some(Report::LaunchFailed { reason, shortfalls, .. }) = run.next() else {
            panic!("{}", level.name)
        };
        assert_eq!(shortfalls.iter().map(|s| s.axis).collect::<Vec<_>>(), [Axis::Syscalls], "{}", level.name);
        assert!(reason.contains("syscalls is OFF instead of ENFORCED"), "{reason}");
        run.end();
    }
}

#[test]
fn payload_24_the_end_of_the_thread_that_started_it_is_not_its_own() {
    for level in levels() {
        let start = || {
            let mut run = Fixture::new(level, &["wait"]).start();
            let (_, facts) = run.started();
            run.says("waiting");
            (run, facts)
        };
        let (mut run, facts) = std::thread::spawn(start).join().unwrap();
        // By the signal of the thread's end it would be 9.
        run.send(command::TERMINATE);
        assert_eq!(run.attend(Some(facts)).end, End::Signal(15), "{}", level.name);
    }
}
