//! Where settings come from, and commands that need no cluster.

use crate::fake::{Fake, ID};
use crate::program::{Directory, Program, command, submit};
use firesteel_proto::v1::ApplicationState;

#[tokio::test(flavor = "multi_thread")]
async fn every_value_says_where_it_comes_from() {
    let directory = Directory::new();
    std::fs::create_dir(directory.path().join(".firesteel")).unwrap();
    directory
        .file(".firesteel/defaults.conf", "firesteel.driver.memory 700m\nfiresteel.executor.memory 700m\n");
    let file = directory.file("p.conf", "firesteel.executor.cores 3\nfiresteel.store.client_secret hush\n");
    let mut show =
        command(&[&"--properties-file", &file, &"--num-executors", &"5", &"config", &"show", &"--origin"]);
    show.env("HOME", directory.path()).env("FIRESTEEL_EXECUTOR_MEMORY", "3g");
    show.env("AWS_REGION", "eu-1").env("AWS_SECRET_ACCESS_KEY", "hush");
    let done = Program::spawn(show).done().await;
    done.assert(0, &[]);
    let lines: Vec<String> =
        done.text().lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
    let file = file.display();
    for line in [
        "SETTING VALUE ORIGIN".to_owned(),
        format!("firesteel.driver.memory 700m {}/.firesteel/defaults.conf:1", directory.path().display()),
        "firesteel.executor.memory 3g FIRESTEEL_EXECUTOR_MEMORY".to_owned(),
        format!("firesteel.executor.cores 3 {file}:1"),
        "firesteel.executor.instances 5 --num-executors".to_owned(),
        "firesteel.driver.cores 0 built-in".to_owned(),
        format!("firesteel.store.client_secret *** {file}:2"),
        "firesteel.store.aws_region eu-1 AWS_REGION".to_owned(),
        "firesteel.store.aws_secret_access_key *** AWS_SECRET_ACCESS_KEY".to_owned(),
    ] {
        assert!(lines.contains(&line), "{line} in {}", done.text());
    }
    // What is shown without the origins can be read again.
    let mut show = command(&[&"--executor-memory", &"2g", &"config", &"show"]);
    show.env("HOME", directory.path()).env("AWS_SESSION_TOKEN", "hush");
    let done = Program::spawn(show).done().await;
    let shown = directory.file("shown.conf", done.text());
    let mut again = command(&[&"--properties-file", &shown, &"config", &"show"]);
    again.env("HOME", "/nonexistent").env("AWS_SESSION_TOKEN", "hush");
    assert_eq!(Program::spawn(again).done().await.text(), done.text());
}

#[tokio::test(flavor = "multi_thread")]
async fn every_setting_is_listed_with_what_it_may_be() {
    let done = submit(&[&"config", &"list"]).await;
    done.assert(0, &[]);
    let line = |name: &str| {
        let line = done.text().lines().find(|line| line.split_whitespace().next() == Some(name));
        line.unwrap_or_else(|| panic!("{name} in {}", done.text()))
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ")
    };
    assert_eq!(
        line("firesteel.speculation"),
        "firesteel.speculation true start a second copy of slow tasks of a staged query: true or false"
    );
    assert!(line("firesteel.executor.memory").ends_with(" 1g Memory of each executor"));
    assert!(line("datafusion.execution.batch_size").ends_with("a whole number from 1 all jobs"));
    assert!(line("datafusion.execution.time_zone").ends_with("Rust programs"));
    assert!(!done.text().contains("firesteel.test"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_keys_of_the_environment_go_along_with_scripts_that_use_s3() {
    let directory = Directory::new();
    for (text, warehouse, conf, expected) in [
        ("SELECT * FROM 's3://b/t.parquet'", "", "spark.a=b", Some("mine")),
        ("SELECT 1", "", "spark.a=b", None),
        ("FROM t", "/tables", "spark.a=b", None),
        ("FROM t", "s3://b/tables", "spark.a=b", Some("mine")),
        ("FROM t", "/tables", "spark.sql.warehouse.dir=s3a://b/own", Some("mine")),
        ("FROM t", "s3://b/tables", "spark.sql.warehouse.dir=/own", None),
    ] {
        let fake = Fake::start().await;
        *fake.state.warehouse.lock().unwrap() = warehouse.to_owned();
        let script = directory.file("q.sql", text);
        let mut submit = command(&[
            &"--master",
            &fake.url(),
            &"--deploy-mode=cluster",
            &"--detach",
            &"-c",
            &conf,
            &script,
        ]);
        submit.env("AWS_SECRET_ACCESS_KEY", "mine");
        Program::spawn(submit).done().await.assert(0, &[]);
        let key = "firesteel.store.aws_secret_access_key";
        assert_eq!(
            fake.state.seen.borrow().specs[0].conf.get(key).map(String::as_str),
            expected,
            "{text}, {warehouse}, {conf}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn completions_and_the_manual_know_every_command() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let done = submit(&[&"completion", &shell]).await;
        done.assert(0, &[]);
        for word in ["--executor-memory", "workers", "doctor", "masters"] {
            // fish writes options without their hyphens.
            assert!(done.text().contains(word.trim_start_matches("--")), "{word} for {shell}");
        }
    }
    submit(&[&"completion", &"csh"]).await.assert(2, &["bash"]);
    let done = submit(&[&"man"]).await;
    done.assert(0, &[]);
    for word in [".TH submit", "executor\\-memory", "dry\\-run", "Exit codes"] {
        assert!(done.text().contains(word), "{word} in {}", done.text());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_explains_and_submits_nothing() {
    let (fake, directory) = (Fake::start().await, Directory::new());
    let script = directory.file("q.sql", "SELECT 1");
    let url = fake.url();
    let done = submit(&[&"--master", &url, &"--deploy-mode", &"cluster", &"--dry-run", &script]).await;
    done.assert(0, &[]);
    for part in [
        "sql         ",
        "driver      0 cores, 512 MiB on worker-1",
        "executors   1 of 2 at once, each 1 core, 1 GiB",
        "1 executor on worker-1",
        "waiting     Waiting, 2nd in queue.",
    ] {
        assert!(done.text().contains(part), "{part} in {}", done.text());
    }
    let done = submit(&[&"--master", &url, &"--name", &"giant", &"--dry-run", &script]).await;
    done.assert(4, &["error: no worker that is there could ever hold it"]);
    let seen = fake.state.seen.borrow();
    assert!(seen.specs.is_empty() && seen.uploads.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn slips_of_the_finger_are_answered_with_what_was_meant() {
    let (fake, directory) = (Fake::start().await, Directory::new());
    let script = directory.file("q.sql", "SELECT 1");
    let url = fake.url();
    fake.update(|status| status.spec.get_or_insert_default().name = "report.sql".into());
    submit(&[&"--master", &url, &"stats", &"x"])
        .await
        .assert(2, &["hint: did you mean the command `submit status`?"]);
    submit(&[&"--master", &url, &"--excutor-memory", &"1g", &script]).await.assert(2, &["--executor-memory"]);
    submit(&[&"--master", &url, &"--conf", &"firesteel.executor.memry=1g", &script])
        .await
        .assert(2, &["hint: did you mean firesteel.executor.memory?"]);
    let file = directory.file("p.conf", "# ours\nfiresteel.speculaton false\n");
    for more in [["--deploy-mode", "cluster"], ["--deploy-mode", "client"], ["--dry-run", "-q"]] {
        submit(&[&"--master", &url, &"--properties-file", &file, &more[0], &more[1], &script]).await.assert(
            2,
            &[
                "p.conf:2: \"firesteel.speculaton\" is not a setting",
                "hint: did you mean firesteel.speculation?",
            ],
        );
    }
    assert!(fake.state.seen.borrow().specs.is_empty(), "nothing was sent");
    for command in ["status", "kill", "logs", "why", "wait", "result"] {
        submit(&[&"--master", &url, &command, &"reprot.sql"])
            .await
            .assert(2, &[&format!("hint: did you mean {ID} (report.sql, WAITING)?")]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_end_that_is_waited_for_is_how_the_command_ends() {
    let fake = Fake::start().await;
    let url = fake.url();
    fake.run_driver();
    submit(&[&"--master", &url, &"why", &ID]).await.assert(0, &[]);
    let waiting = Program::spawn(command(&[&"--master", &url, &"wait", &ID]));
    let result = Program::spawn(command(&[&"--master", &url, &"result", &ID]));
    let watching = Program::spawn(command(&[&"--master", &url, &"status", &ID, &"--watch"]));
    fake.print("rows\n");
    fake.update(|status| status.exit_code = Some(7));
    fake.end(ApplicationState::Failed, "the program exited with code 7");
    let done = result.done().await;
    done.assert(7, &["error: the program exited with code 7"]);
    assert_eq!(done.text(), "rows\n");
    waiting.done().await.assert(7, &["FAILED", "error: the program exited with code 7"]);
    let done = watching.done().await;
    done.assert(0, &[]);
    assert!(done.text().ends_with('\n') && done.text().contains("exit code   7\n"), "{}", done.text());
    let done = submit(&[&"--master", &url, &"why", &ID]).await;
    assert_eq!(done.text(), format!("{ID} is FAILED: the program exited with code 7\n"));
}

/// What cannot be looked at is not taken for what is not there: everything would go in the clear.
#[tokio::test(flavor = "multi_thread")]
async fn nobody_talks_in_the_clear_unawares() {
    let directory = Directory::new();
    std::os::unix::fs::symlink("firesteel", directory.path().join("firesteel")).unwrap();
    let list = async |named: Option<&str>, config: &std::path::Path, url: &str| {
        let mut list = command(&[&"list", &"--master", &url]);
        list.env("XDG_CONFIG_HOME", config);
        if let Some(named) = named {
            list.env("FIRESTEEL_SECURITY_DIR", named);
        }
        Program::spawn(list).done().await
    };
    let (far, near) = ("firesteel://no-such-host.invalid", "firesteel://127.0.0.1:1");
    let looping = list(None, directory.path(), near).await;
    looping.assert(2, &["cannot look for", "firesteel/security", "hint: ", "--security-dir"]);
    let nowhere = std::path::Path::new("/nonexistent");
    list(None, nowhere, far)
        .await
        .assert(3, &["warning: ", "no-such-host.invalid", "--security-dir none says"]);
    for (named, url) in [(Some("none"), far), (None, near)] {
        let said = list(named, nowhere, url).await;
        said.assert(3, &[]);
        assert!(!said.stderr.contains("warning"), "{}", said.stderr);
    }
}
