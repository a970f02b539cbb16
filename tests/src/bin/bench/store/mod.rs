//! Reads and writes on MinIO behind a slow proxy, beside other engines. `store/speed.py` takes the figures.

mod proxy;

use crate::Args;
use firesteel_tests::minio::Minio;
use firesteel_tests::programs::{binary, target_dir};
use firesteel_tests::pyspark;
use firesteel_tests::suite::TPCH;
use std::net::TcpListener;
use std::os::fd::AsRawFd;
use std::process::Command;

pub const ENGINES: [&str; 5] = ["firesteel", "spark", "sail", "polars", "duckdb"];

pub fn run(args: &Args) {
    let Some(python) = pyspark::installed("bin/python") else { std::process::exit(1) };
    let data = args.data.clone().unwrap_or_else(|| TPCH.data(args.scale));
    let Some(minio) = Minio::start() else { std::process::exit(1) };
    let proxy_port = start_proxy(minio.port());
    println!(
        "== store: {} ms for each request, {} MB/s for each connection, {} cores, {} rounds",
        proxy::DELAY.as_millis(),
        proxy::BYTES_PER_SECOND / 1e6,
        args.all_cores(),
        args.rounds
    );

    let mut command = Command::new(python);
    command.arg("-B").arg(pyspark::file("store/speed.py"));
    command.arg("--target").arg(target_dir()).arg("--submit").arg(binary("submit")).arg("--fill").arg(data);
    command.args([
        format!("--store-port={}", minio.port()),
        format!("--proxy-port={proxy_port}"),
        format!("--cores={}", args.all_cores()),
        format!("--rounds={}", args.rounds.max(1)),
        format!("--engines={}", args.engines.join(",")),
    ]);
    command.args(args.jobs.iter().map(|jobs| format!("--jobs={jobs}")));
    command.args(args.spark.iter().map(|python| format!("--spark={}", python.display())));
    command.args(args.conf.iter().map(|setting| format!("--conf={setting}")));
    command.args(args.trace.then_some("--trace"));
    let status = command.status().expect("Python runs");

    // `exit` would leave the server running.
    drop(minio);
    if !status.success() {
        std::process::exit(1);
    }
}

/// Returns its port.
pub fn start_proxy(store_port: u16) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("an address").port();
    // A burst of connections overflows the default backlog, and each one dropped waits for a second.
    // SAFETY: the socket is open, and the call takes no pointer.
    assert_eq!(unsafe { libc::listen(listener.as_raw_fd(), 4096) }, 0, "a longer backlog");
    proxy::start(listener, store_port);
    port
}
