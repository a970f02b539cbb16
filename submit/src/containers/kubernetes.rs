//! What a submission does on Kubernetes: makes the driver's pod and follows it, or starts the coordinator beside the driver.

use super::coordinator::{ChildCoordinator, Launch, ManagerLaunch};
use super::driver_launch::{self, DriverLaunch};
use super::keys::{Keys, UiToken};
use super::{APPLICATION_ID, Deployment};
use crate::cli::Submission;
use crate::exit::{Exit, Failure, note, warn};
use crate::run::kerberos::{self, Tokens};
use firesteel_common::{Secret, names_a_secret};
use firesteel_managers::allocator::OBSTACLE_PATIENCE;
use firesteel_managers::kubernetes::{
    self, ApiServer, CONF_DIRECTORY, DRIVER_ADDRESS, DRIVER_POD_NAME, DriverPod, DriverRequest, DriverState,
    EXECUTOR_TEMPLATE, ExecutorPods, Login, UPLOAD_PATH,
};
use firesteel_managers::{ContainerState, ManagerError, SparkConf, retry};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::{IpAddr, TcpListener, UdpSocket};
use std::time::{Duration, Instant};

/// Tells the driver's pod what the submitter has uploaded for it.
pub const STAGED_FILES: &str = "FIRESTEEL_STAGED_FILES";

const DEFAULT_UI_PORT: u16 = 4040;
/// A new pod's network may need a moment.
const CONNECT_PATIENCE: Duration = Duration::from_secs(10);
/// An API server is away for minutes during an upgrade.
const FOLLOW_PATIENCE: Duration = Duration::from_secs(900);
const LOOK_MIN: Duration = Duration::from_millis(250);
const LOOK_MAX: Duration = Duration::from_secs(2);
const EVENTS_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Serialize, Deserialize)]
pub struct CoordinatorLaunch {
    master: String,
    login: Login,
    /// At which executors reach the master.
    host: String,
}

impl CoordinatorLaunch {
    /// It listens on all addresses, because `kubectl port-forward` comes by loopback.
    pub fn master_flags(&self, conf: &SparkConf) -> Result<Vec<String>, Failure> {
        let everywhere = if self.host.contains(':') { "::" } else { "0.0.0.0" };
        let bind = conf.get("spark.driver.bindAddress").unwrap_or(everywhere);
        let ui_port = conf.whole_number("spark.ui.port")?.unwrap_or(DEFAULT_UI_PORT);
        Ok(vec![
            format!("--host={bind}"),
            format!("--advertise-host={}", self.host),
            format!("--port={}", conf.whole_number::<u16>("spark.driver.port")?.unwrap_or(0)),
            format!("--webui-port={}", if TcpListener::bind((bind, ui_port)).is_ok() { ui_port } else { 0 }),
            format!("--first-application-number={}", rand::random_range(100_000_000..1_000_000_000u64)),
        ])
    }

    pub async fn connect(&self, conf: &SparkConf, worker_launch: &Secret) -> Result<ExecutorPods, Failure> {
        let api = ApiServer::new(&self.master, conf, self.login).await?;
        let pods = retry(CONNECT_PATIENCE, async || {
            ExecutorPods::new(api.clone(), conf.clone(), worker_launch).await
        })
        .await?;
        if pods.has_keys_in_pods() {
            warn(
                "the driver may not create a Secret, so whoever can read the executors' pods can join this application and see its data",
                "let its role create and delete secrets",
            );
        }
        Ok(pods)
    }
}

/// As Spark's, which Airflow looks for.
fn new_application_id() -> String {
    format!("spark-{:032x}", rand::random::<u128>())
}

fn check_executors(conf: &SparkConf) -> Result<Option<String>, Failure> {
    let template = ExecutorPods::read_template(conf)?;
    ExecutorPods::check(conf, template.as_deref())?;
    Ok(template)
}

/// The address from which this machine reaches the API server. No packet is sent to find it.
fn own_address(api: &ApiServer) -> Option<IpAddr> {
    let server = api.address()?;
    let socket = UdpSocket::bind((if server.is_ipv6() { "::" } else { "0.0.0.0" }, 0)).ok()?;
    socket.connect(server).ok()?;
    socket.local_addr().ok().map(|address| address.ip()).filter(|address| !address.is_loopback())
}

pub async fn start_coordinator(
    deployment: &mut Deployment,
    keys: &Keys,
) -> Result<ChildCoordinator, Failure> {
    let container = deployment.container.clone();
    let conf = &mut deployment.conf;
    // A shared file of settings must not give two applications the same pods.
    if container.is_none() || conf.get(APPLICATION_ID).is_none() {
        conf.set(APPLICATION_ID, new_application_id());
    }
    check_executors(conf)?;

    let login = if container.is_some() { Login::DriverPod } else { Login::ClientMode };
    let api = ApiServer::new(&deployment.master, conf, login).await?;
    // A pod's address needs no DNS, and its Service has no endpoint before the pod is ready.
    let of_pod = std::env::var(DRIVER_ADDRESS).ok().filter(|_| container.is_some());
    let named = || conf.get("spark.driver.host").map(str::to_owned);
    let host = of_pod.or_else(named).or_else(|| Some(own_address(&api)?.to_string())).ok_or_else(|| {
        Failure::usage(format!("cannot tell at which address the pods of {} reach this machine", api.url()))
            .hint("give --conf spark.driver.host=ADDRESS, or use --deploy-mode cluster")
    })?;
    conf.set("spark.driver.host", &host);

    let launch = Launch {
        conf: conf.clone(),
        store: deployment.store()?,
        keys: keys.cluster.clone(),
        scratch: container.as_ref().map(|container| container.scratch.clone()),
        staged: container.and_then(|container| container.staged),
        manager: ManagerLaunch::Kubernetes(CoordinatorLaunch {
            master: deployment.master.clone(),
            login,
            host,
        }),
    };
    ChildCoordinator::start(&launch).await
}

/// Names the application and its pods, in the submitter's settings and in those that are returned for the driver.
fn name_pods(deployment: &mut Deployment, submission: &Submission) -> BTreeMap<String, String> {
    let prefix = format!(
        "{}-{:016x}",
        kubernetes::pod_name_prefix(&deployment.settings.spec.name),
        rand::random::<u64>()
    );
    let conf = &mut deployment.conf;
    conf.set(APPLICATION_ID, new_application_id());
    conf.set("spark.kubernetes.resource.type", if submission.is_jar() { "java" } else { "python" });
    conf.0.entry(DRIVER_POD_NAME.to_owned()).or_insert(format!("{prefix}-driver"));
    conf.0.entry("spark.kubernetes.executor.podNamePrefix".to_owned()).or_insert(prefix);

    let is_for_driver = |key: &str| key == APPLICATION_ID || key.starts_with("spark.kubernetes.");
    conf.0
        .iter()
        .filter(|(key, _)| is_for_driver(key))
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}

pub async fn run_driver_pod(
    deployment: &mut Deployment,
    mut submission: Submission,
    waits: bool,
) -> Result<Exit, Failure> {
    let mut more = name_pods(deployment, &submission);
    let executor_template = check_executors(&deployment.conf)?;
    let spec = &mut deployment.settings.spec;
    // The submitter's own login stays here.
    more.retain(|key, _| !key.starts_with("spark.kubernetes.authenticate.submission."));
    spec.conf.retain(|key, _| !key.starts_with("spark.kubernetes.authenticate.submission."));
    if !spec.conf.get("spark.kerberos.keytab").is_some_and(|path| path.starts_with("local:")) {
        kerberos::log_in(&mut spec.conf, Tokens::ForUser)?;
    }

    let store = deployment.store()?.with_umask("077");
    let id = deployment.conf.get(APPLICATION_ID).unwrap_or_default().to_owned();
    let staging = deployment
        .conf
        .get(UPLOAD_PATH)
        .map(|path| format!("{}/firesteel-upload-{id}", store.qualified(path)));
    let mut launch = DriverLaunch::new(&mut submission, CONF_DIRECTORY, |file| {
        staging.clone().ok_or_else(|| {
            Failure::usage(format!("{file} is too large to travel with the driver's pod")).hint(format!(
                "give --conf {UPLOAD_PATH}=s3a://BUCKET/PATH, or name a file of the image as local:///PATH"
            ))
        })
    })?;
    let staged = staging.filter(|_| !launch.uploads.is_empty());
    if let Some(template) = executor_template {
        launch.files.insert("executor-pod.yaml".to_owned(), template.into_bytes());
        more.insert(EXECUTOR_TEMPLATE.to_owned(), format!("{CONF_DIRECTORY}/executor-pod.yaml"));
    }
    let ui_token = UiToken::of(deployment)?;
    launch.add_settings(deployment, &ui_token, more);

    let mut variables = driver_launch::variables(deployment);
    variables.retain(|(name, _)| deployment.conf.get(&format!("{}{name}", kubernetes::DRIVER_ENV)).is_none());
    variables.extend(staged.clone().map(|staged| (STAGED_FILES.to_owned(), staged)));
    let DriverLaunch { arguments, files, uploads } = launch;
    let request = DriverRequest {
        conf: &deployment.conf,
        size: deployment.settings.spec.driver,
        arguments,
        variables,
        files,
    };

    let result = match create(deployment, &request, || store.copy(&uploads)).await {
        Ok(pod) => {
            announce(&pod, &id);
            if !waits {
                return Ok(Exit::Success);
            }
            let result = follow(deployment, &pod, &ui_token).await;
            if result.as_ref().is_err_and(|failure| failure.exit == Exit::Unreachable) {
                return result;
            }
            if result.is_err()
                && deployment.conf.flag("spark.kubernetes.executor.deleteOnTermination")? != Some(false)
            {
                // They end by themselves, too.
                let _ = pod.delete_executors(&id).await;
            }
            // Airflow fails a task unless it reads this.
            note(&format!("exit code: {}", result.as_ref().unwrap_or_else(|failure| &failure.exit).code()));
            result
        }
        Err(failure) => Err(failure),
    };

    // The driver deletes them, too, but it may not have run, or may only read there.
    if let Some(Err(failure)) = staged.map(|staged| store.delete(&staged)) {
        warn(&failure.message, &failure.hint);
    }
    result
}

async fn create(
    deployment: &Deployment,
    request: &DriverRequest<'_>,
    upload: impl FnOnce() -> Result<(), Failure>,
) -> Result<DriverPod, Failure> {
    request.pod(true)?;
    let api = ApiServer::new(&deployment.master, &deployment.conf, Login::Submission).await?;
    let has_secret = request.may_use_secret(&api).await?;
    let secret = deployment
        .settings
        .spec
        .conf
        .keys()
        .find(|key| !key.starts_with("spark.kubernetes.") && names_a_secret(key));
    if let Some(key) = secret.filter(|_| !has_secret) {
        warn(
            &format!(
                "this login may not create a Secret, so the settings go into a ConfigMap, with {}",
                crate::display::one_line(key)
            ),
            "let it create secrets, or give the driver its keys with spark.kubernetes.driver.secretKeyRef",
        );
    }

    upload()?;
    Ok(request.create(api, has_secret).await?)
}

/// Airflow reads the pod's name and the application's id in these forms, also with `--quiet`.
fn announce(pod: &DriverPod, application_id: &str) {
    note(&format!("pod name: {}", pod.name));
    note(&format!("spark-app-selector -> {application_id}, submission ID {}", pod.submission_id()));
}

async fn follow(deployment: &Deployment, pod: &DriverPod, ui_token: &UiToken) -> Result<Exit, Failure> {
    let kubectl = format!("kubectl --namespace {}", pod.namespace());
    let logs = format!("{kubectl} logs {}", pod.name);
    let began = Instant::now();
    let mut events_read = began;
    let mut error_since = None;
    let mut told = String::new();
    loop {
        let seen = match retry(FOLLOW_PATIENCE, async || pod.state().await).await {
            Err(ManagerError::NotFound(_)) => return Err(deleted(pod)),
            seen => seen?,
        };
        let news = match &seen.state {
            ContainerState::Ended { .. } if seen.exit_code == Some(0) => return Ok(Exit::Success),
            ContainerState::Ended { .. } if seen.is_deleted => return Err(deleted(pod)),
            ContainerState::Ended { cause, .. } => return Err(failed(&seen, cause).hint(logs)),
            ContainerState::Running => {
                let port = deployment.conf.whole_number("spark.ui.port")?.unwrap_or(DEFAULT_UI_PORT);
                let pages =
                    format!("https://localhost:{port} after `{kubectl} port-forward {} {port}`", pod.name);
                Some(format!(
                    "the driver runs until it ends or its pod is deleted; `{logs}` shows its output\n{}",
                    ui_token.invitation(&pages)
                ))
            }
            ContainerState::Pending(Some(obstacle)) => {
                if obstacle.is_error
                    && error_since.get_or_insert_with(Instant::now).elapsed() >= OBSTACLE_PATIENCE
                {
                    // Otherwise it could still start, long after its failure was reported.
                    pod.delete().await?;
                    return Err(Failure::new(Exit::Unschedulable, &obstacle.cause));
                }
                (error_since.is_none() || !told.contains("cannot start")).then(|| obstacle.cause.clone())
            }
            ContainerState::Pending(None) if events_read.elapsed() >= EVENTS_INTERVAL => {
                events_read = Instant::now();
                pod.warning(&seen).await
            }
            ContainerState::Pending(None) => None,
        };

        if let Some(news) = news.filter(|news| *news != told) {
            news.lines().for_each(|line| deployment.note(line));
            told = news;
        }
        tokio::time::sleep((began.elapsed() / 30).clamp(LOOK_MIN, LOOK_MAX)).await;
    }
}

fn deleted(pod: &DriverPod) -> Failure {
    Failure::new(Exit::Killed, format!("the pod {} was deleted", pod.name))
}

fn failed(seen: &DriverState, cause: &str) -> Failure {
    let code = seen.exit_code.and_then(|code| i32::try_from(code).ok());
    Failure::new(code.map_or(Exit::ApplicationFailed, Exit::of_program), cause)
}

/// `id` is `NAMESPACE:POD`, or the pod alone.
pub async fn kill_or_describe(deployment: &Deployment, id: &str, kills: bool) -> Result<String, Failure> {
    let mut api = ApiServer::new(&deployment.master, &deployment.conf, Login::Submission).await?;
    let (namespace, name) = id.split_once(':').unwrap_or((&api.namespace, id));
    let name = name.to_owned();
    api.namespace = namespace.to_owned();

    let pod = DriverPod::named(api, &name);
    let seen = pod.state().await?;
    if kills {
        pod.delete().await?;
        return Ok(format!("the pod {name} is deleted"));
    }
    let details = match seen.state {
        ContainerState::Pending(obstacle) => {
            format!("phase: Pending\n{}", obstacle.map(|obstacle| obstacle.cause).unwrap_or_default())
        }
        ContainerState::Running => "phase: Running".to_owned(),
        ContainerState::Ended { .. } if seen.exit_code == Some(0) => "phase: Succeeded".to_owned(),
        ContainerState::Ended { cause, .. } => format!("phase: Failed\n{cause}"),
    };
    Ok(format!("pod name: {name}\n{details}"))
}
