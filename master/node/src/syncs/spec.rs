//! The applications of a sync and of a short task. Pure.

use super::Conf;
use crate::cluster::status;
use firesteel_common::ApplicationSpec;
use firesteel_common::settings::{self, Property, WORKING_DIRECTORY};
use firesteel_common::submission::Submission;
use firesteel_common::sync::{SYNC_SCRIPT, SourceDefinition, SyncDefinition};
use tonic::{Code, Status};

fn resolved(user: &str, own: &[(&str, &str)], conf: &Conf) -> Result<ApplicationSpec, Status> {
    let layer = |said: &[(&str, &str)]| {
        said.iter()
            .filter(|(_, value)| !value.is_empty())
            .map(|(key, value)| Property::of(key, value))
            .collect()
    };
    let always = [
        (settings::DEPLOY_MODE.about.name, "cluster"),
        (settings::SUPERVISE.about.name, "false"),
        (settings::EXECUTOR_CORES.about.name, "1"),
        (settings::EXECUTORS.about.name, "1"),
    ];
    let conf = conf.iter().map(|(key, value)| Property::of(key, value)).collect();
    let layers = vec![layer(own), layer(&always), conf];
    let submission = Submission {
        resource: SYNC_SCRIPT.to_owned(),
        user: user.to_owned(),
        layers,
        ..Submission::default()
    };
    submission
        .resolve()
        .map(|resolved| resolved.spec)
        .map_err(|error| Status::invalid_argument(error.to_string()))
}

/// Each core is an executor, which is given back between commits. The source is added for each run, so its login can change.
pub fn of_sync(sync: &SyncDefinition, user: &str, conf: &Conf) -> Result<ApplicationSpec, Status> {
    let cores = sync.cores.to_string();
    let own = [
        (settings::NAME.about.name, sync.name.as_str()),
        (settings::QUEUE.about.name, sync.queue.as_str()),
        (settings::DYNAMIC.about.name, "true"),
        (settings::DYNAMIC_MAX.about.name, cores.as_str()),
        (settings::DYNAMIC_INITIAL.about.name, cores.as_str()),
    ];
    resolved(user, &own, conf)
}

/// Of `conf`, only memory counts: other settings may decide where its table is.
pub fn altered(old: &ApplicationSpec, sync: &SyncDefinition, conf: &Conf) -> Result<ApplicationSpec, Status> {
    let mut all = old.conf.clone();
    for (name, resources) in [
        (settings::DRIVER_MEMORY.about.name, old.driver),
        (settings::EXECUTOR_MEMORY.about.name, old.executor),
    ] {
        all.insert(name.to_owned(), conf.get(name).cloned().unwrap_or(format!("{}m", resources.memory_mib)));
    }

    let mut spec = of_sync(sync, &old.user, &all)?;
    spec.driver.cores = old.driver.cores;
    Ok(spec)
}

/// Its driver does all the work.
pub fn of_task(
    name: &str,
    source: &SourceDefinition,
    user: &str,
    conf: &Conf,
) -> Result<ApplicationSpec, Status> {
    let mut spec = resolved(user, &[(settings::NAME.about.name, name)], conf)?;
    source.add_to_conf(&mut spec.conf);
    Ok(spec)
}

pub fn sample_name(source: &str) -> String {
    format!("sample of {source}")
}

/// A sync's own name has no blank.
pub fn is_sample(spec: &ApplicationSpec) -> bool {
    spec.resource == SYNC_SCRIPT && spec.name.starts_with(&sample_name(""))
}

pub fn have_same_settings(one: &ApplicationSpec, other: &ApplicationSpec) -> bool {
    (&one.conf, one.driver, one.executor) == (&other.conf, other.driver, other.executor)
}

/// Where its table will be; empty where only a catalog knows that.
pub fn location(sync: &SyncDefinition, conf: &Conf, warehouse: Option<&str>) -> Result<String, Status> {
    let own = ["spark.sql.warehouse.dir", settings::CLUSTER_WAREHOUSE.about.name]
        .iter()
        .find_map(|key| conf.get(*key));
    let table = sync.table.to_lowercase();
    let parts: Vec<&str> = table.split('.').collect();
    if parts.len() > 1 && conf.contains_key(&format!("spark.sql.catalog.{}", parts[0])) {
        return Ok(sync.location.clone());
    }
    let Some(warehouse) = own.map(String::as_str).or(warehouse) else {
        let hint =
            "start the masters with --warehouse, or give spark.sql.warehouse.dir or a catalog's settings";
        return Err(status(
            Code::FailedPrecondition,
            format!("there is no warehouse for the table {}", sync.table),
            hint,
        ));
    };
    let warehouse = match conf.get(WORKING_DIRECTORY.about.name) {
        Some(directory) if !firesteel_common::warehouse::is_location(warehouse) => {
            format!("{directory}/{warehouse}")
        }
        _ => warehouse.trim_end_matches('/').to_owned(),
    };
    Ok(match parts[..] {
        _ if !sync.location.is_empty() => sync.location.clone(),
        [.., database, "*"] => format!("{warehouse}/{database}.db"),
        [table] | [.., "default", table] => format!("{warehouse}/{table}"),
        [.., database, table] => format!("{warehouse}/{database}.db/{table}"),
        [] => String::new(),
    })
}
