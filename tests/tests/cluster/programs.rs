//! Applications that are programs of their own.

use firesteel_tests::cluster::{Cluster, Run, Started, example};
use firesteel_tests::hold;
use firesteel_tests::procs::{self, wait_for};
use rustix::process::Signal;
use std::ffi::OsString;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

const MODES: [&str; 2] = ["client", "cluster"];
const LIMIT: Duration = Duration::from_secs(60);

/// Writes an executable file into the cluster's directory.
fn program(cluster: &Cluster, name: &str, text: &str) -> PathBuf {
    let path = cluster.script(name, text);
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    path
}

fn words(flags: &[&str], program: &Path, arguments: &[&str]) -> Vec<OsString> {
    let program = [program.as_os_str().to_owned()];
    flags.iter().map(OsString::from).chain(program).chain(arguments.iter().map(OsString::from)).collect()
}

fn submit(cluster: &Cluster, flags: &[&str], program: &Path, arguments: &[&str]) -> Run {
    cluster.run(words(flags, program, arguments))
}

fn json(cluster: &Cluster, command: &[&str]) -> serde_json::Value {
    let run = cluster.run(command);
    assert_eq!(run.code, 0, "{}", run.stderr);
    serde_json::from_str(&run.stdout).unwrap_or_else(|error| panic!("{error}: {}", run.stdout))
}

/// What runs in or below the cluster's directory, but for submit itself.
fn programs(cluster: &Cluster) -> Vec<procs::Process> {
    procs::under(cluster.dir()).into_iter().filter(|p| !p.command.contains("submit ")).collect()
}

/// The newest application.
fn newest(cluster: &Cluster) -> serde_json::Value {
    json(cluster, &["list", "-o", "json"])[0].clone()
}

#[test]
fn a_batch_job_runs_in_its_directory_with_its_files_and_says_how_it_ended() {
    let cluster = Cluster::start(1, 1);
    let lookup = cluster.script("lookup.csv", "a,b\n");
    let empty = cluster.script("empty", "");
    let job = program(
        &cluster,
        "job.sh",
        "#!/bin/sh
         for argument; do echo \"<$argument>\"; done
         cat lookup.csv; wc -c < empty
         echo \"$FIRESTEEL_APPLICATION_ID\" >&2
         tr '\\0' ' ' < /proc/$$/cmdline >&2
         cat /proc/self/fd/$FIRESTEEL_LAUNCH_FD | grep -c '\"token\":\"[0-9a-f]\\{64\\}\"'
         test \"$PWD\" = \"$(pwd -P)\" && echo x > written && cat written
         exit 7",
    );
    let files = format!("{},{}", lookup.display(), empty.display());
    for mode in MODES {
        let flags = ["--deploy-mode", mode, "--files", &files, "--conf", "firesteel.store.secret=hush"];
        let run = submit(&cluster, &flags, &job, &["--", "-x", "--master", "a b", ""]);
        assert_eq!(run.code, 7, "{mode}: {}\n{}", run.stderr, cluster.logs());
        assert_eq!(run.stdout, "<-->\n<-x>\n<--master>\n<a b>\n<>\na,b\n0\n1\nx\n", "{mode}: {}", run.stderr);
        assert!(run.stderr.contains("error: the program exited with code 7"), "{mode}: {}", run.stderr);
        assert!(!run.stderr.contains("hush"), "{mode}: {}", run.stderr);

        let listed = newest(&cluster);
        assert!(run.stderr.lines().any(|line| listed["id"] == line), "{mode}: {}", run.stderr);
        assert_eq!(listed["kind"], "program");
        assert_eq!(listed["program"]["name"], "job.sh");
        assert_eq!(listed["program"]["files"], serde_json::json!(["lookup.csv", "empty"]));
        assert_eq!((&listed["state"], &listed["exit_code"]), (&"FAILED".into(), &7.into()));
        assert_eq!(listed["executor_target"], 0);
        let id = listed["id"].as_str().unwrap();
        let status = cluster.run(["status", id]);
        for line in ["program     job.sh\n", "exit code   7\n", "state       FAILED\n"] {
            assert!(status.stdout.contains(line), "{mode}: {line:?} in {}", status.stdout);
        }
        if mode == "cluster" {
            let logs = cluster.run(["logs", id, "--stdout"]);
            assert_eq!((logs.code, &logs.stdout), (0, &run.stdout), "{}", logs.stderr);
        }
    }
    cluster.assert_clean();
}

#[test]
fn exit_codes_and_signals_come_back_as_in_a_shell() {
    let cluster = Cluster::start(1, 2);
    let job =
        program(&cluster, "end", "#!/bin/sh\ncase $1 in -*) kill $1 $$; sleep 60;; *) exit $1;; esac\n");
    for mode in MODES {
        for (how, code, state, message) in [
            ("0", 0, "FINISHED", "finished in"),
            // One of submit's own codes, and told apart.
            ("3", 3, "FAILED", "error: the program exited with code 3"),
            ("255", 255, "FAILED", "error: the program exited with code 255"),
            ("-SEGV", 139, "FAILED", "error: the program was killed by signal 11 (SIGSEGV)"),
        ] {
            let run = submit(&cluster, &["--deploy-mode", mode], &job, &[how]);
            assert_eq!(run.code, code, "{mode} {how}: {}", run.stderr);
            assert!(run.stderr.contains(message), "{mode} {how}: {}", run.stderr);
            let listed = newest(&cluster);
            assert_eq!(
                (&listed["state"], &listed["exit_code"]),
                (&state.into(), &code.into()),
                "{mode} {how}"
            );
        }
    }
    // What submit itself has to say has no exit code of a program.
    let run = cluster.run([
        "--deploy-mode",
        "cluster",
        "--driver-cores",
        "99",
        "--detach",
        job.to_str().unwrap(),
        "0",
    ]);
    assert_eq!(run.code, 0, "{}", run.stderr);
    let listed = newest(&cluster);
    assert!(listed["message"].as_str().unwrap().contains("lower --driver-cores"), "{listed}");
    assert!(listed.get("exit_code").is_none(), "{listed}");
    assert_eq!(cluster.run(["kill", listed["id"].as_str().unwrap()]).code, 0);
    assert!(newest(&cluster).get("exit_code").is_none());
}

#[test]
fn a_program_asks_for_executors_and_gets_them_in_both_modes() {
    let cluster = Cluster::start(2, 2);
    // With its symbols, an unoptimised program is more than can be sent along.
    let total = cluster.dir().join("total");
    assert!(
        std::process::Command::new("strip")
            .arg("-o")
            .arg(&total)
            .arg(example("total"))
            .status()
            .unwrap()
            .success()
    );
    for mode in MODES {
        let run = submit(
            &cluster,
            &["--deploy-mode", mode, "--driver-cores", "0"],
            &total,
            &["2", "SELECT a FROM (VALUES (100), (20), (3)) t(a)"],
        );
        assert_eq!(
            (run.code, run.stdout.as_str()),
            (0, "123\n"),
            "{mode}: {}\n{}",
            run.stderr,
            cluster.logs()
        );
        let listed = newest(&cluster);
        assert_eq!(listed["executor_target"], 2, "{listed}");
        assert_eq!(listed["executors"].as_array().unwrap().len(), 2, "{listed}");
        assert_eq!((&listed["state"], &listed["exit_code"]), (&"FINISHED".into(), &0.into()));
    }
    for mode in firesteel_tests::Share::half().take(MODES) {
        let run = submit(&cluster, &["--deploy-mode", mode], &total, &["1", "SELECT nope"]);
        assert_eq!(run.code, 9, "{mode}: {}", run.stderr);
        assert!(run.stderr.contains("nope"), "{mode}: {}", run.stderr);
        // Submitted for none, and asking for none.
        let run = submit(&cluster, &["--deploy-mode", mode], &total, &["0", "SELECT 1"]);
        assert_eq!(run.code, 9, "{mode}: {}", run.stderr);
        assert!(run.stderr.contains("the application has no executors"), "{mode}: {}", run.stderr);
    }
    let by_hand = Run::of(std::process::Command::new(&total).args(["1", "SELECT 1"]).output().unwrap());
    assert_eq!(by_hand.code, 9);
    assert!(by_hand.stderr.contains("hint: this program is started with `submit"), "{}", by_hand.stderr);
    cluster.assert_clean();
}

#[test]
fn statements_of_one_session_run_side_by_side() {
    let cluster = Cluster::start(2, 1);
    for mode in ["pipelined", "staged"] {
        let signals = ["one", "other"].map(|name| hold::signals(&cluster, &format!("{name}-{mode}")));
        let query = |signals: &PathBuf| {
            format!("SELECT test_hold(a, 1, '{}') FROM (VALUES (1), (20)) t(a)", signals.display())
        };
        let [one, other] = signals.each_ref().map(query);
        let mode = format!("firesteel.execution.mode={mode}");
        let flags = ["--conf", &mode, "--conf", "firesteel.test.functions=true"];
        let words = words(&flags, &example("total"), &["2", &one, &other]);
        let running = Started::of(&mut cluster.submit(words));
        // Neither ends before both have begun.
        signals.iter().for_each(|signals| drop(hold::wait(&cluster, signals, 1)));
        signals.iter().for_each(|signals| hold::go(signals));
        let run = running.finish();
        assert_eq!((run.code, run.stdout.as_str()), (0, "42\n"), "{mode}: {}", run.stderr);
    }
    cluster.assert_clean();
}

#[test]
fn sessions_of_one_program_run_plans_that_are_made_once() {
    let cluster = Cluster::start(2, 1);
    let run = submit(&cluster, &["--num-executors", "2"], &example("plans"), &[]);
    let said = "pipelined: 4 rows, planned once\nstaged: 2 rows, planned once\n";
    assert_eq!((run.code, run.stdout.as_str()), (0, said), "{}\n{}", run.stderr, cluster.logs());
    cluster.assert_clean();
}

#[test]
fn a_result_too_large_for_a_program_is_refused_with_a_way_out() {
    let cluster = Cluster::start(1, 1);
    let query = "SELECT repeat('x', a) FROM (VALUES (2000000)) t(a)";
    let flags = ["--conf", "firesteel.result.maxSize=1m"];
    let run = submit(&cluster, &flags, &example("total"), &["1", query]);
    assert_eq!(run.code, 9, "{}", run.stderr);
    for part in ["more than 1 MiB", "INSERT OVERWRITE DIRECTORY", "firesteel.result.maxSize"] {
        assert!(run.stderr.contains(part), "{part}: {}", run.stderr);
    }
}

#[test]
fn a_program_ends_with_ctrl_c_and_with_kill() {
    let cluster = Cluster::start(1, 2);
    // Its child holds the output open and must go, too.
    let job = program(&cluster, "endless", "#!/bin/sh\necho up\nsleep 600 &\nwait\n");
    for mode in MODES {
        let submit = |flags: &[&str]| {
            let mut command = cluster.submit(words(flags, &job, &[]));
            // So that what runs in client mode is found, too.
            Started::of(command.env("TMPDIR", cluster.dir()))
        };
        let mut running = submit(&["--deploy-mode", mode]);
        let id = wait_for("the program is up", LIMIT, || {
            let newest = newest(&cluster);
            let sleeping = programs(&cluster);
            match (newest["state"].as_str(), newest["kind"].as_str()) {
                (Some("RUNNING"), Some("program"))
                    if sleeping.iter().any(|p| p.command.contains("sleep 600")) =>
                {
                    Ok(newest["id"].as_str().unwrap().to_owned())
                }
                _ => Err(format!("{newest}")),
            }
        });
        if mode == "client" {
            procs::kill(running.pid(), Signal::INT);
            let run = running.finish();
            assert_eq!(run.code, 130, "{}", run.stderr);
            assert_eq!(newest(&cluster)["state"], "KILLED");
            let again = submit(&[]);
            let id = wait_for("the second is up", LIMIT, || match newest(&cluster) {
                second if second["state"] == "RUNNING" => Ok(second["id"].as_str().unwrap().to_owned()),
                other => Err(other.to_string()),
            });
            assert_eq!(cluster.run(["kill", &id]).code, 0);
            assert_eq!(again.finish().code, 5);
        } else {
            assert_eq!(cluster.run(["kill", &id]).code, 0);
            let run = running.finish();
            assert_eq!((run.code, run.stdout.as_str()), (5, "up\n"), "{}", run.stderr);
        }
        wait_for("nothing of it runs", LIMIT, || {
            let left = programs(&cluster);
            match left.iter().find(|p| p.command.contains("endless") || p.command.contains("sleep 600")) {
                None => Ok(()),
                Some(process) => Err(format!("{process:?}")),
            }
        });
    }
    cluster.assert_clean();
}

#[test]
fn programs_that_cannot_run_are_explained() {
    let cluster = Cluster::start(1, 2);
    let dir = cluster.dir().to_owned();
    let job = program(&cluster, "job", "#!/bin/sh\n");
    let plain = cluster.script("plain", "#!/bin/sh\n");
    let text = program(&cluster, "text", "echo hello\n");
    let lost = program(&cluster, "lost", "#!/no/such/interpreter\n");
    // An ELF header of a processor that this is not.
    let mut elf = b"\x7fELF\x02\x01\x01".to_vec();
    elf.resize(18, 0);
    elf.extend(if cfg!(target_arch = "aarch64") { [62, 0] } else { [183, 0] });
    elf.resize(256, 0);
    let foreign = dir.join("foreign");
    std::fs::write(&foreign, elf).unwrap();
    std::fs::set_permissions(&foreign, std::fs::Permissions::from_mode(0o755)).unwrap();
    std::fs::create_dir(dir.join("other")).unwrap();
    std::fs::write(dir.join("other/job"), "").unwrap();
    let huge = dir.join("huge");
    // Sparse: it takes no space.
    std::fs::File::create(&huge).unwrap().set_len((512 << 20) + 1).unwrap();
    let same_name = dir.join("other/job");
    let (same_name, huge) = (same_name.to_str().unwrap(), huge.to_str().unwrap());

    for mode in MODES {
        let refused = |flags: &[&str], program: &Path, code: i32, message: &str| {
            let flags: Vec<&str> = ["--deploy-mode", mode].iter().chain(flags).copied().collect();
            let run = submit(&cluster, &flags, program, &[]);
            assert_eq!(run.code, code, "{mode} {}: {}", program.display(), run.stderr);
            assert!(run.stderr.contains(message), "{mode}: {message:?} in {}", run.stderr);
            assert!(run.stderr.contains("hint: "), "{mode}: {}", run.stderr);
        };
        refused(&[], &plain, 2, "is neither a script (.sql, .py) nor executable");
        refused(&[], &text, 2, "neither a binary for Linux nor a script that begins with #!");
        refused(&["--files", same_name], &job, 2, "two files are called \"job\"");
        // Whether they are there is for the machine to say that it runs on.
        let on_a_worker = if mode == "client" { 2 } else { 1 };
        refused(&[], &lost, on_a_worker, "its interpreter /no/such/interpreter is not there");
        refused(&[], &foreign, on_a_worker, "it is a binary for another processor");
    }
    let run = submit(&cluster, &["--deploy-mode", "cluster", "--files", huge], &job, &[]);
    assert_eq!(run.code, 2, "{}", run.stderr);
    assert!(run.stderr.contains("512 MiB is the most that is sent along\nhint: "), "{}", run.stderr);
    // Here it stays where it is.
    assert_eq!(submit(&cluster, &["--files", huge], &job, &[]).code, 0);
    let run = submit(&cluster, &[], &dir, &[]);
    assert_eq!(run.code, 2, "{}", run.stderr);
    assert!(run.stderr.contains("is a directory"), "{}", run.stderr);
}

#[test]
fn a_program_under_a_worker_is_isolated_as_a_driver_is() {
    let cluster = Cluster::start(1, 2);
    let other = cluster.worker_dir(0).join("worker-id");
    let job = program(
        &cluster,
        "curious",
        "#!/bin/sh
         cat \"$1\" >/dev/null 2>&1 && echo read another\\'s file
         test -r /etc/shadow && cat /etc/shadow >/dev/null 2>&1 && test \"$(id -u)\" != 0 && echo read shadow
         grep -q 'NoNewPrivs:.*1' /proc/self/status && echo no new privileges
         env | grep -q AWS_ && echo credentials
         echo x > spill && cat spill",
    );
    let run = submit(&cluster, &["--deploy-mode", "cluster"], &job, &[other.to_str().unwrap()]);
    assert_eq!(run.code, 0, "{}\n{}", run.stderr, cluster.logs());
    assert_eq!(run.stdout, "no new privileges\nx\n");
    // Too much memory is its own end, and says what to raise.
    let glutton =
        program(&cluster, "glutton", "#!/bin/sh\nhead -c 2000000000 /dev/zero | tail -n 1 >/dev/null\n");
    let run = submit(&cluster, &["--deploy-mode", "cluster", "--driver-memory", "128m"], &glutton, &[]);
    assert_eq!(run.code, 1, "{}", run.stderr);
    assert!(run.stderr.contains("raise --driver-memory"), "{}", run.stderr);
    cluster.assert_clean();
}

#[test]
fn a_supervised_program_is_started_again_until_it_exits() {
    let cluster = Cluster::start(1, 2);
    let marker = cluster.dir().join("marker");
    let job = program(
        &cluster,
        "phoenix",
        "#!/bin/sh\nif [ -e \"$1\" ]; then echo risen; exit 4; fi\n: > \"$1\"; echo lost; kill -KILL $$\n",
    );
    let flags = ["--deploy-mode", "cluster", "--supervise"];
    let run = submit(&cluster, &flags, &job, &[marker.to_str().unwrap()]);
    assert_eq!((run.code, run.stdout.as_str()), (4, "risen\n"), "{}", run.stderr);
    assert!(run.stderr.contains("driver-0 died; started again as driver-1"), "{}", run.stderr);
}

#[test]
fn a_detached_program_is_found_again() {
    let cluster = Cluster::start_replicated(3, 1, 2);
    let go = cluster.dir().join("go");
    let job = program(
        &cluster,
        "slow",
        "#!/bin/sh\nuntil [ -e \"$1\" ]; do sleep 0.05; done\necho out; echo err >&2\n",
    );
    let run = submit(&cluster, &["--deploy-mode", "cluster", "--detach"], &job, &[go.to_str().unwrap()]);
    assert_eq!(run.code, 0, "{}", run.stderr);
    let id = run.stdout.trim().to_owned();
    let following = Started::of(&mut cluster.submit(["logs", &id, "-f"]));
    std::fs::write(&go, "").unwrap();
    let logs = following.finish();
    assert_eq!((logs.code, logs.stdout.as_str()), (0, "out\n"), "{}", logs.stderr);
    assert!(logs.stderr.contains("err\n"), "{}", logs.stderr);
    wait_for("its end", LIMIT, || match json(&cluster, &["status", &id, "-o", "json"]) {
        status if status["state"] == "FINISHED" && status["exit_code"] == 0 => Ok(()),
        status => Err(status.to_string()),
    });
}
