//! What a container is started with, and what it finds when it has started.

use super::messages::{
    self, ApplicationAcl, ContainerLaunchContext, LocalResource, NamedLocalResource, Variable,
};
use crate::{ENTRYPOINT, ManagerError, SparkConf};
use hadoop_native::security::user::{Credentials, SerializedFormat, Token};
use serde::{Deserialize, Serialize};
use std::path::Path;

/// In a container's working directory.
pub const PROGRAMS_DIRECTORY: &str = "__firesteel__";

const TOKEN_FILE: &str = "HADOOP_TOKEN_FILE_LOCATION";
/// The name of our secret among a container's credentials. YARN logs a container's environment, but not these.
const LAUNCH_SECRET: &str = "firesteel.launch";
const MASTER_TOKEN: &str = "YARN_AM_RM_TOKEN";
/// By default YARN also limits virtual memory, and the allocator of the engine and of PyArrow reserves a GiB in each process.
const SMALL_RESERVATIONS: (&str, &str) = ("MIMALLOC_ARENA_RESERVE", "64MiB");

/// The five programs, as a tar file that nodes unpack once and keep.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ProgramsArchive {
    pub url: String,
    pub bytes: u64,
    pub modified_ms: i64,
}

impl ProgramsArchive {
    fn resource(&self) -> NamedLocalResource {
        let (scheme, rest) = self.url.split_once("://").unwrap_or(("file", &self.url));
        let (authority, file) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (user_info, address) =
            authority.rsplit_once('@').map_or((None, authority), |(user, rest)| (Some(user), rest));
        let port = address.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
        let (host, port) = port.unwrap_or((address, -1));

        let resource = messages::Url {
            scheme: scheme.to_owned(),
            host: (!host.is_empty()).then(|| host.to_owned()),
            port,
            file: file.to_owned(),
            user_info: user_info.map(str::to_owned),
        };
        let value = LocalResource {
            resource,
            size: self.bytes.try_into().unwrap_or(i64::MAX),
            timestamp: self.modified_ms,
            resource_type: messages::ARCHIVE,
            // A public file needs a home that everybody may enter.
            visibility: messages::PRIVATE,
        };
        NamedLocalResource { key: PROGRAMS_DIRECTORY.to_owned(), value }
    }
}

/// `role` is the word behind [`ENTRYPOINT`]. `launch` is the document that it reads.
pub(super) fn context(
    role: &str,
    launch: &[u8],
    programs: &ProgramsArchive,
    tokens: &[Token],
    variables: impl IntoIterator<Item = (String, String)>,
    conf: &SparkConf,
) -> ContainerLaunchContext {
    let mut credentials = Credentials::new();
    for (index, token) in tokens.iter().enumerate() {
        credentials.add_token(format!("firesteel.{index}"), token.clone());
    }
    credentials.add_secret_key(LAUNCH_SECRET, launch.to_vec());

    let (name, value) = SMALL_RESERVATIONS;
    let variables = [(name.to_owned(), value.to_owned())].into_iter().chain(variables);
    let command = format!(
        "exec ./{PROGRAMS_DIRECTORY}/submit {ENTRYPOINT} {role} 1><LOG_DIR>/stdout 2><LOG_DIR>/stderr"
    );
    ContainerLaunchContext {
        local_resources: vec![programs.resource()],
        tokens: credentials.to_bytes(SerializedFormat::Writable),
        environment: variables.map(|(key, value)| Variable { key, value }).collect(),
        command: vec![command],
        application_acls: vec![
            acl(conf, messages::VIEW_APP, "spark.ui.view.acls"),
            acl(conf, messages::MODIFY_APP, "spark.modify.acls"),
        ],
    }
}

/// Users, a blank, and groups. The application's owner needs no entry.
fn acl(conf: &SparkConf, access_type: i32, setting: &str) -> ApplicationAcl {
    let names = |suffix: &str| {
        let own = conf.list(&format!("{setting}{suffix}")).collect::<Vec<_>>();
        [own, conf.list(&format!("spark.admin.acls{suffix}")).collect()].concat()
    };
    let (users, groups) = (names(""), names(".groups"));
    let is_open = users.contains(&"*") || groups.contains(&"*");
    let acl = if is_open { "*".to_owned() } else { format!("{} {}", users.join(","), groups.join(",")) };
    ApplicationAcl { access_type, acl }
}

/// The file of tokens and secrets that the NodeManager gives a container.
pub struct ContainerCredentials(Credentials);

impl ContainerCredentials {
    pub const VARIABLE: &str = TOKEN_FILE;

    /// Those of the container that this process runs in.
    pub fn own_file() -> Result<String, ManagerError> {
        std::env::var(TOKEN_FILE).map_err(|_| {
            ManagerError::InvalidSetting(format!("this is no container of YARN: {TOKEN_FILE} is not set"))
        })
    }

    pub fn read(file: &str) -> Result<Self, ManagerError> {
        let unreadable = |error| {
            ManagerError::InvalidSetting(format!(
                "cannot read the container's credentials in {file}: {error}"
            ))
        };
        Credentials::read_token_file(Path::new(file)).map(Self).map_err(unreadable)
    }

    /// Empty if Firesteel has not started this container.
    pub fn launch(&self) -> &[u8] {
        self.0.secret_key(LAUNCH_SECRET).unwrap_or_default()
    }

    pub(super) fn master_token(&self) -> Result<Token, ManagerError> {
        let token = self.0.tokens().iter().find(|token| token.kind() == MASTER_TOKEN).cloned();
        token.ok_or_else(|| ManagerError::InvalidSetting(format!("this container has no {MASTER_TOKEN}")))
    }

    /// A node needs them to fetch the programs.
    pub(super) fn delegation_tokens(&self) -> Vec<Token> {
        self.0.tokens().iter().filter(|token| token.kind() != MASTER_TOKEN).cloned().collect()
    }
}

/// The tokens in the content of a Hadoop token file.
pub(super) fn parse_tokens(file: &[u8]) -> Result<Vec<Token>, ManagerError> {
    if file.is_empty() {
        return Ok(Vec::new());
    }
    let damaged =
        |error| ManagerError::InvalidSetting(format!("the delegation tokens cannot be read: {error}"));
    Ok(Credentials::from_bytes(file).map_err(damaged)?.tokens().to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_comes_apart_as_hadoop_puts_it_together() {
        let parts = |url: &str| {
            let archive = ProgramsArchive { url: url.to_owned(), bytes: 1, modified_ms: 1 };
            let url = archive.resource().value.resource;
            (url.user_info, url.host, url.port, url.file)
        };
        assert_eq!(parts("hdfs://nn:8020/a.tar"), (None, Some("nn".into()), 8020, "/a.tar".into()));
        assert_eq!(
            parts("abfs://box@host/a.tar"),
            (Some("box".into()), Some("host".into()), -1, "/a.tar".into())
        );
        assert_eq!(parts("file:///a.tar"), (None, None, -1, "/a.tar".into()));
    }
}
