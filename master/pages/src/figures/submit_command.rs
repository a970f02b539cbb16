//! The command that would submit an application again.

use firesteel_common::shell::{COMMAND_LINE, SHELL, STANDARD_INPUT};
use firesteel_proto::v1;
use std::collections::BTreeMap;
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
        words.extend(program_flags(program));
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

/// The class, and each file behind the flag that has sent it.
fn program_flags(program: &v1::Program) -> Vec<String> {
    let script = program.pyspark.clone().unwrap_or_default();
    let mut by_flag = BTreeMap::<&str, Vec<String>>::new();
    if let Some(class) = script.main_class.filter(|class| !class.is_empty()) {
        by_flag.insert("--class", vec![class]);
    }

    for v1::ShippedFile { name, .. } in &program.files {
        let path =
            script.worker_paths.get(name).map_or_else(|| name.clone(), |path| format!("local://{path}"));
        let (flag, value) = match script.archives.get(name) {
            Some(directory) => ("--archives", format!("{path}#{directory}")),
            None if !script.py_files.contains(name) && path.rsplit('/').next() != Some(name) => {
                ("--files", format!("{path}#{name}"))
            }
            None if !script.py_files.contains(name) => ("--files", path),
            None if name.ends_with(".jar") => ("--jars", path),
            None => ("--py-files", path),
        };
        by_flag.entry(flag).or_default().push(value);
    }

    by_flag.into_iter().flat_map(|(flag, values)| [flag.to_owned(), values.join(",")]).collect()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_file_has_its_own_flag() {
        let script = v1::PySpark {
            py_files: vec!["rates.jar".into()],
            archives: [("env.zip".into(), "env".into())].into(),
            main_class: Some("Report".into()),
            worker_paths: [("rates.jar".into(), "/opt/rates.jar".into())].into(),
            ..Default::default()
        };
        let file = |name: &str| v1::ShippedFile { name: name.into(), ..Default::default() };
        let files = ["a.txt", "rates.jar", "env.zip"].map(file).into();
        let program = v1::Program { files, pyspark: Some(script), ..Default::default() };

        assert_eq!(
            program_flags(&program).join(" "),
            "--archives env.zip#env --class Report --files a.txt --jars local:///opt/rates.jar"
        );
    }
}
