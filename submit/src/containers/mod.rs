//! `--master yarn` and `k8s://…`: the application runs a cluster of its own, in that manager's containers.
//! `submit/managers/README.md` says which process does what.

mod allocation;
mod coordinator;
mod driver_launch;
pub mod entrypoint;
pub mod event_log;
mod keys;
mod kubernetes;
mod own_master;
mod programs;
mod yarn;

use crate::cli::{Command, Common, Submission};
use crate::exit::{Exit, Failure, note, warn};
use crate::launch::preliminary_settings;
use crate::run::{self, Connection, Run};
use crate::settings::{OtherManager, Settings, Sources};
use crate::store_files::StoreFiles;
use crate::{display, file_uris, output};
use coordinator::{Addresses, ChildCoordinator};
use firesteel_common::settings::{EXECUTOR_RESOURCE, LABELS, PYTHON, SANDBOX_AXES, WAIT_SECONDS};
use firesteel_common::{ApplicationSpec, DeployMode, hadoop};
use firesteel_managers::allocator::Policy;
use firesteel_managers::{ManagerError, Outcome, SparkConf};
use keys::{Keys, UiToken};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Names a file with what `SparkSession.builder` was told, where Python has started `submit`.
const BUILDER_SETTINGS: &str = "FIRESTEEL_BUILDER_SETTINGS";
/// A new node of an autoscaler takes minutes.
const EXECUTOR_WAIT_SECONDS: &str = "900";

/// The container that this `submit` runs a cluster-mode driver in.
#[derive(Debug, Clone)]
pub struct DriverContainer {
    /// For temporary files. The manager deletes it with the container.
    pub scratch: PathBuf,
    /// What the submitter has uploaded for it, which is deleted at the end.
    staged: Option<String>,
    /// `None` on Kubernetes.
    yarn: Option<yarn::Attempt>,
}

impl DriverContainer {
    pub fn is_on_yarn(&self) -> bool {
        self.yarn.is_some()
    }
}

/// A submission to Kubernetes or YARN, as far as it is known before any of its files is read.
pub struct Deployment {
    manager: OtherManager,
    /// `yarn`, or `k8s://…`.
    master: String,
    /// Every setting under the name by which it was given.
    conf: SparkConf,
    settings: Settings,
    container: Option<DriverContainer>,
    quiet: bool,
}

impl From<ManagerError> for Failure {
    fn from(error: ManagerError) -> Self {
        let exit = match error {
            ManagerError::InvalidSetting(_) | ManagerError::NotFound(_) => Exit::Usage,
            ManagerError::Unreachable(_) | ManagerError::Forbidden(_) => Exit::Unreachable,
            ManagerError::QuotaExceeded(_) | ManagerError::Rejected(_) => Exit::Unschedulable,
        };
        Self::new(exit, error)
    }
}

impl Deployment {
    /// `None` unless the master is Kubernetes or YARN, and no standing cluster is named in its place.
    pub fn of(
        common: &Common,
        submission: &mut Submission,
        sources: &mut Sources,
    ) -> Result<Option<Self>, Failure> {
        // Whoever reads the files reports an invalid setting.
        let first = preliminary_settings(common, submission, sources).ok();
        let Some((manager, master)) = first.as_ref().and_then(Settings::container_manager) else {
            return Ok(None);
        };

        if manager == OtherManager::Yarn {
            *sources = crate::setting_files::read_for_yarn(common, submission)?;
        }
        submission.conf.extend(builder_settings()?);
        let mut settings = preliminary_settings(common, submission, sources)?;
        add_user(&mut settings.spec);

        let mut conf = SparkConf(settings.said.clone());
        conf.set("spark.app.name", &settings.spec.name);
        Policy::of(&conf)?;
        let container = submission.container.clone();
        Ok(Some(Self { manager, master, conf, settings, container, quiet: common.quiet }))
    }

    pub fn is_cluster_mode(&self) -> bool {
        self.settings.spec.deploy_mode == DeployMode::Cluster
    }

    /// Refuses what needs a standing cluster, and gives the flags the files that settings name.
    pub fn prepare(&mut self, submission: &mut Submission) -> Result<(), Failure> {
        self.refuse_unsupported(submission)?;
        self.take_file_settings(submission);
        if !self.is_cluster_mode() {
            // As in Spark, a `local:` file is on every machine.
            submission
                .map_files(|entry| Some(file_uris::resolved(entry.as_ref(), |_| true).display().to_string()));
        }

        let ignored = match self.manager {
            OtherManager::Yarn => firesteel_managers::yarn::ignored_settings(&self.conf),
            OtherManager::Kubernetes => firesteel_managers::kubernetes::ignored_settings(&self.conf),
        };
        if !ignored.is_empty() {
            warn(
                &format!("without effect here: {}", display::one_line(&ignored.join(", "))),
                "they can stay",
            );
        }
        Ok(())
    }

    fn refuse_unsupported(&self, submission: &Submission) -> Result<(), Failure> {
        let spec = &self.settings.spec;
        let given = [
            ("--shadow", submission.shadow.directory.is_some()),
            ("--proxy-user", submission.foreign.proxy_user.is_some()),
            ("firesteel.engine=spark", spec.runs_on_spark()),
            ("--every", submission.every.is_some()),
            ("--always", submission.always),
            ("--at or --after", spec.is_deferred()),
            ("--idempotency-key", submission.idempotency_key.is_some()),
            (LABELS.about.name, spec.conf.contains_key(LABELS.about.name)),
            (SANDBOX_AXES.about.name, spec.conf.contains_key(SANDBOX_AXES.about.name)),
            ("a custom resource, such as a GPU,", spec.amounts(&EXECUTOR_RESOURCE).next().is_some()),
        ];
        match given.into_iter().find(|(_, is_given)| *is_given) {
            Some((what, _)) => Err(self.manager.needs_standing_cluster(what)),
            None => Ok(()),
        }
    }

    fn take_file_settings(&self, submission: &mut Submission) {
        let listed = |key: &str, of_yarn: &str, is_given: bool| {
            let of_spark = self.conf.list(key).filter(|_| !is_given);
            let of_yarn = self.conf.list(of_yarn).filter(|_| self.manager == OtherManager::Yarn);
            Vec::from_iter(of_spark.chain(of_yarn).map(str::to_owned))
        };

        let files = listed("spark.files", "spark.yarn.dist.files", !submission.files.is_empty());
        submission.files.extend(files.into_iter().map(PathBuf::from));
        let archives = listed("spark.archives", "spark.yarn.dist.archives", !submission.archives.is_empty());
        submission.archives.extend(archives);
        if submission.is_jar() {
            let given = submission.foreign.jars();
            let more = listed("spark.jars", "spark.yarn.dist.jars", !given.is_empty());
            submission.foreign.set_jars([given, more].concat());
        } else {
            let py_files =
                listed("spark.submit.pyFiles", "spark.yarn.dist.pyFiles", !submission.py_files.is_empty());
            submission.py_files.extend(py_files.into_iter().map(PathBuf::from));
        }
    }

    /// Whom HDFS and YARN take the application for.
    fn user(&self) -> &str {
        self.settings.spec.conf.get(&user_setting()).unwrap_or(&self.settings.spec.user)
    }

    fn store(&self) -> Result<StoreFiles, Failure> {
        store_of(&self.settings)
    }

    fn note(&self, line: &str) {
        if !self.quiet {
            note(line);
        }
    }

    /// Has a container of the manager run the driver.
    pub async fn run_in_cluster_mode(mut self, submission: Submission) -> Result<Exit, Failure> {
        if submission.is_attended() {
            return Err(Failure::usage("shells and spark-sql run in client mode")
                .hint("submit --deploy-mode cluster runs a script of SQL in a container"));
        }

        let waits = self.conf.flag(self.manager.wait_setting())?.unwrap_or(true) && !submission.detach;
        if submission.dry_run {
            return self.dry_run();
        }
        match self.manager {
            OtherManager::Kubernetes => kubernetes::run_driver_pod(&mut self, submission, waits).await,
            OtherManager::Yarn => yarn::run_driver_container(&mut self, submission, waits).await,
        }
    }

    fn dry_run(&self) -> Result<Exit, Failure> {
        let spec = &self.settings.spec;
        let executors = display::plural(spec.executor_target().into(), "executor");
        let driver = if self.is_cluster_mode() { "in another" } else { "here" };
        let place = self.manager.name();
        output::print(&format!(
            "it would ask {place} for {executors} ({}), each in a container, and run its driver {driver}\n",
            spec.executor
        ))?;
        Ok(Exit::Success)
    }

    /// Starts the application's cluster, and runs the driver here.
    pub async fn run_in_client_mode(
        mut self,
        mut settings: Settings,
        is_dry_run: bool,
        new_run: impl FnOnce(Settings, Connection) -> Run,
    ) -> Result<Exit, Failure> {
        if is_dry_run {
            return self.dry_run();
        }

        let ui_token = UiToken::of(&self)?;
        let names = Vec::from_iter(self.conf.get("spark.driver.host").map(str::to_owned));
        let keys = Keys::new(self.container.as_ref(), self.user(), &names, &ui_token.hash)?;
        let mut coordinator =
            match (self.manager, self.container.clone().and_then(|container| container.yarn)) {
                (OtherManager::Kubernetes, _) => {
                    Coordinator::Child(Box::new(kubernetes::start_coordinator(&mut self, &keys).await?))
                }
                (OtherManager::Yarn, Some(attempt)) => {
                    Coordinator::Child(Box::new(yarn::start_coordinator(&mut self, attempt, &keys).await?))
                }
                (OtherManager::Yarn, None) => Coordinator::Yarn(Box::new(
                    yarn::Application::for_client(&mut self, &keys, &mut settings).await?,
                )),
            };

        let addresses = coordinator.addresses().await;
        let has_driver_run = addresses.is_ok();
        let result = match addresses {
            Ok(addresses) => {
                self.note(&ui_token.invitation(&addresses.ui_url));
                self.adapt(&mut settings);
                let connection = keys.connection(&addresses.master, &self)?;
                tokio::select! {
                    result = new_run(settings, connection).run() => result,
                    failure = coordinator.lost() => Err(failure),
                }
            }
            Err(failure) => Err(failure),
        };

        let outcome = outcome_of(&result, self.container.is_some());
        let explanation = match coordinator {
            Coordinator::Child(child) => child.finish(&outcome).await,
            Coordinator::Yarn(application) => application.finish(&outcome, has_driver_run).await,
        };
        result.map_err(|failure| explanation.explain(failure))
    }

    /// The application's own master has no queues, and scripts ask for Spark's names of things.
    fn adapt(&self, settings: &mut Settings) {
        let spec = &mut settings.spec;
        spec.queue.clear();
        spec.conf.insert("spark.master".to_owned(), self.master.clone());
        spec.conf
            .extend(self.conf.0.get_key_value(APPLICATION_ID).map(|(key, id)| (key.clone(), id.clone())));
        spec.conf
            .entry(WAIT_SECONDS.about.name.to_owned())
            .or_insert_with(|| EXECUTOR_WAIT_SECONDS.to_owned());

        // The engine then refuses to write to an executor's own disk.
        spec.conf.insert("spark.firesteel.executorsInContainers".to_owned(), "true".to_owned());
        self.separate_pythons(&mut spec.conf);
        if self.manager == OtherManager::Yarn {
            self.adapt_to_yarn(&mut spec.conf);
        }

        let followed = [
            "spark.kubernetes.",
            "spark.yarn.",
            "spark.eventLog.",
            "spark.firesteel.",
            "spark.executor.",
            "spark.driver.",
        ];
        settings.ignored.retain(|key| !followed.iter().any(|start| key.starts_with(start)));
        settings.instead_of = None;
    }

    /// Elsewhere one setting names the Python of both. Spark's recipe for a packed environment gives the driver another.
    fn separate_pythons(&self, conf: &mut BTreeMap<String, String>) {
        let named = |key: &str, variable: &str| {
            let value = self.conf.get(key).map(str::to_owned).or_else(|| std::env::var(variable).ok());
            value.filter(|value| !value.is_empty())
        };
        if named("spark.pyspark.driver.python", "PYSPARK_DRIVER_PYTHON").is_some()
            && let Some(python) = named("spark.pyspark.python", "PYSPARK_PYTHON")
        {
            conf.entry("spark.executorEnv.PYSPARK_PYTHON".to_owned()).or_insert(python);
        }
        if let Some(python) = self.conf.get("spark.pyspark.driver.python") {
            conf.insert(PYTHON.about.name.to_owned(), python.to_owned());
        }
    }

    fn adapt_to_yarn(&self, conf: &mut BTreeMap<String, String>) {
        // Spark's default is in the working directory, which is one node's, and which YARN deletes.
        let has_warehouse =
            conf.keys().any(|key| key.contains("warehouse") || key.contains("hive.metastore"));
        if !has_warehouse && let Some((scheme, authority)) = hadoop::default_file_system(conf) {
            let warehouse = format!("{scheme}://{authority}/user/{}/spark-warehouse", self.user());
            conf.insert("spark.sql.warehouse.dir".to_owned(), warehouse);
        }

        // YARN has expanded these in the containers' environment, which functions inherit.
        for (name, value) in self.conf.public_variables("spark.executorEnv.") {
            if name != "PYTHONPATH" && (value.contains('$') || value.contains("{{")) {
                conf.remove(&format!("spark.executorEnv.{name}"));
            }
        }
    }

    /// `--kill` and `--status`. The other commands are for a master that stays.
    pub async fn run_command(self, command: Command) -> Result<Exit, Failure> {
        let (ids, kills) = match command {
            Command::Kill { ids, .. } => (ids, true),
            Command::DriverStatus { id } | Command::Status { id, .. } => (vec![id], false),
            other => {
                return Err(self.manager.needs_standing_cluster(&format!("the command {}", other.name())));
            }
        };
        for id in ids {
            let text = match self.manager {
                OtherManager::Kubernetes => kubernetes::kill_or_describe(&self, &id, kills).await?,
                OtherManager::Yarn => yarn::kill_or_describe(&self, &id, kills).await?,
            };
            output::print(&format!("{}\n", display::lines(&text)))?;
        }
        Ok(Exit::Success)
    }
}

const APPLICATION_ID: &str = firesteel_managers::kubernetes::APPLICATION_ID;

fn user_setting() -> String {
    format!("spark.hadoop.{}", hadoop::USER)
}

/// Unless a setting names one, Hadoop's user is this machine's.
fn add_user(spec: &mut ApplicationSpec) {
    if let Some(said) = crate::pyspark::surroundings(spec).into_iter().find(|said| said.key == user_setting())
    {
        spec.conf.entry(said.key).or_insert(said.value);
    }
}

/// For files that are needed before the application runs, or after it.
pub fn store_of(settings: &Settings) -> Result<StoreFiles, Failure> {
    let mut spec = settings.spec.clone();
    add_user(&mut spec);
    let mut conf = spec.conf;
    if hadoop::hdfs_needs_kerberos(&conf) {
        run::kerberos::add_keytab(&mut conf)?;
    }
    Ok(StoreFiles::new(conf))
}

/// As arguments of `--conf`.
fn builder_settings() -> Result<Vec<String>, Failure> {
    let Some(path) = std::env::var_os(BUILDER_SETTINGS) else { return Ok(Vec::new()) };
    let unreadable =
        |error: &dyn std::fmt::Display| Failure::usage(format!("cannot read {BUILDER_SETTINGS}: {error}"));
    let text = std::fs::read(path).map_err(|error| unreadable(&error))?;
    let settings: BTreeMap<String, String> =
        serde_json::from_slice(&text).map_err(|error| unreadable(&error))?;
    Ok(settings.iter().map(|(key, value)| format!("{key}={value}")).collect())
}

/// The process with the application's master and its loop of allocation, as the driver's `submit` sees it.
enum Coordinator {
    Child(Box<ChildCoordinator>),
    /// In client mode on YARN it is the application master.
    Yarn(Box<yarn::Application>),
}

impl Coordinator {
    async fn addresses(&mut self) -> Result<Addresses, Failure> {
        match self {
            Self::Child(child) => child.addresses().await,
            Self::Yarn(application) => application.addresses().await,
        }
    }

    /// Returns only if the master has gone although the driver still runs.
    async fn lost(&mut self) -> Failure {
        match self {
            Self::Child(child) => child.lost().await,
            Self::Yarn(application) => application.lost().await,
        }
    }
}

fn outcome_of(result: &Result<Exit, Failure>, is_in_container: bool) -> Outcome {
    let Err(failure) = result else { return Outcome::Succeeded };
    match failure.exit {
        // The manager stops a container also to preempt it, and then it has to start another.
        Exit::Interrupted if is_in_container => {
            Outcome::Failed("the driver's container was stopped".to_owned())
        }
        Exit::Killed | Exit::Timeout | Exit::Interrupted => Outcome::Killed(failure.message.clone()),
        _ => Outcome::Failed(failure.message.clone()),
    }
}
