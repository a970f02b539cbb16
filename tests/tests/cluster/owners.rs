//! With security, an application is its owner's, and that of its queue's administrators and of admins.

use firesteel_security::{Access, OwnerRules, User, add_token, set_owners};
use firesteel_tests::cluster::Cluster;
use firesteel_tests::web;

#[test]
fn only_owners_and_administrators_kill_and_read() {
    let cluster = Cluster::start_secured(1, 1, 2);
    let root = cluster.security("").unwrap();
    for name in ["ana", "ben", "cleo"] {
        add_token(&root, User { name: name.into(), access: Access::Operate, until: None }).unwrap();
    }
    let run = |user: &str, arguments: &[&str]| cluster.run_as(user, arguments);
    let page =
        |user: &str, path: &str, what| web::ask(&cluster.ui(), path, what, Some(&root.join(user))).unwrap();
    assert_eq!(run("admin", &["queues", "set", "etl", "admins=cleo"]).code, 0);
    assert_eq!(run("admin", &["queues", "set", "etl.night"]).code, 0);
    let submit = |user: &str, more: &[&str]| {
        let flags =
            ["--deploy-mode", "cluster", "--queue", "etl.night", "--name", "daily", "--num-executors", "1"];
        run(user, &[&flags[..], more, &["-e", "SELECT 6000 * 7000"]].concat())
    };
    let ended = &submit("ana", &["--detach"]).stdout.trim().to_owned();
    assert_eq!(run("ben", &["wait", ended]).code, 0, "everybody sees its state");
    let waiting = &submit("ana", &["--detach", "--at", "+1h"]).stdout.trim().to_owned();
    assert_eq!(submit("ana", &["--every", "@yearly"]).code, 0);

    let pages = [format!("/sql/{ended}"), format!("/app/{ended}/log/driver-0/raw?stream=stdout")];
    for (user, may) in [("ana", true), ("cleo", true), ("admin", true), ("ben", false), ("view", false)] {
        for command in ["result", "logs"] {
            let read = run(user, &[command, ended]);
            assert_eq!(
                (read.code == 0, read.stdout.contains("42000000")),
                (may, may),
                "{user} {command}: {read:?}"
            );
        }
        for path in &pages {
            let answer = page(user, path, web::Ask::Get);
            assert_eq!(
                (answer.contains("42000000"), answer.contains(" 403 ")),
                (may, !may),
                "{user} {path}: {answer}"
            );
        }
    }
    let changes = [&["kill", waiting][..], &["hold", waiting], &["standing", "stop", "daily"]];
    for refused in
        changes.map(|change| run("ben", change)).into_iter().chain([submit("ben", &["--every", "@daily"])])
    {
        assert!(refused.code == 3 && refused.stderr.contains("belongs to ana"), "{refused:?}");
    }
    assert!(page("ben", "/v1/submissions/killall", web::Ask::Form("")).contains("0 killed"));
    assert!(run("ben", &["doctor"]).stdout.contains("ok    owners"));
    assert_eq!(run("cleo", &["kill", waiting]).code, 0);

    // As in a directory of an earlier release.
    std::fs::remove_file(root.join("master/owners")).unwrap();
    assert_eq!(run("view", &["result", ended]).code, 0);
    assert!(run("ben", &["doctor"]).stdout.contains("warn  owners"));
    set_owners(&root, OwnerRules::Applications).unwrap();
    assert_eq!(run("view", &["result", ended]).code, 3);
}
