//! Calls to a NodeManager, or to whichever ResourceManager is active.

use crate::{ManagerError, SparkConf};
use firesteel_common::with_hint;
use hadoop_native::HadoopError;
use hadoop_native::config::Configuration;
use hadoop_native::rpc::{RpcConnection, RpcConnectionSettings};
use hadoop_native::security::user::Token;
use hadoop_native::security::{ClientAuth, KerberosCredentials, KerberosServerPrincipal};
use prost::Message;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// Hadoop's own limit is two minutes, which a standby ResourceManager could use better.
const CALL_TIMEOUT: Duration = Duration::from_secs(20);

/// Of `core-site.xml` and `yarn-site.xml`, what a client of YARN reads. It has no secrets.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct HadoopConf(SparkConf);

#[derive(Debug, Clone)]
pub struct Keytab {
    pub principal: String,
    pub path: String,
}

impl HadoopConf {
    /// Of two settings with one name the later counts.
    pub fn new(settings: impl IntoIterator<Item = (String, String)>) -> Self {
        const KEPT: [&str; 9] = [
            "hadoop.rpc.protection",
            "hadoop.security.authentication",
            "ipc.client.fallback-to-simple-auth-allowed",
            "yarn.resourcemanager.address",
            "yarn.resourcemanager.am.max-attempts",
            "yarn.resourcemanager.ha.",
            "yarn.resourcemanager.hostname",
            "yarn.resourcemanager.principal",
            "yarn.resourcemanager.scheduler.address",
        ];
        let kept = settings.into_iter().filter(|(key, _)| KEPT.iter().any(|start| key.starts_with(start)));
        let mut conf = SparkConf::from_iter(kept);
        if let Some(login) = conf.0.get_mut("hadoop.security.authentication") {
            login.make_ascii_lowercase();
        }
        Self(conf)
    }

    pub fn names_resource_manager(&self) -> bool {
        self.0.0.keys().any(|key| key.contains(".address") || key.contains(".hostname"))
    }

    pub fn has_standby(&self) -> bool {
        self.client_addresses().len() > 1
    }

    pub fn needs_kerberos(&self) -> bool {
        self.0.get("hadoop.security.authentication") == Some("kerberos")
    }

    /// The ResourceManager renews an application's delegation tokens, and has to be named in them for that.
    pub fn renewer(&self) -> Option<String> {
        let address = self.client_addresses().into_iter().next()?;
        let (host, _) = address.rsplit_once(':')?;
        Some(self.0.get("yarn.resourcemanager.principal")?.replace("_HOST", &host.to_ascii_lowercase()))
    }

    /// How often YARN starts an application master at most.
    pub fn max_attempts(&self, conf: &SparkConf) -> Result<i32, ManagerError> {
        let of_cluster = self.0.whole_number("yarn.resourcemanager.am.max-attempts")?.unwrap_or(2);
        let asked = conf.whole_number::<i32>("spark.yarn.maxAppAttempts")?.filter(|asked| *asked > 0);
        Ok(asked.map_or(of_cluster, |asked| asked.min(of_cluster)))
    }

    pub(super) fn client_addresses(&self) -> Vec<String> {
        self.addresses("address", 8032)
    }

    pub(super) fn scheduler_addresses(&self) -> Vec<String> {
        self.addresses("scheduler.address", 8030)
    }

    fn addresses(&self, service: &str, default_port: u16) -> Vec<String> {
        let setting = |name: &str, id: &str| self.0.get(&format!("yarn.resourcemanager.{name}{id}"));
        let address = |id: &str| match setting(service, id).or(setting("hostname", id)).unwrap_or("localhost")
        {
            address if address.contains(':') => address.to_owned(),
            host => format!("{host}:{default_port}"),
        };
        match self.0.flag("yarn.resourcemanager.ha.enabled") {
            Ok(Some(true)) => {
                self.0.list("yarn.resourcemanager.ha.rm-ids").map(|id| address(&format!(".{id}"))).collect()
            }
            _ => vec![address("")],
        }
    }

    fn server_principal(&self) -> Option<KerberosServerPrincipal> {
        let setting = |name: &str| self.0.get(name).map(str::to_owned);
        let pattern = setting("yarn.resourcemanager.principal.pattern").map(KerberosServerPrincipal::Pattern);
        pattern.or(setting("yarn.resourcemanager.principal").map(KerberosServerPrincipal::Configured))
    }
}

#[derive(Clone)]
pub(super) enum Login {
    /// The name counts without Kerberos. With it, the ticket of this process does.
    User(String),
    Keytab(Arc<ClientAuth>),
    Token(Token),
}

impl Login {
    pub fn with_keytab(keytab: Keytab) -> Result<Self, ManagerError> {
        let credentials = KerberosCredentials::new(Some(keytab.principal), Some(keytab.path), None);
        let credentials = credentials.map_err(|error| ManagerError::InvalidSetting(error.to_string()))?;
        Ok(Self::Keytab(ClientAuth::new(credentials.unwrap_or_default())))
    }
}

/// One protocol of servers that stand in for each other.
pub(super) struct Service {
    conf: HadoopConf,
    protocol: &'static str,
    addresses: Vec<String>,
    /// It counts from the next connection on.
    pub login: Login,
    /// To the first address.
    connection: Option<RpcConnection<()>>,
}

/// A call's failure, with the class of the Java exception if the server has raised one.
pub(super) struct CallError {
    pub exception: String,
    pub error: ManagerError,
}

impl From<CallError> for ManagerError {
    fn from(failure: CallError) -> Self {
        failure.error
    }
}

impl Service {
    pub fn new(conf: &HadoopConf, protocol: &'static str, addresses: Vec<String>, login: Login) -> Self {
        Self { conf: conf.clone(), protocol, addresses, login, connection: None }
    }

    pub fn replace_login(&mut self, login: Login) {
        self.login = login;
        self.connection = None;
    }

    /// Tries each address once. Each of YARN's calls may be repeated.
    pub async fn call<R: Message + Default>(
        &mut self,
        method: &str,
        request: &impl Message,
    ) -> Result<R, CallError> {
        let request = request.encode_length_delimited_to_vec();
        let mut causes = Vec::new();
        for address in self.addresses.clone() {
            let answer = tokio::time::timeout(CALL_TIMEOUT, self.call_first(method, &request)).await;
            let cause = match answer {
                Ok(Ok(response)) => return Ok(response),
                Ok(Err(HadoopError::IOError(error))) => error.to_string(),
                Ok(Err(error)) if error.to_string().contains("StandbyException") => {
                    "it is on standby".to_owned()
                }
                Ok(Err(error)) => return Err(refusal(&address, error)),
                Err(_) => format!("no answer within {} s", CALL_TIMEOUT.as_secs()),
            };
            causes.push(format!("{address}: {cause}"));
            self.connection = None;
            self.addresses.rotate_left(1);
        }

        let error = ManagerError::Unreachable(format!("cannot reach YARN at {}", causes.join("; ")));
        Err(CallError { exception: String::new(), error })
    }

    async fn call_first<R: Message + Default>(
        &mut self,
        method: &str,
        request: &[u8],
    ) -> Result<R, HadoopError> {
        let connection = match self.connection.take().filter(RpcConnection::is_alive) {
            Some(connection) => connection,
            None => self.connect().await?,
        };
        let response = self.connection.insert(connection).call(method, request).await;
        Ok(R::decode_length_delimited(response.map_err(|error| error.into_error())?)?)
    }

    async fn connect(&self) -> Result<RpcConnection<()>, HadoopError> {
        let address = self.addresses.first().map_or("", String::as_str);
        let mut settings = RpcConnectionSettings {
            protocol: self.protocol,
            token_kind: "RM_DELEGATION_TOKEN",
            token_service: address,
            effective_user: None,
            auth: None,
            token_service_aliases: &[],
            token: None,
            server_principal: self.conf.server_principal(),
        };
        match self.login.clone() {
            // Beside a principal, the library would take the name for that of a proxy user.
            Login::User(name) => settings.effective_user = (!self.conf.needs_kerberos()).then_some(name),
            Login::Keytab(auth) => settings.auth = Some(auth),
            Login::Token(token) => settings.token = Some(token),
        }

        // The files were read where the application was submitted.
        let configuration = Configuration::new(
            Some("/dev/null".to_owned()),
            Some(self.conf.0.0.clone().into_iter().collect()),
        )?;
        RpcConnection::connect(address, settings, None, &configuration, &tokio::runtime::Handle::current())
            .await
    }
}

fn refusal(address: &str, error: HadoopError) -> CallError {
    let (exception, message) = match error {
        HadoopError::RPCError(exception, message) | HadoopError::FatalRPCError(exception, message) => {
            (exception, message)
        }
        error @ (HadoopError::SASLError(_) | HadoopError::GSSAPIError(..) | HadoopError::NoSASLMechanism) => {
            let words = format!("cannot log in to YARN at {address}: {error}");
            let error =
                ManagerError::Forbidden(with_hint(words, "run kinit, or give --principal and --keytab"));
            return CallError { exception: String::new(), error };
        }
        other => (String::new(), other.to_string()),
    };

    let exception = exception.rsplit(['.', '$']).next().unwrap_or_default().to_owned();
    // A stack trace follows the first line.
    let words = format!("YARN refuses: {}", message.lines().next().unwrap_or(&exception));
    let error = match exception.as_str() {
        "ApplicationNotFoundException" | "ApplicationAttemptNotFoundException" | "InvalidToken" => {
            ManagerError::NotFound(words)
        }
        "AccessControlException" | "AuthorizationException" | "SaslException" => {
            ManagerError::Forbidden(words)
        }
        "RetriableException" => ManagerError::Unreachable(words),
        _ => ManagerError::Rejected(words),
    };
    CallError { exception, error }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn conf(settings: &[(&str, &str)]) -> HadoopConf {
        HadoopConf::new(
            settings.iter().map(|(key, value)| (format!("yarn.resourcemanager.{key}"), (*value).to_owned())),
        )
    }

    #[test]
    fn addresses_come_from_host_names_unless_they_are_given() {
        let one =
            conf(&[("hostname", "RM"), ("scheduler.address", "other:1"), ("principal", "yarn/_HOST@R")]);
        assert_eq!(one.client_addresses(), ["RM:8032"]);
        assert_eq!(one.scheduler_addresses(), ["other:1"]);
        assert_eq!(one.renewer().as_deref(), Some("yarn/rm@R"));

        let two =
            conf(&[("ha.enabled", "true"), ("ha.rm-ids", "a, b"), ("hostname.a", "x"), ("address.b", "y:2")]);
        assert_eq!(two.client_addresses(), ["x:8032", "y:2"]);
    }
}
