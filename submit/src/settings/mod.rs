//! Which value counts: a script's `conf` lines, then flags, then `--conf`, then the properties file, then the environment, then the defaults file, then what is
//! built in. Where all of these are silent about S3, the variables of the AWS command line speak.
//!
//! Pure: files and variables have been read before, so that every rule can be tested.

mod aws;
pub mod hadoop_site;
mod local;
mod managers;
mod sources;
#[cfg(test)]
mod tests;

pub use aws::environment as aws_environment;
pub use local::Machine;
pub use managers::{OtherManager, add_driver_variables};
pub use sources::{Sources, environment, parse_conf, parse_properties};

use crate::application::Application;
use crate::cli::{ClusterMode, Common, DeployModeArg, ResultFormat, Submission};
use crate::exit::Failure;
use firesteel_common::local::LocalMaster;
use firesteel_common::settings::{self, Property};
use firesteel_common::submission::{Resolved, Submission as Wanted};
use firesteel_common::{
    ApplicationKind, ApplicationSpec, DeployMode, MasterUrl, MemorySize, OutputFormat, hadoop,
};
use std::collections::BTreeMap;
use std::time::Duration;

/// Everything a submission needs to know apart from the application itself.
#[derive(Debug)]
pub struct Settings {
    /// `None` if none is given anywhere: see [`Settings::master`].
    master: Option<String>,
    /// What `--master` has named, if `master` stands in for it.
    pub instead_of: Option<OtherManager>,
    /// Where this user's token is, if that was said.
    pub security_dir: Option<String>,
    /// Its files are still to be uploaded.
    pub spec: ApplicationSpec,
    /// Whether the specification's user is that of `--proxy-user`.
    pub has_proxy_user: bool,
    /// Whether this submission was given a name, rather than taking its file's or one from the defaults.
    pub has_own_name: bool,
    pub detach: bool,
    /// `None` unless it is said.
    pub kill_on_exit: Option<bool>,
    pub timeout: Option<Duration>,
    /// The calendar of a standing application.
    pub every: Option<String>,
    pub always: bool,
    /// Flags and settings that mean nothing in this mode.
    pub ignored: Vec<String>,
    /// Each setting that has a flag, as it was resolved.
    pub report: Vec<Property>,
    /// Each setting that travels to the driver.
    pub travelling: Vec<Property>,
    /// Every setting, under the name by which it was given.
    pub said: BTreeMap<String, String>,
}

impl Settings {
    pub fn master(&self) -> Result<MasterUrl, Failure> {
        url(self.master.as_deref())
    }

    /// Kubernetes or YARN with the master's URL, unless a standing cluster takes its place.
    pub fn container_manager(&self) -> Option<(OtherManager, String)> {
        let master = self.master.clone()?;
        Some((OtherManager::of(&master)?, master))
    }

    pub fn has_master(&self) -> bool {
        self.master.is_some()
    }

    pub fn master_origin(&self) -> &str {
        let said = self.report.iter().find(|said| settings::MASTER.about.is_called(&said.key));
        said.map_or("the settings", |said| &said.origin)
    }

    /// In cluster mode `spark-submit` returns once the application is submitted, and `spark-sql` does not run.
    pub fn follow_cluster_mode(&mut self, flags: &Submission, sources: &Sources) -> Result<(), Failure> {
        let wait =
            self.instead_of.map_or("spark.standalone.submit.waitAppCompletion", OtherManager::wait_setting);
        match flags.defaults.cluster_mode {
            _ if self.spec.deploy_mode == DeployMode::Client => Ok(()),
            ClusterMode::Returns => {
                let conf =
                    flags.conf.iter().map(|argument| parse_conf(argument)).collect::<Result<Vec<_>, _>>()?;
                let mut said = sources.defaults.iter().chain(&sources.file).chain(&conf);
                let waits = match said.rfind(|said| said.key == wait) {
                    Some(said) if said.value.trim().eq_ignore_ascii_case("true") => true,
                    Some(said) if said.value.trim().eq_ignore_ascii_case("false") => false,
                    Some(_) => {
                        return Err(Failure::usage(format!("{wait} is true or false")));
                    }
                    None => self.instead_of.is_some(),
                };
                self.detach |= !waits;
                Ok(())
            }
            ClusterMode::Refused if flags.defaults.is_hive_cli => {
                Err(Failure::usage("spark-sql runs in client mode")
                    .hint("submit --deploy-mode cluster runs a script under a worker"))
            }
            ClusterMode::Refused | ClusterMode::Waits => Ok(()),
        }
    }

    /// Refuses what would run as another user, or on another engine, than was asked for.
    pub fn check_combinations(&self, flags: &Submission, application: &Application) -> Result<(), Failure> {
        let conf = &self.spec.conf;
        let on_spark = self.spec.runs_on_spark();
        let has_kerberos = hadoop::hdfs_needs_kerberos(conf) || hadoop::metastore_needs_kerberos(conf);
        let refused = [
            (
                self.has_proxy_user && (self.every.is_some() || self.always),
                "--proxy-user cannot go with --every or --always",
            ),
            (self.has_proxy_user && has_kerberos, "--proxy-user cannot log in with Kerberos as that user"),
            (on_spark && flags.shadow.directory.is_some(), "a shadow run cannot divert what Spark writes"),
            (
                on_spark && application.is_gateway(),
                "firesteel.engine=spark needs spark-submit, pyspark or spark-shell",
            ),
        ];
        refused.into_iter().find(|(is_so, _)| *is_so).map_or(Ok(()), |(_, why)| Err(Failure::usage(why)))
    }
}

fn url(text: Option<&str>) -> Result<MasterUrl, Failure> {
    match text {
        Some(url) if LocalMaster::parse(url) != Ok(None) => {
            Err(Failure::usage(format!("this needs a cluster, and the master is {url}")).hint("use --master firesteel://HOST:7077"))
        }
        Some(url) if let Some(manager) = OtherManager::of(url) => Err(manager.needs_standing_cluster("this")),
        Some(url) => url.parse().map_err(Failure::usage),
        None => Err(Failure::usage("no master given")
            .hint("use --master firesteel://HOST:7077 or set FIRESTEEL_MASTER; start-master.sh starts a master and prints its URL. --master local runs a script without a cluster")),
    }
}

/// The master to talk to, for commands that need nothing else.
pub fn resolve_master(common: &Common, sources: &Sources) -> Result<MasterUrl, Failure> {
    let master = common.master.as_deref().or(sources.find(&settings::MASTER));
    url(master.and_then(OtherManager::of).and_then(|manager| sources.find(manager.setting())).or(master))
}

/// Where this user's token is, for the same commands, if that was said.
pub fn resolve_security_dir<'a>(common: &'a Common, sources: &'a Sources) -> Option<&'a str> {
    common.security_dir.as_deref().or(sources.find(&settings::SECURITY_DIR))
}

/// Resolves a submission of `resource`, which is of this kind.
pub fn resolve(
    common: &Common,
    flags: &Submission,
    sources: &Sources,
    kind: ApplicationKind,
    resource: &str,
) -> Result<Settings, Failure> {
    let conf = flags.conf.iter().map(|argument| parse_conf(argument)).collect::<Result<Vec<_>, _>>()?;
    let has_own_name = flags.name.is_some()
        || conf.iter().chain(&sources.script).any(|said| settings::NAME.about.is_called(&said.key));
    let (file, environment, defaults) = (&sources.file, &sources.environment, &sources.defaults);
    let mut layers = vec![
        sources.script.clone(),
        said_by(common, flags),
        conf,
        file.clone(),
        environment.clone(),
        defaults.clone(),
    ];
    layers.push(aws::unless_said(&sources.aws, &layers));
    let strongest = |about: &settings::About| {
        layers.iter().find_map(|layer| layer.iter().rfind(|said| about.is_called(&said.key)).cloned())
    };
    let kill_on_exit =
        strongest(&settings::KILL_ON_EXIT.about).map(|said| settings::KILL_ON_EXIT.value(&said));
    let on_spark = strongest(&settings::ENGINE.about)
        .is_some_and(|said| settings::ENGINE.value(&said) == Ok(settings::EngineKind::Spark));
    layers
        .extend((kind.is_interactive() && !on_spark).then(firesteel_common::sessions::interactive_defaults));
    let wanted = Wanted {
        kind,
        resource: resource.to_owned(),
        user: flags.foreign.proxy_user.clone().unwrap_or_else(crate::user::name),
        output: match flags.output {
            None | Some(ResultFormat::Table) => OutputFormat::Table,
            Some(ResultFormat::Csv) => OutputFormat::Csv,
            Some(ResultFormat::Json) => OutputFormat::Json,
        },
        layers: layers.clone(),
    };
    let Resolved { mut spec, master, security_dir, ignored, decided, travelling } =
        wanted.resolve().map_err(Failure::usage)?;

    let instead_of = master.as_deref().and_then(OtherManager::of);
    let named = instead_of.and_then(|manager| {
        layers
            .iter()
            .find_map(|layer| layer.iter().rfind(|said| manager.setting().about.is_called(&said.key)))
    });
    let master = named.map(|said| said.value.clone()).or(master);

    if let Some(manager) = instead_of.filter(|_| named.is_some() && spec.deploy_mode == DeployMode::Cluster) {
        add_driver_variables(&mut spec.conf, manager.driver_variables());
    }
    if let Some(user) = &flags.foreign.proxy_user {
        spec.conf.insert("spark.hadoop.user.name".to_owned(), user.clone());
    }
    if let Some(jars) = flags.foreign.jar_paths() {
        spec.conf.entry("spark.jars".to_owned()).or_insert(jars);
    }

    let outliving = flags
        .detach
        .then_some("--detach")
        .or(flags.every.as_ref().map(|_| "--every"))
        .or(flags.always.then_some("--always"));
    if let Some(flag) = outliving.filter(|_| spec.deploy_mode == DeployMode::Client) {
        return Err(Failure::usage(format!("{flag} needs --deploy-mode cluster"))
            .hint("in client mode the driver is a child of submit and ends with it"));
    }
    Ok(Settings {
        master,
        instead_of,
        security_dir,
        spec,
        has_proxy_user: flags.foreign.proxy_user.is_some(),
        has_own_name,
        detach: flags.detach,
        kill_on_exit: kill_on_exit.transpose().map_err(Failure::usage)?,
        timeout: flags.timeout,
        every: flags.every.clone(),
        always: flags.always,
        ignored,
        report: decided,
        travelling,
        said: layers.into_iter().rev().flatten().map(|said| (said.key, said.value)).collect(),
    })
}

/// The settings that have flags of their own and were given by them.
fn said_by(common: &Common, flags: &Submission) -> Vec<Property> {
    let mib = |size: Option<MemorySize>| size.map(|size| format!("{}m", size.mib()));
    let number = |n: Option<u32>| n.map(|n| n.to_string());
    let mode = flags.deploy_mode.map(|mode| match mode {
        DeployModeArg::Client => "client".to_owned(),
        DeployModeArg::Cluster => "cluster".to_owned(),
    });
    let said = [
        (&settings::MASTER.about, common.master.clone()),
        (&settings::SECURITY_DIR.about, common.security_dir.clone()),
        (&settings::DEPLOY_MODE.about, mode),
        (&settings::NAME.about, flags.name.clone()),
        (&settings::DRIVER_MEMORY.about, mib(flags.driver_memory)),
        (&settings::DRIVER_CORES.about, number(flags.driver_cores)),
        (&settings::EXECUTOR_MEMORY.about, mib(flags.executor_memory)),
        (&settings::EXECUTOR_CORES.about, number(flags.executor_cores)),
        (&settings::EXECUTORS.about, number(flags.num_executors)),
        (&settings::TOTAL_CORES.about, number(flags.total_executor_cores)),
        (&settings::QUEUE.about, flags.queue.clone()),
        (&settings::SUPERVISE.about, flags.supervise.then(|| "true".to_owned())),
    ];
    let property = |(about, value): (&settings::About, Option<String>)| {
        Some(Property { key: about.name.to_owned(), value: value?, origin: about.flag.to_owned() })
    };
    let travelling = [
        (&settings::PYTHON.about, "--python", &flags.python),
        (&settings::DIALECT.about, "--dialect", &flags.dialect),
        (&settings::START_AT.about, "--at", &flags.at.map(|ms| ms.to_string())),
        (&settings::START_AFTER.about, "--after", &Some(flags.after.join(",")).filter(|ids| !ids.is_empty())),
    ];
    let travelling = travelling.into_iter().filter_map(|(about, flag, value)| {
        Some(Property { origin: flag.to_owned(), ..property((about, value.clone()))? })
    });
    said.into_iter().filter_map(property).chain(travelling).collect()
}
