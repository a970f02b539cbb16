//! Reads the settings that are not on the command line: files and variables.
//!
//! Spark's and Hadoop's files count under every name of the program, as the weakest of their kind. Without them a
//! job would overwrite other partitions, or another file system, than its team has set.

use crate::cli::{Common, DefaultMaster, Submission};
use crate::exit::Failure;
use crate::own_cluster;
use crate::settings::{self, Sources};
use firesteel_common::settings::{MASTER, Property};
use std::path::Path;

/// In the home directory: settings for every submission of this user.
const DEFAULTS_FILE: &str = ".firesteel/defaults.conf";

pub fn read(common: &Common, submission: &Submission) -> Result<Sources, Failure> {
    let mut sources = read_with(common, submission, None)?;
    let may_use_cluster =
        submission.defaults.master == DefaultMaster::OwnCluster && submission.shadow.directory.is_none();
    if may_use_cluster && common.master.is_none() && sources.find(&MASTER).is_none() {
        sources.defaults.extend(own_cluster::master());
    }
    Ok(sources)
}

/// As [`read`], once the master has turned out to be a real YARN, whose own files count too.
pub fn read_for_yarn(common: &Common, submission: &Submission) -> Result<Sources, Failure> {
    read_with(common, submission, Some("YARN_CONF_DIR"))
}

fn read_with(
    common: &Common,
    submission: &Submission,
    yarn_variable: Option<&str>,
) -> Result<Sources, Failure> {
    let variable = |name: &str| std::env::var(name).ok();
    let given = |name: &str| variable(name).filter(|value| !value.is_empty());
    let spark_directory = given("SPARK_CONF_DIR").or_else(|| Some(given("SPARK_HOME")? + "/conf"));
    let yarn_directory = yarn_variable.and_then(given);
    // As in Spark, the submitter's files count in a container of YARN, not the node's.
    let is_on_node = submission.container.as_ref().is_some_and(|container| container.is_on_yarn());
    let sites = [yarn_directory, given("HADOOP_CONF_DIR"), spark_directory.clone()]
        .into_iter()
        .flatten()
        .filter(|_| !is_on_node)
        .flat_map(|directory| {
            ["core-site.xml", "hdfs-site.xml", "hive-site.xml"].map(|name| Path::new(&directory).join(name))
        })
        .filter(|path| path.exists())
        .map(|path| read_site(&path));
    let sites = settings::hadoop_site::effective(&sites.collect::<Result<Vec<_>, _>>()?.concat(), variable);
    let spark_defaults = spark_directory
        .map(|directory| Path::new(&directory).join("spark-defaults.conf"))
        .filter(|_| common.properties_file.is_none() || submission.load_spark_defaults);
    let defaults =
        spark_defaults.into_iter().chain(std::env::home_dir().map(|home| home.join(DEFAULTS_FILE)));
    let defaults = defaults.filter(|path| path.exists()).map(|path| read_properties(&path));
    let master = given("MASTER")
        .filter(|_| submission.defaults.master != DefaultMaster::None)
        .map(|value| Property { origin: "MASTER".to_owned(), ..Property::of(MASTER.about.name, &value) });
    Ok(Sources {
        script: Vec::new(),
        file: common.properties_file.as_deref().map(read_properties).transpose()?.unwrap_or_default(),
        environment: master.into_iter().chain(settings::environment(variable)).collect(),
        defaults: [Ok(sites)].into_iter().chain(defaults).collect::<Result<Vec<_>, _>>()?.concat(),
        aws: settings::aws_environment(variable),
    })
}

pub fn read_properties(path: &Path) -> Result<Vec<Property>, Failure> {
    let name = path.to_string_lossy();
    let text = firesteel_common::text::decode_read(std::fs::read(path))
        .map_err(|error| Failure::usage(format!("cannot read the properties file {name}: {error}")))?;
    settings::parse_properties(&name, &text)
}

pub fn read_site(path: &Path) -> Result<Vec<Property>, Failure> {
    let name = path.to_string_lossy();
    let unreadable =
        |error: String| Failure::usage(format!("cannot read Hadoop's settings in {name}: {error}"));
    let read = |path: &Path| {
        Ok(firesteel_common::text::decode_read(std::fs::read(path)).map_err(|error| error.to_string())?)
    };
    settings::hadoop_site::parse_site(path, &read).map_err(|error| unreadable(error.to_string()))
}
