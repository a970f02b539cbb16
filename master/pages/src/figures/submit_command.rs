//! The command that would submit an application again.

use firesteel_common::shell::{COMMAND_LINE, SHELL, STANDARD_INPUT};
use firesteel_proto::v1;
use v1::application_spec::Executors;

/// As it would be typed into a shell; `spec` comes without secrets. What has its default value is left out.
pub fn submit_command(master_url: &str, spec: &v1::ApplicationSpec) -> String {
    let mut words = vec!["submit".to_owned(), "--master".to_owned(), master_url.to_owned()];
    let mut flag = |name: &str, value: String| words.extend([name.to_owned(), value]);
    if spec.deploy_mode() == v1::DeployMode::Cluster {
        flag("--deploy-mode", "cluster".into());
    }
    if !spec.name.is_empty() && spec.name != spec.resource {
        flag("--name", spec.name.clone());
    }
    if !spec.queue.is_empty() {
        flag("--queue", spec.queue.clone());
    }
    match &spec.executors {
        Some(Executors::ExecutorCount(count)) => flag("--num-executors", count.to_string()),
        Some(Executors::TotalExecutorCores(cores)) => flag("--total-executor-cores", cores.to_string()),
        None => {}
    }
    if let Some(executor) = &spec.executor {
        flag("--executor-cores", executor.cores.to_string());
        flag("--executor-memory", memory(executor.memory_mib));
    }
    if let Some(driver) = &spec.driver {
        if driver.cores > 0 {
            flag("--driver-cores", driver.cores.to_string());
        }
        flag("--driver-memory", memory(driver.memory_mib));
    }
    match spec.output() {
        v1::OutputFormat::Csv => flag("-o", "csv".into()),
        v1::OutputFormat::Json => flag("-o", "json".into()),
        _ => {}
    }
    let mut conf: Vec<_> = spec.conf.iter().collect();
    conf.sort();
    for (name, value) in conf {
        flag("--conf", format!("{name}={value}"));
    }
    if spec.supervise {
        words.push("--supervise".into());
    }
    if let Some(program) = &spec.program {
        let files: Vec<&str> = program.files.iter().map(|file| file.name.as_str()).collect();
        if !files.is_empty() {
            words.extend(["--files".to_owned(), files.join(",")]);
        }
    }
    let what = match (spec.resource.as_str(), &spec.program) {
        (COMMAND_LINE | STANDARD_INPUT, None) => "-",
        (SHELL, None) => "sql",
        (path, _) => path,
    };
    words.push(what.to_owned());
    words.extend(spec.program.iter().flat_map(|program| program.arguments.iter().cloned()));
    words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
}

pub fn memory(mib: u64) -> String {
    if mib.is_multiple_of(1024) { format!("{}g", mib / 1024) } else { format!("{mib}m") }
}

/// For a POSIX shell: as it is where nothing in it means anything to one, else in single quotes.
pub fn quoted(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "_-./:=,+@%".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}
