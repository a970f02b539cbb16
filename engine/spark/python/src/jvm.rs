//! The command line of a JVM: that of a jar beside its driver, and that of its functions beside an executor.

use crate::interpreter::Host;
use crate::work::Environment;
use firesteel_common::java_options::{argument_file, split};
use std::path::{Path, PathBuf};
use std::{env, fs, io};
use tokio::process::Command;

/// Arrow and Spark's encoders reach into these.
const OPENED_PACKAGES: [&str; 7] = [
    "java.lang",
    "java.lang.invoke",
    "java.lang.reflect",
    "java.nio",
    "java.util",
    "sun.nio.ch",
    "sun.util.calendar",
];
const HEAP_MIB_MIN: u64 = 128;

pub struct Jvm<'a> {
    pub java: &'a Path,
    pub class_path: &'a [PathBuf],
    pub heap_mib: u64,
    /// Spark's `extraJavaOptions`.
    pub options: &'a str,
    /// A private one.
    pub directory: &'a Path,
}

impl Jvm<'_> {
    pub fn command(&self, main_class: &str) -> io::Result<Command> {
        let mut command = Command::new(self.java);
        command.args(OPENED_PACKAGES.map(|package| format!("--add-opens=java.base/{package}=ALL-UNNAMED")));
        command.arg(format!("-Xmx{}m", self.heap_mib.max(HEAP_MIB_MIN)));
        command.args([
            "-XX:InitialRAMPercentage=0",
            "-XX:NewSize=48m",
            "-XX:-UsePerfData",
            "-Dfile.encoding=UTF-8",
        ]);
        // Without these, Netty on Java 25 gives Arrow no addresses of its buffers, and each start warns.
        command.args(["-Dsun.misc.unsafe.memory.access=allow", "--enable-native-access=ALL-UNNAMED"]);
        // Standard output is the user's result, or the executor's line to the JVM.
        command.args(["-Xlog:disable", "-Xlog:all=warning:stderr", "-XX:+DisplayVMOutputToStderr"]);
        // A confined sandbox has none.
        if fs::read_dir("/tmp").is_err() {
            command.arg(format!("-Djava.io.tmpdir={}", self.directory.display()));
        }
        // A JVM refuses to start with two collectors.
        let is_collector = |option: &str| option.starts_with("-XX:+Use") && option.ends_with("GC");
        if !self.options.split_whitespace().any(is_collector) {
            command.arg("-XX:+UseSerialGC");
        }

        // They may hold a password, which a command line would show to everybody.
        let options = self.directory.join("java-options");
        fs::write(&options, argument_file(split(self.options).iter().map(String::as_str)))?;
        command.arg(format!("@{}", options.display()));

        command.arg("-cp").arg(env::join_paths(self.class_path).map_err(io::Error::other)?);
        command.arg(main_class).arg(self.directory);
        Ok(command)
    }
}

pub(crate) fn worker_command(host: &Host, environment: &Environment, own: &Path) -> io::Result<Command> {
    let of_driver = environment.interpreters.iter().find(|java| java.is_file()).cloned();
    let java =
        of_driver.or_else(firesteel_os::find_java).ok_or_else(|| io::Error::other("there is no java"))?;
    let class_path = Vec::from_iter(environment.class_path.iter().map(|parcel| host.shelf.join(parcel)));

    let jvm = Jvm {
        java: &java,
        class_path: &class_path,
        // Operators keep the other half.
        heap_mib: (host.memory_bytes >> 20) / 2,
        options: environment.settings.get("spark.executor.extraJavaOptions").map_or("", String::as_str),
        directory: own,
    };
    let mut command = jvm.command("firesteel.worker.Worker")?;

    let home = environment.directory.clone().filter(|home| fs::read_dir(home).is_ok());
    command.current_dir(home.unwrap_or_else(|| own.join("files")));
    command.stdin(std::process::Stdio::null()).envs(&environment.variables);
    Ok(command)
}
