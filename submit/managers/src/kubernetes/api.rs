//! The few requests to an API server that an application needs. Objects stay JSON, so a pod template keeps fields of any release.

use crate::{ManagerError, SparkConf};
use firesteel_common::with_hint;
use kube::api::{DeleteParams, GetParams, ListParams, PostParams};
use kube::config::KubeConfigOptions;
use kube::core::Request;
use kube::{Client, Config};
use serde_json::Value;
use std::error::Error;
use std::net::{SocketAddr, ToSocketAddrs};
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// Spark has one group of settings for each place that a request can come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Login {
    Submission,
    DriverPod,
    ClientMode,
}

impl Login {
    fn prefix(self) -> &'static str {
        match self {
            Self::Submission => "spark.kubernetes.authenticate.submission.",
            Self::DriverPod => "spark.kubernetes.authenticate.driver.mounted.",
            Self::ClientMode => "spark.kubernetes.authenticate.",
        }
    }
}

/// For one namespace.
#[derive(Clone)]
pub struct ApiServer {
    client: Client,
    url: String,
    login: Login,
    pub namespace: String,
}

/// `master` is `k8s://https://HOST:PORT`, or the same without `https://`.
fn server_url(master: &str) -> String {
    let url = master.trim_start_matches("k8s://").trim_end_matches('/');
    if url.contains("://") { url.to_owned() } else { format!("https://{url}") }
}

fn invalid(message: String) -> ManagerError {
    ManagerError::InvalidSetting(message)
}

async fn kubeconfig(conf: &SparkConf) -> Result<Option<Config>, ManagerError> {
    let context = conf.get("spark.kubernetes.context").map(str::to_owned);
    let is_named = std::env::var_os("KUBECONFIG").is_some_and(|path| !path.is_empty());
    let is_there = std::env::home_dir().is_some_and(|home| home.join(".kube/config").exists());
    if !is_named && !is_there && context.is_none() {
        return Ok(None);
    }

    let loaded = Config::from_kubeconfig(&KubeConfigOptions { context, ..Default::default() }).await;
    let unusable = |error| {
        // A parser's later lines quote the file, which has keys.
        let cause = format!("{error}").lines().next().unwrap_or_default().to_owned();
        invalid(with_hint(
            format!("the kubeconfig cannot be used: {cause}"),
            "kubectl config get-contexts lists its contexts",
        ))
    };
    loaded.map(Some).map_err(unusable)
}

impl ApiServer {
    /// Sends nothing yet. As in Spark, settings come before the kubeconfig's context, and that before a pod's service account.
    pub async fn new(master: &str, conf: &SparkConf, login: Login) -> Result<Self, ManagerError> {
        let in_cluster = Config::incluster().ok();
        let url = match (login, conf.get("spark.kubernetes.driver.master"), &in_cluster) {
            (Login::DriverPod, Some(named), _) => server_url(named),
            (Login::DriverPod, None, Some(config)) => server_url(&config.cluster_url.to_string()),
            _ => server_url(master),
        };
        let uri = url
            .parse()
            .map_err(|_| invalid(format!("{master} is not of the form k8s://https://HOST:PORT")))?;
        let of_user = if login == Login::DriverPod { None } else { kubeconfig(conf).await? };

        let mut config = of_user.or(in_cluster).unwrap_or_else(|| Config::new(Default::default()));
        config.cluster_url = uri;
        config.connect_timeout = Some(CONNECT_TIMEOUT);
        config.read_timeout = Some(READ_TIMEOUT);
        // Callers repeat what is safe to repeat, and say why they wait.
        config.default_retry = false;
        config.accept_invalid_certs |= conf.flag("spark.kubernetes.trust.certificates")? == Some(true);
        apply_login(&mut config, conf, login.prefix());

        let client = Client::try_from(config).map_err(|error| {
            ManagerError::Forbidden(format!(
                "cannot log in to Kubernetes at {url}: {}",
                deepest_cause(&error)
            ))
        })?;
        Ok(Self { client, url, login, namespace: super::namespace(conf).to_owned() })
    }

    pub fn url(&self) -> &str {
        &self.url
    }

    /// `None` if its name does not resolve.
    pub fn address(&self) -> Option<SocketAddr> {
        let authority = self.url.split('/').nth(2)?;
        let with_port = authority.to_socket_addrs().or_else(|_| (authority, 443).to_socket_addrs());
        with_port.ok()?.next()
    }

    fn path(&self, resource: &str) -> Request {
        Request::new(format!("/api/v1/namespaces/{}/{resource}", self.namespace))
    }

    pub(super) async fn create(&self, resource: &str, object: &Value) -> Result<Value, ManagerError> {
        self.post(resource, object, &PostParams::default()).await
    }

    /// Whether the login may make such an object.
    pub(super) async fn may_create(&self, resource: &str, object: &Value) -> Result<bool, ManagerError> {
        match self.post(resource, object, &PostParams { dry_run: true, ..Default::default() }).await {
            Err(ManagerError::Forbidden(_) | ManagerError::QuotaExceeded(_)) => Ok(false),
            answer => answer.map(|_| true),
        }
    }

    async fn post(&self, resource: &str, object: &Value, params: &PostParams) -> Result<Value, ManagerError> {
        let request = self.path(resource).create(params, object.to_string().into_bytes());
        self.client.request(request.map_err(unsendable)?).await.map_err(|error| self.failed(&error))
    }

    pub(super) async fn get(&self, resource: &str, name: &str) -> Result<Value, ManagerError> {
        let request = self.path(resource).get(name, &GetParams::default());
        self.client.request(request.map_err(unsendable)?).await.map_err(|error| self.failed(&error))
    }

    pub(super) async fn list(&self, resource: &str, params: &ListParams) -> Result<Vec<Value>, ManagerError> {
        let request = self.path(resource).list(params).map_err(unsendable)?;
        let mut list: Value = self.client.request(request).await.map_err(|error| self.failed(&error))?;
        Ok(list.get_mut("items").and_then(Value::as_array_mut).map(std::mem::take).unwrap_or_default())
    }

    /// It is no error if the object is gone already.
    pub(super) async fn delete(&self, resource: &str, name: &str) -> Result<(), ManagerError> {
        let request = self.path(resource).delete(name, &DeleteParams::background()).map_err(unsendable)?;
        match self.client.request_text(request).await.map_err(|error| self.failed(&error)) {
            Ok(_) | Err(ManagerError::NotFound(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// The pod's newest warning. Only events say that a volume cannot be mounted, and not every role may read them.
    pub(super) async fn last_warning(&self, pod: &Value) -> Option<String> {
        let selector = format!("involvedObject.uid={},type=Warning", pod["metadata"]["uid"].as_str()?);
        let events = self.list("events", &ListParams::default().fields(&selector)).await.ok()?;
        let newest = events.iter().max_by_key(|event| event["lastTimestamp"].as_str())?;
        Some(format!("{}: {}", newest["reason"].as_str()?, newest["message"].as_str()?))
    }

    fn failed(&self, error: &kube::Error) -> ManagerError {
        let status = match error {
            kube::Error::Api(status) => status,
            kube::Error::Auth(_) => {
                return ManagerError::Forbidden(format!(
                    "cannot log in to Kubernetes: {}",
                    deepest_cause(error)
                ));
            }
            _ => return self.unreachable(&deepest_cause(error)),
        };

        let words = format!("Kubernetes refuses: {}", status.message.trim());
        match status.code {
            401 => ManagerError::Forbidden(with_hint(
                format!("Kubernetes at {} does not accept the login: {}", self.url, status.message),
                "it is that of the kubeconfig's current context, unless spark.kubernetes.context names another",
            )),
            403 if words.contains("exceeded quota") => ManagerError::QuotaExceeded(words),
            403 if words.contains(" cannot ") => {
                ManagerError::Forbidden(with_hint(words, self.way_to_rights()))
            }
            404 => ManagerError::NotFound(words),
            // Two requests have changed a quota at once.
            409 if words.contains("resourcequotas") => ManagerError::Unreachable(words),
            code if firesteel_retry::is_retryable(code) => ManagerError::Unreachable(words),
            _ => ManagerError::Rejected(words),
        }
    }

    fn unreachable(&self, cause: &str) -> ManagerError {
        let words = format!("cannot reach Kubernetes at {}: {cause}", self.url);
        match cause.contains("certificate") {
            true => ManagerError::Forbidden(with_hint(
                words,
                &format!(
                    "the kubeconfig's context has to be this cluster's, or {}caCertFile has to name its authority",
                    self.login.prefix()
                ),
            )),
            false => ManagerError::Unreachable(words),
        }
    }

    fn way_to_rights(&self) -> &'static str {
        match self.login {
            Login::DriverPod => {
                "spark.kubernetes.authenticate.driver.serviceAccountName has to name an account that may create, get, list and delete pods"
            }
            _ => {
                "the login has to be allowed to create, get, list and delete pods in spark.kubernetes.namespace"
            }
        }
    }
}

fn apply_login(config: &mut Config, conf: &SparkConf, prefix: &str) {
    let setting = |name: &str| conf.get(&format!("{prefix}{name}")).map(str::to_owned);
    if let Some(file) = setting("caCertFile") {
        config.root_cert = None;
        config.root_cert_file = Some(file.into());
    }

    let login = kube::config::AuthInfo {
        token: setting("oauthToken").map(Into::into),
        token_file: setting("oauthTokenFile"),
        client_certificate: setting("clientCertFile"),
        client_key: setting("clientKeyFile"),
        ..Default::default()
    };
    if login.token.is_some() || login.token_file.is_some() || login.client_certificate.is_some() {
        config.auth_info = login;
    }
}

fn unsendable(error: kube::core::request::Error) -> ManagerError {
    invalid(format!("spark.kubernetes.namespace or a pod's name is none that Kubernetes allows: {error}"))
}

fn deepest_cause(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), deepest_cause)
}
