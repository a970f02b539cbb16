use super::*;

fn args(more: &[&str]) -> Args {
    let all = ["firesteel-worker", "firesteel://127.0.0.1:1"].iter().chain(more).copied();
    Args::try_parse_from(all).unwrap()
}
fn directory() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join(SUPERVISOR), "").unwrap();
    dir
}

#[test]
fn times_are_in_seconds_unless_they_say_otherwise() {
    for (text, seconds) in [("0", 0), ("60", 60), ("60s", 60), ("5m", 300), ("1h", 3600)] {
        assert_eq!(parse_seconds(text), Ok(Duration::from_secs(seconds)), "{text}");
    }
    for bad in ["", "s", "-1", "1d", "25h", "1.5m", "ü", "99999999999999999999"] {
        assert!(parse_seconds(bad).is_err(), "{bad}");
    }
}

#[test]
fn defaults_and_flags() {
    let dir = directory();
    let config = Config::new(&args(&[]), dir.path()).unwrap();
    assert_eq!((config.webui_port, config.port), (WebuiPort::Default, 0));
    assert!(config.capacity.cores > 0 && config.capacity.memory_mib >= 512);
    assert_eq!(config.engine, dir.path().join(ENGINE));
    let more = args(&["-c", "3", "-m", "2g", "--webui-port", "0", "-d", "/w", "--engine", "/e"]);
    let config = Config::new(&more, dir.path()).unwrap();
    assert_eq!(config.capacity, Resources::new(3, 2048));
    assert_eq!(config.webui_port, WebuiPort::Given(0));
    assert_eq!((config.work_dir, config.engine), ("/w".into(), "/e".into()));
    assert_eq!(config.on_lease_end, OnLeaseEnd::Keep);
    assert_eq!((config.shuffle_quota, config.shuffle_free_floor), (None, None));
    let config =
        Config::new(&args(&["--shuffle-quota", "2g", "--shuffle-free-floor", "3m"]), dir.path()).unwrap();
    assert_eq!((config.shuffle_quota, config.shuffle_free_floor), (Some(2 << 30), Some(3 << 20)));
    let config = Config::new(&args(&["--on-lease-end", "stop"]), dir.path()).unwrap();
    assert_eq!(config.on_lease_end, OnLeaseEnd::Stop);
}

#[test]
fn data_directories_and_the_works_are_kept_apart() {
    let (dir, place) = (directory(), tempfile::tempdir().unwrap());
    let path = |name: &str| place.path().canonicalize().unwrap().join(name).display().to_string();
    for name in ["tables", "w/tables", "link-target"] {
        std::fs::create_dir_all(path(name)).unwrap();
    }
    std::os::unix::fs::symlink(path("tables"), path("link")).unwrap();
    let new = |work_dir: &str, data_dir: &str| {
        Config::new(&args(&["-d", &path(work_dir), "--data-dir", &path(data_dir)]), dir.path())
    };
    assert_eq!(new("w2", "tables").unwrap().sandbox.data_dirs, Some(vec![path("tables").into()]));
    for (work_dir, data_dir) in
        [("w", "w/tables"), ("tables/not/yet", "tables"), ("link/new", "tables"), ("w", "w"), ("w", "")]
    {
        let error = new(work_dir, data_dir).unwrap_err();
        assert!(
            matches!(error, ConfigError::DataDirTaken { what: "--work-dir", .. }),
            "{work_dir} {data_dir}"
        );
        assert!(error.hint().contains("keep them apart"));
    }
    let engine = path("tables/engine");
    let more = args(&["-d", &path("w2"), "--data-dir", &path("tables"), "--engine", &engine]);
    assert!(Config::new(&more, dir.path()).unwrap_err().to_string().contains("the worker's programs"));
}

#[test]
fn what_is_needed_cannot_be_hidden() {
    let (dir, place) = (directory(), tempfile::tempdir().unwrap());
    let path = |name: &str| place.path().canonicalize().unwrap().join(name).display().to_string();
    for name in ["all/tables", "all/w"] {
        std::fs::create_dir_all(path(name)).unwrap();
    }
    std::os::unix::fs::symlink(path("all"), path("link")).unwrap();
    let new = |more: &[&str]| Config::new(&args(more), dir.path());
    let twice = new(&["--hide", "/a,/b", "--hide", "/c", "--security-dir", "/s/worker"]).unwrap();
    for hidden in ["/a", "/b", "/c", "/s/worker"] {
        assert!(twice.sandbox.hidden.contains(&hidden.into()), "{hidden}: {:?}", twice.sandbox.hidden);
    }
    for hidden in ["all", "link", "all/tables"] {
        let error = new(&["--data-dir", &path("all/tables"), "--hide", &path(hidden)]).unwrap_err();
        assert!(matches!(error, ConfigError::Hide { what: "--data-dir", .. }), "{hidden}: {error}");
    }
    assert!(new(&["--hide", &dir.path().display().to_string()]).is_err());
    assert!(new(&["--hide", "/"]).is_err());
    assert!(new(&["--work-dir", &path("all/w"), "--hide", &path("all")]).is_ok());
}

#[test]
fn with_security_a_job_starts_from_no_access() {
    let dir = directory();
    for (more, expected) in [
        (&[][..], (false, None)),
        (&["--security-dir=/s"], (true, Some(0))),
        (&["--security-dir=/s", "--data-dir=/usr"], (true, Some(1))),
        (&["--security-dir=/s", "--insecure-jobs=false"], (true, Some(0))),
        (&["--security-dir=/s", "--insecure-jobs"], (false, None)),
        (&["--security-dir=/s", "--sandbox=none"], (false, None)),
    ] {
        let wishes = Config::new(&args(more), dir.path()).unwrap().sandbox;
        assert_eq!((wishes.is_closed, wishes.data_dirs.map(|dirs| dirs.len())), expected, "{more:?}");
    }
}

#[test]
fn what_a_sandbox_that_is_off_would_ignore_is_refused() {
    let dir = directory();
    for more in [["--run-as", "700000-700009"], ["--data-dir", "/usr"], ["--refuse-port", "7078"]] {
        let error = Config::new(&args(&["--sandbox", "none", more[0], more[1]]), dir.path()).unwrap_err();
        assert_eq!(error, ConfigError::NoSandbox(more[0]));
        assert!(Config::new(&args(&more), dir.path()).is_ok());
    }
    assert!(Config::new(&args(&["--sandbox", "none"]), dir.path()).is_ok());
}

#[test]
fn help_says_what_policies_and_defaults_mean() {
    let help = Args::command().render_long_help().to_string();
    for words in [
        "- stop:",
        "- keep:",
        "A supervised driver is killed",
        "[default: 80 % of the disk that --work-dir is on]",
        "[default: 1g, or 5 % of the disk if that is less]",
    ] {
        assert!(help.split_whitespace().collect::<Vec<_>>().join(" ").contains(words), "{help}");
    }
}

#[test]
fn what_does_not_parse_is_a_usage_error() {
    for bad in [
        &["--executor-ports", "7100"][..],
        &["-c", "0"],
        &["-m", "lots"],
        &["--port", "70000"],
        &["--bogus"],
        &["--on-lease-end", "x"],
    ] {
        let all = ["w", "firesteel://h:1"].iter().chain(bad).copied();
        assert_eq!(Args::try_parse_from(all).unwrap_err().exit_code(), 2, "{bad:?}");
    }
    assert_eq!(Args::try_parse_from(["w", "http://h:1"]).unwrap_err().exit_code(), 2);
}

#[test]
fn properties_stand_between_flags_and_defaults() {
    let dir = directory();
    let file = dir.path().join("firesteel.conf");
    std::fs::write(
        &file,
        "# a comment\n\nfiresteel.master.port 1\nfiresteel.worker.cores=3\nfiresteel.worker.memory = 2g\n\
         firesteel.worker.on-lease-end stop\nfiresteel.worker.shuffle-quota 4g\n\
         firesteel.worker.hide /a,/b\n",
    )
    .unwrap();
    let parse = |more: &[&str]| {
        let argv = ["w", "firesteel://127.0.0.1:1", "--properties-file", file.to_str().unwrap()];
        Args::parse_with_properties(argv.iter().chain(more).map(OsString::from).collect())
    };
    let config = Config::new(&parse(&["-c", "5"]).unwrap(), dir.path()).unwrap();
    assert_eq!(config.capacity, Resources::new(5, 2048));
    assert_eq!(config.shuffle_quota, Some(4 << 30));
    assert_eq!(config.on_lease_end, OnLeaseEnd::Stop);
    assert_eq!(parse(&["--hide", "/c"]).unwrap().hide, ["/a", "/b", "/c"].map(PathBuf::from));
    for (text, expected) in [
        ("firesteel.worker.cores lots", "--cores"),
        ("firesteel.worker.core 1", "firesteel.conf:1: firesteel.worker.core is not known"),
        ("\nwhat", "firesteel.conf:2: expected NAME=VALUE"),
    ] {
        std::fs::write(&file, text).unwrap();
        let error = parse(&[]).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    std::fs::remove_file(&file).unwrap();
    assert!(parse(&[]).unwrap_err().to_string().contains("cannot read the properties file"));
}

#[test]
fn a_worker_of_a_master_elsewhere_says_where_others_reach_it() {
    let dir = directory();
    let host = |master: &str, more: &[&str]| {
        let args = ["w", master].into_iter().chain(more.iter().copied());
        Config::new(&Args::try_parse_from(args).unwrap(), dir.path()).map(|config| config.host)
    };
    for here in ["firesteel://127.0.0.1", "firesteel://localhost,[::1]:7077"] {
        assert_eq!(host(here, &[]), Ok("127.0.0.1".into()));
    }
    let several = "firesteel://localhost,h1";
    assert_eq!(host(several, &[]), Err(ConfigError::NoHost("h1".into())));
    // Said, it may be this machine alone.
    assert_eq!(host(several, &["--host", "127.0.0.1"]), Ok("127.0.0.1".into()));
    assert_eq!(host(several, &["--host", "h2", "--insecure-bind"]), Ok("h2".into()));
}

#[test]
fn an_open_address_needs_consent() {
    let dir = directory();
    let error = Config::new(&args(&["--host", "10.0.0.1"]), dir.path()).unwrap_err();
    assert!(error.hint().contains("--insecure-bind"), "{error}");
    assert!(Config::new(&args(&["--host", "10.0.0.1", "--insecure-bind"]), dir.path()).is_ok());
    let error = Config::new(&args(&["--host", "0.0.0.0", "--insecure-bind"]), dir.path()).unwrap_err();
    assert_eq!(error, ConfigError::Unspecified("0.0.0.0".into()));
    assert_eq!(Config::new(&args(&["--host", "[::1]"]), dir.path()).unwrap().host, "::1");
    for bad in ["a b", "wörker"] {
        assert!(matches!(Config::new(&args(&["--host", bad]), dir.path()), Err(ConfigError::Host(_))));
    }
    std::fs::remove_file(dir.path().join(SUPERVISOR)).unwrap();
    assert!(matches!(Config::new(&args(&[]), dir.path()), Err(ConfigError::NoProgram { .. })));
}
