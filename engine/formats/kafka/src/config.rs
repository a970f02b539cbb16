//! The options `kafka.*`, which are those of Java's client, as librdkafka's properties.
//!
//! They are translated by a list, because librdkafka has properties that load libraries and run commands.

use crate::error::{Result, invalid};
use crate::key_store::{self, StorePasswords};
use crate::msk::{self, MskLogin};
use crate::oauth::{self, TokenSource};
use firesteel_common::key_table::KeyTable;
use firesteel_types::{Condition, Options};
use regex::{Captures, Regex};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::sync::LazyLock;
use std::time::Duration;

const PREFIX: &str = "kafka.";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Consumer,
    Producer,
}

/// Those that librdkafka calls as Java does, and who has them.
const SAME: [(&str, Option<Role>); 27] = [
    ("bootstrap.servers", None),
    ("client.dns.lookup", None),
    ("client.id", None),
    ("connections.max.idle.ms", None),
    ("metadata.max.age.ms", None),
    ("reconnect.backoff.max.ms", None),
    ("reconnect.backoff.ms", None),
    ("retry.backoff.ms", None),
    ("security.protocol", None),
    ("socket.connection.setup.timeout.ms", None),
    ("ssl.key.password", None),
    ("check.crcs", Some(Role::Consumer)),
    ("client.rack", Some(Role::Consumer)),
    ("fetch.max.bytes", Some(Role::Consumer)),
    ("fetch.min.bytes", Some(Role::Consumer)),
    ("group.id", Some(Role::Consumer)),
    ("isolation.level", Some(Role::Consumer)),
    ("max.partition.fetch.bytes", Some(Role::Consumer)),
    ("acks", Some(Role::Producer)),
    ("batch.size", Some(Role::Producer)),
    ("compression.type", Some(Role::Producer)),
    ("delivery.timeout.ms", Some(Role::Producer)),
    ("enable.idempotence", Some(Role::Producer)),
    ("linger.ms", Some(Role::Producer)),
    ("max.in.flight.requests.per.connection", Some(Role::Producer)),
    ("request.timeout.ms", Some(Role::Producer)),
    ("retries", Some(Role::Producer)),
];

const RENAMED: [(&str, &str, Option<Role>); 6] = [
    ("ssl.keystore.certificate.chain", "ssl.certificate.pem", None),
    ("ssl.keystore.key", "ssl.key.pem", None),
    ("ssl.truststore.certificates", "ssl.ca.pem", None),
    ("fetch.max.wait.ms", "fetch.wait.max.ms", Some(Role::Consumer)),
    ("request.timeout.ms", "socket.timeout.ms", Some(Role::Consumer)),
    ("max.request.size", "message.max.bytes", Some(Role::Producer)),
];

/// The milliseconds that librdkafka takes, by its names. Java's client takes any, and jobs write a huge one for "no limit".
const TIME_RANGES: [(&str, RangeInclusive<i64>); 11] = [
    ("connections.max.idle.ms", 0..=i32::MAX as i64),
    ("delivery.timeout.ms", 0..=i32::MAX as i64),
    ("fetch.wait.max.ms", 0..=300_000),
    ("linger.ms", 0..=900_000),
    ("metadata.max.age.ms", 1..=86_400_000),
    ("reconnect.backoff.max.ms", 0..=3_600_000),
    ("reconnect.backoff.ms", 0..=3_600_000),
    ("request.timeout.ms", 1..=900_000),
    ("retry.backoff.ms", 1..=300_000),
    ("socket.connection.setup.timeout.ms", 1000..=i32::MAX as i64),
    ("socket.timeout.ms", 10..=300_000),
];

pub static KEYS: LazyLock<KeyTable> = LazyLock::new(|| KeyTable::parse(include_str!("keys.txt")));

const CONSUMER_DEFAULTS: [(&str, &str); 11] = [
    ("auto.offset.reset", "error"),
    ("check.crcs", "true"),
    ("enable.auto.commit", "false"),
    ("enable.auto.offset.store", "false"),
    ("enable.partition.eof", "true"),
    // With the defaults, a full queue pauses for a second, and a call waits half a second behind an open fetch.
    ("fetch.queue.backoff.ms", "5"),
    ("fetch.wait.max.ms", "10"),
    // `assign` needs one.
    ("group.id", "firesteel"),
    ("isolation.level", "read_uncommitted"),
    ("queued.max.messages.kbytes", "16384"),
    ("reconnect.backoff.max.ms", "1000"),
];

/// As in Java, so that a key goes to the same partition.
const PRODUCER_DEFAULTS: [(&str, &str); 5] = [
    ("delivery.timeout.ms", "120000"),
    ("message.max.bytes", "1048576"),
    ("partitioner", "murmur2_random"),
    ("queue.buffering.max.kbytes", "32768"),
    ("reconnect.backoff.max.ms", "1000"),
];

/// All that a driver or a task needs to connect. Certificates and keys are in it, so workers need no files.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientConfig {
    pub(crate) properties: BTreeMap<String, String>,
    /// How long a question about topics or offsets is repeated.
    pub(crate) api_timeout: Duration,
    #[serde(default)]
    pub(crate) tokens: Option<TokenSource>,
}

/// It has secrets.
impl fmt::Debug for ClientConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientConfig").field("servers", &self.servers()).finish_non_exhaustive()
    }
}

impl ClientConfig {
    /// Takes `kafka.*` out of `options`. `read_file` gives the text of a truststore or a keystore.
    pub fn take(
        options: &mut Options,
        role: Role,
        read_file: &dyn Fn(&str) -> std::io::Result<Vec<u8>>,
        notices: &mut Vec<String>,
    ) -> Result<Self> {
        let given = options.extract_if(.., |name, _| name.starts_with(PREFIX));
        let mut given: Options =
            given.map(|(name, value)| (name[PREFIX.len()..].to_owned(), value)).collect();
        if given.get("bootstrap.servers").is_none_or(|servers| servers.trim().is_empty()) {
            return Err(invalid("Kafka needs the option kafka.bootstrap.servers, such as broker:9092"));
        }
        let names_msk = oauth::accept_handlers(&mut given);
        let refusal = given.iter().find_map(|(name, value)| {
            KEYS.find("kafka", name)?.refusal(&format!("the option kafka.{name}"), value)
        });
        if let Some(refusal) = refusal {
            return Err(invalid(refusal));
        }
        let defaults: &[_] = if role == Role::Consumer { &CONSUMER_DEFAULTS } else { &PRODUCER_DEFAULTS };
        let mut properties: BTreeMap<_, _> =
            defaults.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        if role == Role::Producer {
            properties.insert("enable.idempotence".to_owned(), allows_idempotence(&given).to_string());
        }
        for (name, own, of) in
            SAME.iter().map(|(name, of)| (name, name, of)).chain(RENAMED.iter().map(|(a, b, c)| (a, b, c)))
        {
            if let Some(value) = of.is_none_or(|of| of == role).then(|| given.remove(*name)).flatten() {
                let nearest = nearest_time(own, &value);
                notices.extend(nearest.map(|ms| {
                    format!(
                        "kafka.{name} is taken as {ms}, the nearest that Firesteel's client of Kafka allows"
                    )
                }));
                properties.insert((*own).to_owned(), nearest.map_or(value, |ms| ms.to_string()));
            }
        }
        let protocol =
            properties.get("security.protocol").map(|name| name.to_ascii_uppercase()).unwrap_or_default();
        let mut tokens = None;
        if protocol.starts_with("SASL_") {
            let mut mechanism =
                given.remove("sasl.mechanism").map_or("GSSAPI".to_owned(), |name| name.to_ascii_uppercase());
            match mechanism.as_str() {
                named if named == msk::MECHANISM || named == "OAUTHBEARER" && names_msk => {
                    let jaas = given.remove("sasl.jaas.config").unwrap_or_default();
                    if jaas_option(&jaas, "awsRoleAccessKeyId").is_some() {
                        return Err(Condition::unsupported("awsRoleAccessKeyId")
                            .instead("AWS_ACCESS_KEY_ID or a profile for the login that assumes the role"));
                    }
                    let servers = properties.get("bootstrap.servers").map_or("", String::as_str);
                    tokens = Some(TokenSource::Msk(MskLogin::new(servers, &jaas)));
                    "OAUTHBEARER".clone_into(&mut mechanism);
                }
                "OAUTHBEARER" => tokens = Some(TokenSource::take(&mut given)?),
                other => properties.extend(login(other, &mut given)?),
            }
            properties.insert("sasl.mechanism".to_owned(), mechanism);
        }
        if protocol.ends_with("SSL") {
            let key_password = properties.get("ssl.key.password").cloned();
            properties.extend(tls(&mut given, key_password.as_deref(), read_file)?);
            if !properties.contains_key("ssl.ca.pem") {
                // The OpenSSL that is built in does not know where this machine has its authorities.
                properties.insert("ssl.ca.location".to_owned(), "probe".to_owned());
            }
        }
        let api_timeout = match given.remove("default.api.timeout.ms") {
            None => Duration::from_secs(15),
            Some(ms) => {
                ms.trim().parse::<u32>().map(|ms| Duration::from_millis(ms.into())).map_err(|_| {
                    invalid(format!("kafka.default.api.timeout.ms is {ms:?}, and has to be a whole number"))
                })?
            }
        };
        notices.extend(given.keys().map(|name| match name.split('.').next() {
            Some("sasl" | "ssl") => {
                format!("the option kafka.{name} is ignored with this kafka.security.protocol")
            }
            _ => {
                format!("the option kafka.{name} is ignored: Firesteel's client of Kafka has no such setting")
            }
        }));
        Ok(Self { properties, api_timeout, tokens })
    }

    pub fn servers(&self) -> &str {
        self.property("bootstrap.servers").unwrap_or_default()
    }

    /// By librdkafka's name.
    pub fn property(&self, name: &str) -> Option<&str> {
        self.properties.get(name).map(String::as_str)
    }
}

/// `None` unless the value is a time outside the range of this property of librdkafka's.
fn nearest_time(property: &str, value: &str) -> Option<i64> {
    let (_, range) = TIME_RANGES.iter().find(|(name, _)| *name == property)?;
    // A negative time is a mistake, except that it keeps idle connections for ever.
    let ms =
        value.trim().parse::<i64>().ok().filter(|ms| *ms >= 0 || property == "connections.max.idle.ms")?;
    (!range.contains(&ms)).then(|| ms.clamp(*range.start(), *range.end()))
}

/// Java's producer is idempotent unless a setting rules that out.
fn allows_idempotence(given: &Options) -> bool {
    let number = |name: &str| given.get(name).and_then(|text| text.trim().parse::<i64>().ok());
    !matches!(number("acks"), Some(0 | 1))
        && number("retries") != Some(0)
        && number("max.in.flight.requests.per.connection").is_none_or(|count| count <= 5)
}

fn login(mechanism: &str, given: &mut Options) -> Result<[(String, String); 2]> {
    if !["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"].contains(&mechanism) {
        return Err(Condition::unsupported(format!("the SASL mechanism {mechanism}")).instead(
            "kafka.sasl.mechanism PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or AWS_MSK_IAM",
        ));
    }
    let jaas = given.remove("sasl.jaas.config").unwrap_or_default();
    let Some((user, password)) = jaas_option(&jaas, "username").zip(jaas_option(&jaas, "password")) else {
        return Err(invalid(
            "kafka.sasl.jaas.config has to name a login module with its username and its password, each in double quotes",
        ));
    };
    Ok([("sasl.username", user), ("sasl.password", password)].map(|(name, value)| (name.to_owned(), value)))
}

/// Of `LoginModule required name="value" other='value' third=word;`
pub(crate) fn jaas_option(jaas: &str, wanted: &str) -> Option<String> {
    static PATTERNS: LazyLock<[Regex; 2]> = LazyLock::new(|| {
        [
            r#"//.*|/\*(?s:.*?)\*/|([\w.$-]+)\s*=\s*(?:"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'|([^\s;"']+))"#,
            r"\\(.)",
        ]
        .map(|pattern| Regex::new(pattern).expect("a constant pattern"))
    });
    let [option, escape] = &*PATTERNS;
    // A comment matches without a name, so that no option is found inside it.
    let is_wanted = |found: &Captures<'_>| found.get(1).is_some_and(|name| name.as_str() == wanted);
    let found = option.captures_iter(jaas).filter(is_wanted).last()?;
    let value = found.iter().skip(2).flatten().next()?;
    Some(escape.replace_all(value.as_str(), "$1").into_owned())
}

fn tls(
    given: &mut Options,
    key_password: Option<&str>,
    read_file: &dyn Fn(&str) -> std::io::Result<Vec<u8>>,
) -> Result<Vec<(String, String)>> {
    let mut properties = Vec::new();
    if let Some(algorithm) = given.remove("ssl.endpoint.identification.algorithm") {
        let algorithm = if algorithm.is_empty() { "none".to_owned() } else { algorithm };
        properties.push(("ssl.endpoint.identification.algorithm".to_owned(), algorithm));
    }
    for store in ["truststore", "keystore"] {
        // The file's content says what it is.
        given.remove(&format!("ssl.{store}.type"));
        let Some(path) = given.remove(&format!("ssl.{store}.location")) else { continue };
        let bytes = read_file(&path).map_err(|error| {
            invalid(format!("the driver cannot read kafka.ssl.{store}.location, {path}: {error}"))
        })?;

        let password = given.remove(&format!("ssl.{store}.password"));
        let key = (store == "keystore").then(|| key_password.or(password.as_deref()).unwrap_or_default());
        let unusable = |why| invalid(format!("the {store} {path} cannot be used: {why}"));
        let content =
            key_store::read(&bytes, &StorePasswords { store: password.as_deref(), key }).map_err(unusable)?;
        if content.trusted.is_empty() {
            return Err(unusable("it has no certificate in JKS, PKCS#12 or PEM"));
        }
        match store {
            "truststore" => properties.push(("ssl.ca.pem".to_owned(), content.trusted)),
            _ if content.key.is_empty() => return Err(unusable("it has no private key")),
            _ => properties.extend([
                ("ssl.certificate.pem".to_owned(), content.chain),
                ("ssl.key.pem".to_owned(), content.key),
            ]),
        }
    }
    Ok(properties)
}
