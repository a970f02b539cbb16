//! What a submission does on YARN: stages files, submits the application master and follows it.

use super::coordinator::{self, Addresses, ChildCoordinator, Explanation, Launch, ManagerLaunch};
use super::driver_launch::{self, DriverLaunch};
use super::keys::{ClusterKeys, Keys, UiToken};
use super::{APPLICATION_ID, Deployment, programs, user_setting};
use crate::cli::Submission;
use crate::display::now_ms;
use crate::exit::{Exit, Failure, note, warn};
use crate::run::Interrupts;
use crate::run::kerberos::{self, Tokens};
use crate::settings::{Settings, hadoop_site};
use crate::store_files::StoreFiles;
use base64::prelude::{BASE64_STANDARD, Engine};
use firesteel_common::{MasterUrl, Secret, hadoop};
use firesteel_managers::yarn::{
    self, ApplicationId, ApplicationMaster, ApplicationState, ContainerCredentials, ExecutorContainers,
    HadoopConf, Keytab, NewApplication, ProgramsArchive, Report, ResourceManager, STAGING_DIR,
};
use firesteel_managers::{ManagerError, Outcome, Role, SparkConf, retry};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

/// Where the driver's container has the files that came with the request.
pub const DRIVER_DIRECTORY: &str = "__driver__";

/// Longer than an election between ResourceManagers.
const FAILOVER_PATIENCE: Duration = Duration::from_secs(30);
/// Hadoop's own limit, once an application runs.
const FOLLOW_PATIENCE: Duration = Duration::from_secs(900);
/// For YARN to record an end that has happened.
const END_PATIENCE: Duration = Duration::from_secs(30);
const LOOK_MIN: Duration = Duration::from_millis(50);
const LOOK_MAX: Duration = Duration::from_secs(1);
/// An application that waits so long is worth YARN's words about it.
const LONG_WAIT: Duration = Duration::from_secs(10);
/// YARN knows no application that is still being staged, or that another cluster on the same HDFS runs.
const UNKNOWN_STAGING_AGE_MS: i64 = 7 * 24 * 3600 * 1000;

/// The secret in the application master's credentials.
#[derive(Serialize, Deserialize)]
pub struct MasterLaunch {
    pub application: SubmittedApplication,
    pub work: MasterWork,
}

#[derive(Serialize, Deserialize)]
pub enum MasterWork {
    /// Client mode.
    Coordinate { conf: SparkConf, store: StoreFiles, keys: ClusterKeys },
    /// Cluster mode. The files are in Base64.
    Drive { arguments: Vec<String>, files: BTreeMap<String, String>, staged: Option<String> },
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SubmittedApplication {
    id: ApplicationId,
    user: String,
    hadoop: HadoopConf,
    programs: ProgramsArchive,
    /// `None` where failures are forgotten after a while, so that no attempt is known to be the last.
    max_attempts: Option<i32>,
}

/// One run of the application master, as it knows itself.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Attempt {
    application: SubmittedApplication,
    number: i32,
    host: String,
    credentials_file: String,
}

impl Attempt {
    pub fn own(application: SubmittedApplication, credentials_file: String) -> Result<Self, Failure> {
        // container_[eEPOCH_]TIME_APPLICATION_ATTEMPT_CONTAINER
        let container = super::entrypoint::variable("CONTAINER_ID")?;
        let number = container.rsplit('_').nth(1).and_then(|number| number.parse().ok()).unwrap_or(1);
        Ok(Self { application, number, host: super::entrypoint::variable("NM_HOST")?, credentials_file })
    }

    fn is_last(&self) -> bool {
        self.application.max_attempts.is_some_and(|max| self.number >= max)
    }

    pub fn master_flags(&self) -> Vec<String> {
        vec![
            format!("--host={}", self.host),
            format!("--first-application-number={}", self.application.id.number),
        ]
    }

    pub async fn register(
        &self,
        conf: &SparkConf,
        worker_launch: Secret,
        addresses: &Addresses,
    ) -> Result<ApplicationMaster, Failure> {
        let SubmittedApplication { hadoop, programs, .. } = self.application.clone();
        let containers = ExecutorContainers { conf: conf.clone(), hadoop, programs, worker_launch };
        let url: MasterUrl = addresses.master.parse().map_err(Failure::usage)?;
        let port = url.addresses().first().map_or(0, |(_, port)| *port);

        let credentials = ContainerCredentials::read(&self.credentials_file)?;
        let mut master = ApplicationMaster::new(
            containers,
            &credentials,
            (&self.host, port),
            &addresses.ui_url,
            self.is_last(),
        )?;
        retry(FOLLOW_PATIENCE, async || master.register().await).await?;
        Ok(master)
    }

    /// Only the report tells a kill from a preemption. With Kerberos a container cannot read it, and the next submission tidies up.
    pub async fn may_be_repeated(&self, outcome: &Outcome) -> bool {
        if !matches!(outcome, Outcome::Failed(_)) || self.is_last() {
            return false;
        }
        let SubmittedApplication { id, user, hadoop, .. } = &self.application;
        let Ok(mut resource_manager) = ResourceManager::new(hadoop, user, None) else { return true };
        !resource_manager
            .report(*id)
            .await
            .is_ok_and(|report| matches!(report.state, ApplicationState::Ended(_)))
    }
}

/// For a driver in the application master's container.
pub async fn start_coordinator(
    deployment: &mut Deployment,
    attempt: Attempt,
    keys: &Keys,
) -> Result<ChildCoordinator, Failure> {
    deployment.conf.set(APPLICATION_ID, attempt.application.id.to_string());
    let container = deployment.container.clone();
    let launch = Launch {
        conf: deployment.conf.clone(),
        store: deployment.store()?,
        keys: keys.cluster.clone(),
        scratch: container.as_ref().map(|container| container.scratch.clone()),
        staged: container.and_then(|container| container.staged),
        manager: ManagerLaunch::Yarn(attempt),
    };
    ChildCoordinator::start(&launch).await
}

/// The application master of client mode. YARN takes an exit without an unregistration for a failure, and shows standard error.
pub async fn coordinate(launch: Launch) -> Result<Exit, Failure> {
    coordinator::run(launch, None).await.map(|_| Exit::Success)
}

fn hadoop_conf(deployment: &Deployment) -> Result<HadoopConf, Failure> {
    let directories = ["HADOOP_CONF_DIR", "YARN_CONF_DIR"]
        .map(|name| std::env::var(name).ok().filter(|path| !path.is_empty()));
    let mut sites = Vec::new();
    for directory in directories.iter().flatten() {
        let files = ["core-site.xml", "yarn-site.xml"].map(|name| Path::new(directory).join(name));
        for file in files.iter().filter(|file| file.exists()) {
            sites.extend(crate::setting_files::read_site(file)?);
        }
    }

    let of_files =
        hadoop_site::expanded(&sites, |name| std::env::var(name).ok()).map(|said| (said.key, said.value));
    let given = deployment.conf.with_prefix("spark.hadoop.").into_iter();
    let conf = HadoopConf::new(of_files.chain(given.map(|(key, value)| (key.to_owned(), value.to_owned()))));
    if directories.iter().all(Option::is_none) && !conf.names_resource_manager() {
        return Err(Failure::usage(
            "--master yarn needs HADOOP_CONF_DIR or YARN_CONF_DIR, with the cluster's yarn-site.xml",
        )
        .hint("or firesteel.yarn.master names a standing cluster that runs the job instead"));
    }
    Ok(conf)
}

fn resource_manager(deployment: &Deployment, hadoop: &HadoopConf) -> Result<ResourceManager, Failure> {
    let conf = &deployment.settings.spec.conf;
    let setting =
        |name: &str| ["kerberos", "yarn"].iter().find_map(|part| conf.get(&format!("spark.{part}.{name}")));
    let keytab = setting("principal").zip(setting("keytab")).map(|(principal, path)| Keytab {
        principal: principal.clone(),
        path: kerberos::keytab_path(path).to_owned(),
    });
    Ok(ResourceManager::new(hadoop, deployment.user(), keytab)?)
}

/// An application, as its submitter sees it.
pub struct Application {
    resource_manager: ResourceManager,
    new: NewApplication,
    submitted: SubmittedApplication,
    /// Its files are private.
    store: StoreFiles,
    /// With the staged files of all of this user's applications.
    staging: String,
    quiet: bool,
    began: Instant,
}

impl Application {
    /// Does all that comes before the submission. With Kerberos, the settings get the login.
    async fn prepare(deployment: &mut Deployment) -> Result<Self, Failure> {
        let hadoop = hadoop_conf(deployment)?;
        let mut resource_manager = resource_manager(deployment, &hadoop)?;
        let patience = if hadoop.has_standby() { FAILOVER_PATIENCE } else { Duration::ZERO };
        let new = retry(patience, async || resource_manager.new_application().await).await?;
        new.check_size(&deployment.conf, Role::Executor, deployment.settings.spec.executor)?;
        deployment.conf.set(APPLICATION_ID, new.id.to_string());

        let renewer = hadoop.renewer();
        kerberos::log_in(
            &mut deployment.settings.spec.conf,
            renewer.as_deref().map_or(Tokens::ForUser, Tokens::ForRenewer),
        )?;
        let user = deployment.user().to_owned();
        let store = deployment.store()?.with_umask("077");
        let home = match (
            deployment.conf.get(STAGING_DIR),
            hadoop::default_file_system(&deployment.settings.spec.conf),
        ) {
            (Some(directory), _) => format!("{}/{user}", store.qualified(directory)),
            (None, Some(_)) => store.qualified(&format!("/user/{user}")),
            (None, None) => std::env::home_dir().unwrap_or_default().display().to_string(),
        };

        let uploading = |url: &str| {
            deployment.note(&format!("uploading Firesteel's programs to {url}, once for this version"))
        };
        let programs = programs::provide(&store, &format!("{home}/.firesteel/programs"), uploading).map_err(
            |failure| failure.hint(format!("{STAGING_DIR} names another directory than the user's home")),
        )?;
        let max_attempts = match deployment.conf.get("spark.yarn.am.attemptFailuresValidityInterval") {
            // A new master would not know the driver.
            _ if !deployment.is_cluster_mode() => Some(1),
            Some(_) => None,
            None => Some(hadoop.max_attempts(&deployment.conf)?),
        };
        Ok(Self {
            resource_manager,
            submitted: SubmittedApplication { id: new.id, user, hadoop, programs, max_attempts },
            new,
            store,
            staging: format!("{home}/.firesteel/staging"),
            quiet: deployment.quiet,
            began: Instant::now(),
        })
    }

    /// Returns once a queue has taken it.
    async fn submit(&mut self, deployment: &Deployment, work: MasterWork) -> Result<(), Failure> {
        let spec = &deployment.settings.spec;
        let tokens = spec.conf.get(hadoop::DELEGATION_TOKENS).map(|tokens| BASE64_STANDARD.decode(tokens));
        let launch = MasterLaunch { application: self.submitted.clone(), work };
        let submission = yarn::Submission {
            application: &self.new,
            name: &spec.name,
            queue: if spec.queue.is_empty() { "default" } else { &spec.queue },
            conf: &deployment.conf,
            driver: deployment.is_cluster_mode().then_some(spec.driver),
            max_attempts: self
                .submitted
                .max_attempts
                .map_or_else(|| self.submitted.hadoop.max_attempts(&deployment.conf), Ok)?,
            programs: &self.submitted.programs,
            delegation_tokens: &tokens.transpose().map_err(Failure::usage)?.unwrap_or_default(),
            variables: driver_launch::variables(deployment),
            launch: &serde_json::to_vec(&launch).map_err(Failure::usage)?,
        };
        retry(FAILOVER_PATIENCE, async || self.resource_manager.submit(&submission).await).await?;
        self.began = Instant::now();

        let report = self.report_when(|report| report.state != ApplicationState::Submitted).await?;
        if let ApplicationState::Ended(Outcome::Failed(cause)) = report.state {
            return Err(Failure::new(Exit::Unschedulable, format!("YARN refuses: {cause}")));
        }
        // Airflow reads the id, also with `--quiet`.
        note(&format!("submitted {} to the queue {}", self.new.id, report.queue));
        Ok(())
    }

    async fn report_when(&mut self, mut is_due: impl FnMut(&Report) -> bool) -> Result<Report, Failure> {
        let id = self.new.id;
        let since = Instant::now();
        let mut told = String::new();
        loop {
            let report = retry(FOLLOW_PATIENCE, async || self.resource_manager.report(id).await).await?;
            if is_due(&report) {
                return Ok(report);
            }

            let is_overdue = report.state == ApplicationState::Accepted && since.elapsed() >= LONG_WAIT;
            if is_overdue && !self.quiet && !report.diagnostics.is_empty() && report.diagnostics != told {
                note(&format!("waiting for YARN: {}", report.diagnostics));
                told = report.diagnostics;
            }
            tokio::time::sleep((since.elapsed() / 30).clamp(LOOK_MIN, LOOK_MAX)).await;
        }
    }

    fn result(&self, report: &Report) -> Result<Exit, Failure> {
        let id = self.new.id;
        match &report.state {
            ApplicationState::Ended(Outcome::Succeeded) => Ok(Exit::Success),
            ApplicationState::Ended(Outcome::Killed(cause)) => {
                Err(Failure::new(Exit::Killed, format!("{id} was killed: {cause}")))
            }
            _ => {
                Err(Failure::new(Exit::ApplicationFailed, format!("{id} has failed: {}", report.diagnostics))
                    .hint(format!("yarn logs -applicationId {id}")))
            }
        }
    }

    /// Deletes what applications have left that were killed with nobody waiting for them. Failing to costs only space.
    async fn delete_abandoned_files(&mut self) {
        for entry in self.store.list(&self.staging).unwrap_or_default() {
            let Ok(id) = entry.name.parse() else { continue };
            let directory = format!("{}/{}", self.staging, entry.name);
            let is_abandoned = match self.resource_manager.report(id).await {
                Ok(report) => matches!(report.state, ApplicationState::Ended(_)),
                Err(ManagerError::NotFound(_)) => {
                    let newest = self
                        .store
                        .list(&directory)
                        .ok()
                        .and_then(|files| files.iter().map(|file| file.modified_ms).max());
                    newest.is_some_and(|time| now_ms() as i64 - time > UNKNOWN_STAGING_AGE_MS)
                }
                Err(_) => false,
            };
            if is_abandoned {
                let _ = self.store.delete(&directory);
            }
        }
    }

    /// Submits the application master of client mode. `settings` are the driver's, which get the tokens that YARN renews.
    pub async fn for_client(
        deployment: &mut Deployment,
        keys: &Keys,
        settings: &mut Settings,
    ) -> Result<Self, Failure> {
        let mut application = Self::prepare(deployment).await?;
        let login = &deployment.settings.spec.conf;
        if !login.contains_key(hadoop::keytab::KEYTAB) {
            let passed_on = [user_setting(), hadoop::DELEGATION_TOKENS.to_owned()];
            settings.spec.conf.extend(
                passed_on.into_iter().filter_map(|key| login.get(&key).map(|value| (key, value.clone()))),
            );
        }

        let work = MasterWork::Coordinate {
            conf: deployment.conf.clone(),
            store: deployment.store()?,
            keys: keys.cluster.clone(),
        };
        application.submit(deployment, work).await?;
        Ok(application)
    }

    pub async fn addresses(&mut self) -> Result<Addresses, Failure> {
        let mut interrupts = Interrupts::new()?;
        let report = tokio::select! {
            report = self.report_when(|report| report.state != ApplicationState::Accepted) => report?,
            () = interrupts.recv() => return Err(Failure::new(Exit::Interrupted, "interrupted before the application had started")),
        };
        match report.state {
            ApplicationState::Running => Ok(Addresses {
                master: MasterUrl::new(&report.host, report.port).to_string(),
                ui_url: report.ui_url,
            }),
            _ => Err(self.result(&report).err().unwrap_or_else(|| Failure::quiet(Exit::ApplicationFailed))),
        }
    }

    pub async fn lost(&mut self) -> Failure {
        // The driver hears of an end by its master, if that was still there. Its own words and exit code say more.
        const DRIVER_PATIENCE: Duration = Duration::from_secs(3);
        let ended = self.report_when(|report| matches!(report.state, ApplicationState::Ended(_))).await;
        match ended.and_then(|report| self.result(&report)) {
            Ok(_) => std::future::pending().await,
            Err(failure) => {
                tokio::time::sleep(DRIVER_PATIENCE).await;
                failure
            }
        }
    }

    /// The application master unregisters when the driver has ended. Without a driver it has to be killed.
    pub async fn finish(mut self, outcome: &Outcome, has_driver_run: bool) -> Explanation {
        let has_ended = |report: &Report| matches!(report.state, ApplicationState::Ended(_));
        let patience = if has_driver_run { END_PATIENCE } else { Duration::ZERO };
        let Ok(Ok(report)) = tokio::time::timeout(patience, self.report_when(has_ended)).await else {
            if let Err(error) = self.resource_manager.kill(self.new.id).await {
                warn(
                    &format!("cannot kill {}: {error}", self.new.id),
                    "it ends by itself without its driver",
                );
            }
            return Explanation::Nothing;
        };

        match (outcome, report.state) {
            // The application master has ended the application, and only YARN has its reason.
            (Outcome::Killed(_), ApplicationState::Ended(Outcome::Failed(cause))) => {
                Explanation::Cause(cause)
            }
            (_, ApplicationState::Ended(Outcome::Failed(cause))) => Explanation::in_diagnostics(&cause),
            _ => Explanation::Nothing,
        }
    }
}

pub async fn run_driver_container(
    deployment: &mut Deployment,
    mut submission: Submission,
    waits: bool,
) -> Result<Exit, Failure> {
    // A missing file is reported before YARN hears of anything.
    DriverLaunch::new(&mut submission.clone(), DRIVER_DIRECTORY, |_| Ok(String::new()))?;
    let mut application = Application::prepare(deployment).await?;
    let staging = format!("{}/{}", application.staging, application.new.id);

    let ui_token = UiToken::of(deployment)?;
    let mut launch = DriverLaunch::new(&mut submission, DRIVER_DIRECTORY, |_| Ok(staging.clone()))?;
    launch.add_settings(deployment, &ui_token, BTreeMap::new());
    let DriverLaunch { arguments, files, uploads } = launch;
    let staged = (!uploads.is_empty()).then_some(staging);
    let files = files.into_iter().map(|(path, content)| (path, BASE64_STANDARD.encode(content))).collect();

    let submitted = match application.store.copy(&uploads) {
        Ok(()) => {
            application
                .submit(deployment, MasterWork::Drive { arguments, files, staged: staged.clone() })
                .await
        }
        Err(failure) => Err(failure),
    };
    let result = match submitted {
        Ok(()) => {
            application.delete_abandoned_files().await;
            if !waits {
                return Ok(Exit::Success);
            }
            follow(deployment, &mut application, &ui_token).await
        }
        Err(failure) => Err(failure),
    };

    // A driver that has succeeded has deleted them. One that YARN cannot be asked about may still need them.
    let is_over = result.as_ref().is_err_and(|failure| failure.exit != Exit::Unreachable);
    if let Some(Err(failure)) = staged.filter(|_| is_over).map(|staged| application.store.delete(&staged)) {
        warn(&failure.message, &failure.hint);
    }
    result
}

async fn follow(
    deployment: &Deployment,
    application: &mut Application,
    ui_token: &UiToken,
) -> Result<Exit, Failure> {
    let id = application.new.id;
    let mut running = 0;
    loop {
        let is_news = |report: &Report| match report.state {
            ApplicationState::Running => report.attempt != running,
            ApplicationState::Ended(_) => true,
            _ => false,
        };
        let report = application.report_when(is_news).await?;
        if report.state != ApplicationState::Running {
            let result = application.result(&report)?;
            let time = crate::display::duration(application.began.elapsed());
            deployment.note(&format!("finished in {time}; `yarn logs -applicationId {id}` shows its output"));
            return Ok(result);
        }

        running = report.attempt;
        let again = if running > 1 { format!(" again, as attempt {running},") } else { String::new() };
        deployment.note(&format!(
            "the driver runs{again} on {}; `yarn application -kill {id}` stops it, and Ctrl-C does not",
            report.host
        ));
        deployment.note(&ui_token.invitation(&report.ui_url));
    }
}

pub async fn kill_or_describe(deployment: &Deployment, id: &str, kills: bool) -> Result<String, Failure> {
    let id: ApplicationId = id.parse()?;
    let mut resource_manager = resource_manager(deployment, &hadoop_conf(deployment)?)?;
    if kills {
        resource_manager.kill(id).await?;
    }

    let report = resource_manager.report(id).await?;
    let state = match report.state {
        ApplicationState::Submitted => "SUBMITTED",
        ApplicationState::Accepted => "ACCEPTED",
        ApplicationState::Running => "RUNNING",
        ApplicationState::Ended(Outcome::Succeeded) => "SUCCEEDED",
        ApplicationState::Ended(Outcome::Failed(_)) => "FAILED",
        ApplicationState::Ended(Outcome::Killed(_)) => "KILLED",
    };
    Ok(format!("{id}: {state}\n{}", report.diagnostics))
}
