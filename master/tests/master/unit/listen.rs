use clap::Parser;
use firesteel_master::config::{Config, Flags, resolve};
use firesteel_master::listen::*;
use firesteel_master::peers::addresses::Addresses;
use std::collections::BTreeMap;

fn config(arguments: &[&str]) -> Config {
    let all = ["firesteel-master", "--data-dir", "d"].into_iter().chain(arguments.iter().copied());
    resolve(Flags::try_parse_from(all).unwrap(), |_| None).unwrap()
}

#[test]
fn a_master_that_is_alone_starts_whoever_has_the_port() {
    let at = |raft: &str| Addresses { raft: raft.to_owned(), ..Default::default() };
    let nobody = BTreeMap::new();
    let own = BTreeMap::from([(7, at("[::1]:4023"))]);
    let several = BTreeMap::from([(7, at("h:4023")), (8, at("h:7078"))]);
    let ports = |arguments: &[&str], me, known| raft_ports(&config(arguments), me, known);
    assert_eq!(ports(&[], None, &nobody), [7078, 0]);
    assert_eq!(ports(&[], Some(7), &own), [7078, 4023, 0], "nor the second time");
    assert_eq!(ports(&["--force-new-cluster"], Some(7), &several), [7078, 4023, 0]);
    // Others look for it where it was.
    assert_eq!(ports(&[], Some(7), &several), [7078, 4023]);
    assert_eq!(ports(&[], Some(7), &nobody), [7078], "it may have others");
    assert_eq!(ports(&["--join", "localhost"], None, &nobody), [7078]);
    assert_eq!(ports(&["--raft-port", "0"], Some(7), &own), [0]);
}

#[tokio::test]
async fn the_port_for_notebooks_keeps_a_master_from_starting_only_if_it_was_asked_for() {
    let ports = |arguments: &[&str]| config(arguments).connect_ports;
    assert_eq!(ports(&[]), [15002, 0]);
    assert_eq!(ports(&["--port", "0"]), [0]);
    assert_eq!(ports(&["--connect-port", "15003"]), [15003]);
    assert!(ports(&["--connect-port", "none"]).is_empty());
    let other = bind("127.0.0.1", 0, "--port").await.unwrap();
    let taken = local_port(&other).unwrap();
    let own = bind_first("127.0.0.1", &[taken, 0], "--connect-port").await.unwrap();
    assert_ne!(local_port(&own).unwrap(), taken);
    let refused = bind_first("127.0.0.1", &[taken], "--connect-port").await.unwrap_err().to_string();
    assert!(refused.contains("give --connect-port another one"), "{refused}");
}
