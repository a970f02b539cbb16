//! Where a database is and how to log in, from a JDBC URL and the properties beside it.

use crate::error::{Result, invalid, unsupported};
use crate::options::Properties;
use crate::session::SessionOptions;
use crate::{ADDRESS, Dialect, pgpass};
use firesteel_common::Secret;
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use std::fmt;

const CONNECT_SECONDS: u64 = 10;

/// It travels to executors inside operators. Nothing prints its password.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    pub dialect: Dialect,
    pub host: String,
    pub port: u16,
    /// The hosts and ports that are tried after the first.
    pub(crate) fallbacks: Vec<(String, u16)>,
    pub(crate) session: SessionOptions,
    /// For SQLite, the file's absolute path.
    pub database: String,
    pub user: String,
    pub password: Option<Secret>,
    pub tls: TlsMode,
    /// The contents of the PEM files, since executors may not see those.
    pub(crate) root_certificates: Option<String>,
    pub(crate) client_identity: Option<(String, Secret)>,
    /// PostgreSQL's `currentSchema`.
    pub(crate) search_path: Option<String>,
    pub(crate) application_name: String,
    pub(crate) connect_seconds: u64,
    /// 0 for no limit.
    pub(crate) query_seconds: u64,
    /// That of the machine where the application was submitted. Times without a zone are meant in it.
    pub(crate) time_zone: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TlsMode {
    Disable,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

/// `file`'s path, from the directory where the application was submitted.
type Absolute<'a> = &'a dyn Fn(&str) -> String;

impl Endpoint {
    /// Takes the properties that it knows. Those in the URL come first, as with the JDBC drivers.
    pub(crate) fn parse(url: &str, properties: &mut Properties, absolute: Absolute<'_>) -> Result<Self> {
        let usage = || {
            invalid(
                "the url has to be jdbc:postgresql://HOST:PORT/DATABASE, jdbc:mysql://HOST:PORT/DATABASE or jdbc:sqlite:FILE",
            )
        };
        let url = url.trim();
        let (scheme, rest) = url.strip_prefix("jdbc:").unwrap_or(url).split_once(':').ok_or_else(usage)?;
        let (dialect, port) = match scheme.to_lowercase().as_str() {
            "postgresql" | "postgres" => (Dialect::Postgres, 5432),
            "mysql" | "mariadb" => (Dialect::MySql, 3306),
            "sqlite" => (Dialect::Sqlite, 0),
            other if url.starts_with("jdbc:") => {
                return Err(unsupported(
                    format!("this use of jdbc:{other}"),
                    "it needs postgresql, mysql, mariadb or sqlite; through its JDBC driver, format(\"jdbc\") reads and writes its tables",
                ));
            }
            _ => return Err(usage()),
        };
        let (place, parameters) = rest.split_once('?').unwrap_or((rest, ""));
        for (name, value) in url::form_urlencoded::parse(parameters.as_bytes()) {
            properties.insert(&name, &value);
        }
        let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let (place, fallbacks) = match dialect {
            Dialect::Postgres => split_hosts(place, port).ok_or_else(usage)?,
            _ => (place.to_owned(), Vec::new()),
        };
        let place = place.as_str();
        let (host, port, database) = match dialect {
            Dialect::Sqlite => (String::new(), 0, sqlite_file(place, absolute)?),
            Dialect::MySql if place.contains(',') => {
                return Err(unsupported("a url of MySQL with several hosts", "name one"));
            }
            _ => {
                let place =
                    if place.starts_with("//") { place.to_owned() } else { format!("//localhost/{place}") };
                let url = url::Url::parse(&format!("jdbc:{place}")).map_err(|_| usage())?;
                if !url.username().is_empty() {
                    properties.insert("user", &decoded(url.username()));
                }
                url.password()
                    .into_iter()
                    .for_each(|password| properties.insert("password", &decoded(password)));
                let host = url.host_str().filter(|host| !host.is_empty()).unwrap_or("localhost");
                let database = decoded(url.path().trim_start_matches('/'));
                (host.trim_matches(['[', ']']).to_owned(), url.port().unwrap_or(port), database)
            }
        };
        let user = properties.take("user").or(properties.take("username"));
        let user = user.or_else(|| std::env::var("USER").ok()).unwrap_or_default();
        let database =
            if database.is_empty() && dialect == Dialect::Postgres { user.clone() } else { database };
        let password = match properties.take("password") {
            None if dialect == Dialect::Postgres => {
                pgpass::look_up([&host, &port.to_string(), &database, &user])?
            }
            password => password.map(Secret::new),
        };
        let mut file = |names: &[&str]| {
            let Some((name, path)) = names.iter().find_map(|name| Some((name, properties.take(name)?)))
            else {
                return Ok(None);
            };
            let text = std::fs::read_to_string(absolute(&path));
            text.map(Some).map_err(|error| invalid(format!("{name} has to name a PEM file; {path}: {error}")))
        };
        let root_certificates = file(&["sslrootcert", "serverSslCert"])?;
        let client_identity = match (file(&["sslcert"])?, file(&["sslkey"])?) {
            (Some(certificate), Some(key)) => Some((certificate, Secret::new(key))),
            (None, None) => None,
            _ => return Err(invalid("sslcert and sslkey go together; give both")),
        };
        let per_second = if dialect == Dialect::MySql { 1000 } else { 1 };
        let connect_timeout = properties.number("connectTimeout")?.filter(|time| *time > 0);
        Ok(Self {
            tls: tls_mode(dialect, properties)?,
            search_path: properties.take("currentSchema"),
            application_name: properties.take("ApplicationName").unwrap_or_else(|| "firesteel".to_owned()),
            connect_seconds: connect_timeout.map_or(CONNECT_SECONDS, |time| time.div_ceil(per_second)),
            query_seconds: properties.number("queryTimeout")?.unwrap_or(0),
            time_zone: "UTC".to_owned(),
            session: SessionOptions::default(),
            fallbacks,
            dialect,
            host,
            port,
            database,
            user,
            password,
            root_certificates,
            client_identity,
        })
    }

    /// Of one of its tables: see [`crate::JdbcOptions::address`].
    pub(crate) fn address(&self, table: &str) -> String {
        format!("{ADDRESS}{}:{}/{}/{table}", self.host, self.port, self.database.trim_start_matches('/'))
    }

    /// Whether one transaction can change the tables of both.
    pub fn is_same_login(&self, other: &Self) -> bool {
        let is_same_database = self.database == other.database || self.dialect == Dialect::MySql;
        (self.dialect, &self.host, self.port) == (other.dialect, &other.host, other.port)
            && is_same_database
            && self.session == other.session
            && (self.user == other.user || self.dialect == Dialect::Sqlite)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.dialect {
            Dialect::Sqlite => write!(f, "SQLite at {}", self.database),
            dialect => write!(f, "{} at {}:{}/{}", dialect.name(), self.host, self.port, self.database),
        }
    }
}

/// `//a,b:5433/db` as `//a/db` and the other hosts with their ports.
fn split_hosts(place: &str, default_port: u16) -> Option<(String, Vec<(String, u16)>)> {
    let rest = place.strip_prefix("//").unwrap_or_default();
    let (hosts, database) = rest.split_once('/').unwrap_or((rest, ""));
    let Some((first, others)) = hosts.split_once(',').filter(|(_, others)| !others.contains('@')) else {
        return Some((place.to_owned(), Vec::new()));
    };

    let parse = |host: &str| {
        let url = url::Url::parse(&format!("jdbc://{host}")).ok()?;
        Some((url.host_str()?.trim_matches(['[', ']']).to_owned(), url.port().unwrap_or(default_port)))
    };
    Some((format!("//{first}/{database}"), others.split(',').map(parse).collect::<Option<_>>()?))
}

fn sqlite_file(place: &str, absolute: Absolute<'_>) -> Result<String> {
    let file = place.strip_prefix("file:").unwrap_or(place);
    if file.is_empty() || file.starts_with(':') {
        return Err(unsupported(
            "SQLite in memory, which executors cannot share,",
            "name a file: jdbc:sqlite:FILE",
        ));
    }
    let path = std::path::absolute(absolute(file)).map_err(|error| invalid(format!("{file}: {error}")))?;
    Ok(path.components().collect::<std::path::PathBuf>().display().to_string())
}

/// In the words of PostgreSQL's, MySQL's and MariaDB's drivers.
fn tls_mode(dialect: Dialect, properties: &mut Properties) -> Result<TlsMode> {
    let ssl = properties.take("ssl").map(|value| !value.eq_ignore_ascii_case("false"));
    let (uses, requires) = (properties.flag("useSSL")?, properties.flag("requireSSL")?);
    let verifies = properties.flag("verifyServerCertificate")?;
    let trusts_all = match properties.take("sslfactory").as_deref() {
        Some("org.postgresql.ssl.NonValidatingFactory") => true,
        None | Some("org.postgresql.ssl.LibPQFactory") => false,
        // It verifies the certificate in every mode.
        Some("org.postgresql.ssl.DefaultJavaSSLFactory") => {
            return Ok(match properties.take("sslmode").as_deref() {
                Some("disable") => TlsMode::Disable,
                Some("verify-full") | None => TlsMode::VerifyFull,
                Some(_) => TlsMode::VerifyCa,
            });
        }
        Some(_) => return Err(unsupported("this sslfactory", "use sslmode and sslrootcert")),
    };

    let Some(mode) = properties.take("sslmode") else {
        return Ok(match () {
            () if ssl == Some(true) && dialect == Dialect::Postgres && !trusts_all => TlsMode::VerifyFull,
            () if uses == Some(false) => TlsMode::Disable,
            () if verifies == Some(true) => TlsMode::VerifyCa,
            () if [ssl, uses, requires].contains(&Some(true)) => TlsMode::Require,
            () => TlsMode::Prefer,
        });
    };
    match mode.to_lowercase().replace('_', "-").as_str() {
        "disable" | "disabled" => Ok(TlsMode::Disable),
        "allow" | "prefer" | "preferred" => Ok(TlsMode::Prefer),
        "require" | "required" | "trust" => Ok(TlsMode::Require),
        "verify-ca" => Ok(TlsMode::VerifyCa),
        "verify-full" | "verify-identity" => Ok(TlsMode::VerifyFull),
        _ => Err(invalid(format!(
            "sslmode is {mode:?}; use disable, prefer, require, verify-ca or verify-full"
        ))),
    }
}
