use clap::Parser;
use firesteel_master::cluster::Timing;
use firesteel_master::config::*;
use firesteel_master::formation::Plan;
use firesteel_master_core::HistoryBounds;
use std::path::Path;
use std::time::Duration;

fn parse(arguments: &[&str], environment: &[(&str, &str)]) -> Result<Config, ConfigError> {
    let flags = Flags::try_parse_from(["firesteel-master"].iter().chain(arguments)).unwrap();
    resolve(flags, |name| {
        let mut all = environment.iter().chain(&[("HOME", "/home/ana")]);
        all.find(|(n, _)| *n == name).map(|(_, value)| (*value).to_owned())
    })
}

#[test]
fn the_defaults_are_those_a_spark_user_expects_on_loopback() {
    let config = parse(&[], &[]).unwrap();
    assert_eq!((config.host.as_str(), config.port, config.webui_port), ("127.0.0.1", 7077, 8080));
    assert_eq!(config.data_dir, Path::new("/home/ana/.local/state/firesteel/master"));
    assert_eq!(config.timing, Timing::default());
    assert_eq!(config.history, HistoryBounds::default());
    let config = parse(&[], &[("XDG_STATE_HOME", "/state")]).unwrap();
    assert_eq!(config.data_dir, Path::new("/state/firesteel/master"));
}

#[test]
fn flags_win_over_the_file_and_the_file_over_the_environment() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(
        file.path(),
        "# shared\nfiresteel.worker.cores 4\nfiresteel.master.port 1\nfiresteel.master.webui-port = 2\n",
    )
    .unwrap();
    let path = file.path().to_str().unwrap();
    let environment = [
        ("FIRESTEEL_MASTER_PORT", "10"),
        ("FIRESTEEL_MASTER_WEBUI_PORT", "20"),
        ("FIRESTEEL_MASTER_DATA_DIR", "/d"),
    ];
    let config = parse(&["--properties-file", path, "--port", "0"], &environment).unwrap();
    assert_eq!((config.port, config.webui_port), (0, 2));
    assert_eq!(config.data_dir, Path::new("/d"));
    assert_eq!(parse(&[], &environment).unwrap().port, 10);
}

#[test]
fn nonsense_is_refused_with_its_origin() {
    let error = |arguments: &[&str], environment: &[(&str, &str)]| {
        parse(arguments, environment).unwrap_err().to_string()
    };
    assert_eq!(error(&["--port", "70777"], &[]), "--port: \"70777\" is not a port (0 to 65535)");
    let message = error(&[], &[("FIRESTEEL_MASTER_WEBUI_PORT", "x")]);
    assert!(message.starts_with("FIRESTEEL_MASTER_WEBUI_PORT"), "{message}");
    assert!(error(&["--worker-timeout-ms", "5"], &[]).contains("100 to 3600000"));
    assert!(error(&["--log-format", "xml"], &[]).contains("text or json"));
    assert!(error(&["--otlp-endpoint", "collector:4317"], &[]).contains("http://HOST:PORT"));
    assert!(error(&["--history-max-applications", "1001"], &[]).contains("0 to 1000"));
    assert!(error(&["--host", "a/b"], &[]).contains("host name"));
    assert!(error(&["--properties-file", "/no/such/file"], &[]).contains("/no/such/file"));
    let file = tempfile::NamedTempFile::new().unwrap();
    let path = file.path().to_str().unwrap();
    std::fs::write(file.path(), "firesteel.master.prot 1\n").unwrap();
    assert!(error(&["--properties-file", path], &[]).contains("known are host, port"));
    std::fs::write(file.path(), "\nfiresteel.master.port\n").unwrap();
    assert!(error(&["--properties-file", path], &[]).contains(":2: expected"));
}

#[test]
fn founders_are_counted_and_addresses_completed() {
    let three = ["--host", "h3", "--insecure-bind", "--bootstrap-expect", "3", "--join"];
    let plan = |join: &str| parse(&[&three[..], &[join]].concat(), &[]).map(|c| c.plan);
    let joined = plan("h1, h2:9000").unwrap().join;
    assert_eq!(joined, ["h1:7078", "h2:9000"]);
    assert_eq!(plan("h1,h2,[::1]").unwrap().join[2], "[::1]:7078");
    assert!(plan("h1").unwrap_err().to_string().contains("the 2 other masters"));
    assert!(plan("h1,h2,h3,h4").is_err());
    assert!(plan("h1,/x").unwrap_err().to_string().contains("HOST:PORT"));
    assert!(parse(&["--bootstrap-expect", "9"], &[]).unwrap_err().to_string().contains("1 to 7"));
    assert_eq!(parse(&["--bootstrap-expect", "1"], &[]).unwrap().plan, Plan::default());
    let lone = parse(&["--host", "h3", "--insecure-bind", "--join", "h1"], &[]).unwrap().plan;
    assert_eq!((lone.join.len(), lone.expect), (1, 0));
}

#[test]
fn a_master_that_others_cannot_reach_joins_none_elsewhere() {
    let joins = |host: &str, join: &str| parse(&["--host", host, "--insecure-bind", "--join", join], &[]);
    assert!(joins("127.0.0.1", "127.0.0.1:1,localhost,[::1]:2,[::1]").is_ok());
    assert!(joins("10.0.0.1", "localhost,h1").is_ok());
    for host in ["127.0.0.1", "localhost", "::1"] {
        let message = joins(host, "localhost,h1").unwrap_err().to_string();
        assert!(message.contains("another master at h1:7078\nhint: --host"), "{message}");
    }
    assert!(parse(&["--join", "h1"], &[]).is_err(), "without --host it is the same");
}

#[test]
fn an_address_open_to_the_network_needs_a_word_more() {
    let message = parse(&["--host", "0.0.0.0"], &[]).unwrap_err().to_string();
    assert!(message.contains("--insecure-bind") && message.contains("run programs"), "{message}");
    assert_eq!(parse(&["--host", "0.0.0.0", "--insecure-bind"], &[]).unwrap().host, "0.0.0.0");
    let consent = |value| parse(&["--host", "0.0.0.0"], &[("FIRESTEEL_INSECURE_BIND", value)]).is_ok();
    assert!(consent("1") && consent("true") && !consent("0") && !consent("False") && !consent(""));
    assert_eq!(parse(&["--host", "[::1]"], &[]).unwrap().host, "::1");
    assert!(message.contains("init-security"), "{message}");
    let secure = parse(&["--host", "0.0.0.0"], &[("FIRESTEEL_SECURITY_DIR", "/s")]).unwrap();
    assert_eq!(secure.security_dir.as_deref(), Some(Path::new("/s")));
}

#[test]
fn short_timeouts_have_shorter_heartbeats() {
    let config = parse(&["--worker-timeout-ms", "1000"], &[]).unwrap();
    assert_eq!(config.timing.heartbeat, Duration::from_millis(200));
}

#[test]
fn a_warehouse_is_made_absolute_and_a_login_in_it_is_refused_unseen() {
    let named = |value: &str| {
        let flags = Flags::parse_from(["firesteel-master", "--data-dir", "/state", "--warehouse", value]);
        resolve(flags, |_| None).map(|config| config.warehouse_flags.warehouse.unwrap())
    };
    assert_eq!(
        named("./tables/").unwrap(),
        std::env::current_dir().unwrap().join("tables").to_str().unwrap()
    );
    for wrong in ["s3://ana:hunter2@shop/t", "https://host/t?sig=hunter2", "hdfs://node/t", "s3:/shop", ""] {
        let error = named(wrong).unwrap_err().to_string();
        assert!(error.starts_with("--warehouse: expected") && !error.contains("hunter2"), "{error}");
    }
}
