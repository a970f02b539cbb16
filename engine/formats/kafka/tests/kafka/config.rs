//! From the options of Java's client to librdkafka's properties. Nothing here connects.

use firesteel_kafka::{ClientConfig, Role};
use firesteel_types::{Condition, Options};
use proptest::prelude::*;

const SECRET: &str = "hunter2";
const ROLES: [Role; 2] = [Role::Consumer, Role::Producer];

pub type Pairs<'a> = &'a [(&'a str, &'a str)];

#[derive(Debug)]
struct Translated {
    config: ClientConfig,
    notices: Vec<String>,
}

/// Names lack the prefix `kafka.`. The only file is `store.pem`.
fn with_store(role: Role, pairs: Pairs<'_>, store: &str) -> Result<Translated, Condition> {
    let all = [("bootstrap.servers", "broker.invalid")].iter().chain(pairs);
    let mut options: Options =
        all.map(|(name, value)| (format!("kafka.{name}"), value.to_string())).collect();
    let read_file = |path: &str| match path {
        "store.pem" => Ok(store.as_bytes().to_vec()),
        _ => Err(std::io::ErrorKind::NotFound.into()),
    };

    let mut notices = Vec::new();
    let config = ClientConfig::take(&mut options, role, &read_file, &mut notices)?;
    assert!(options.is_empty());
    Ok(Translated { config, notices })
}

fn translate(role: Role, pairs: Pairs<'_>) -> Result<Translated, Condition> {
    with_store(role, pairs, SECRET)
}

/// The user and the password.
fn login(jaas_options: &str) -> Result<[String; 2], Condition> {
    let jaas = format!("a.Module required {jaas_options}");
    let pairs = [("security.protocol", "sasl_ssl"), ("sasl.mechanism", "plain"), ("sasl.jaas.config", &jaas)];
    let config = translate(Role::Consumer, &pairs)?.config;
    Ok(["sasl.username", "sasl.password"].map(|name| config.property(name).unwrap().to_owned()))
}

#[test]
fn options_get_librdkafkas_names() {
    for (role, java, native) in [
        (Role::Consumer, "client.id", "client.id"),
        (Role::Consumer, "isolation.level", "isolation.level"),
        (Role::Consumer, "fetch.max.wait.ms", "fetch.wait.max.ms"),
        (Role::Consumer, "request.timeout.ms", "socket.timeout.ms"),
        (Role::Consumer, "ssl.truststore.certificates", "ssl.ca.pem"),
        (Role::Producer, "request.timeout.ms", "request.timeout.ms"),
        (Role::Producer, "max.request.size", "message.max.bytes"),
        (Role::Producer, "ssl.keystore.key", "ssl.key.pem"),
    ] {
        let found = translate(role, &[(java, "1234")]).unwrap();
        assert_eq!(found.config.property(native), Some("1234"), "{java}");
        assert!(found.notices.is_empty());
    }
}

#[test]
fn a_time_outside_of_librdkafkas_range_becomes_the_nearest() {
    for (role, java, given, native, nearest) in [
        (Role::Consumer, "request.timeout.ms", "600000", "socket.timeout.ms", "300000"),
        (Role::Consumer, "fetch.max.wait.ms", "2147483647", "fetch.wait.max.ms", "300000"),
        (Role::Consumer, "metadata.max.age.ms", "9223372036854775807", "metadata.max.age.ms", "86400000"),
        (Role::Consumer, "connections.max.idle.ms", "-1", "connections.max.idle.ms", "0"),
        (Role::Producer, "request.timeout.ms", "3600000", "request.timeout.ms", "900000"),
        (Role::Producer, "retry.backoff.ms", "0", "retry.backoff.ms", "1"),
    ] {
        let found = translate(role, &[(java, given)]).unwrap();
        assert_eq!(found.config.property(native), Some(nearest), "{java}");
        assert!(found.notices.concat().starts_with(&format!("kafka.{java} is taken as {nearest}")));
    }
}

#[test]
fn properties_that_load_code_or_read_files_never_reach_the_client() {
    for name in [
        "plugin.library.paths",
        "sasl.kerberos.kinit.cmd",
        "ssl.engine.location",
        "ssl.providers",
        "ssl.key.location",
    ] {
        for role in ROLES {
            let found = translate(role, &[("security.protocol", "SSL"), (name, "x")]).unwrap();
            assert_eq!(found.config.property(name), None);
            assert!(found.notices.concat().contains(&format!("kafka.{name} is ignored")));
        }
    }
}

#[test]
fn options_that_would_change_the_messages_are_refused() {
    for name in [
        "auto.offset.reset",
        "enable.auto.commit",
        "interceptor.classes",
        "key.deserializer",
        "key.serializer",
        "partitioner.class",
        "transactional.id",
        "value.deserializer",
        "value.serializer",
    ] {
        for role in ROLES {
            let error = translate(role, &[(name, "x")]).unwrap_err();
            assert!(error.message.contains(&format!("kafka.{name} is not supported (")), "{error}");
        }
    }
}

#[test]
fn a_producer_is_idempotent_unless_an_option_rules_it_out() {
    for (name, value, expected) in [
        ("acks", "all", "true"),
        ("acks", "-1", "true"),
        ("acks", "1", "false"),
        ("retries", "0", "false"),
        ("max.in.flight.requests.per.connection", "5", "true"),
        ("max.in.flight.requests.per.connection", "6", "false"),
        ("enable.idempotence", "false", "false"),
    ] {
        let config = translate(Role::Producer, &[(name, value)]).unwrap().config;
        assert_eq!(config.property("enable.idempotence"), Some(expected), "{name} {value}");
    }
}

#[test]
fn no_error_notice_or_debug_text_has_a_secret() {
    let jaas = format!(r#"a.Module required username="ann" password="{SECRET}";"#);
    let secrets = [
        ("security.protocol", "SASL_SSL"),
        ("sasl.mechanism", "SCRAM-SHA-512"),
        ("sasl.jaas.config", &jaas),
        ("ssl.key.password", SECRET),
        ("ssl.keystore.key", SECRET),
        ("ssl.keystore.password", SECRET),
    ];

    for (name, value, expected) in [
        ("client.id", "all is well", "broker.invalid"),
        ("bootstrap.servers", " ", "needs the option kafka.bootstrap.servers"),
        ("security.protocol", "PLAINTEXT", "kafka.sasl.jaas.config is ignored"),
        ("sasl.mechanism", "GSSAPI", "the SASL mechanism GSSAPI"),
        ("sasl.jaas.config", &jaas.replace("username", "user"), "has to name a login module"),
        ("ssl.keystore.location", "store.pem", "has no certificate in JKS, PKCS#12 or PEM"),
        ("ssl.truststore.location", "missing.pem", "cannot read"),
        ("default.api.timeout.ms", "-1", "has to be a whole number"),
    ] {
        let text = format!("{:?}", translate(Role::Consumer, &[&secrets[..], &[(name, value)]].concat()));
        assert!(text.contains(expected) && !text.contains(SECRET), "{text}");
    }
}

/// The passwords are those that `JaasContext` of Java's client 4.4 finds.
#[test]
fn a_login_is_read_as_javas_client_reads_it() {
    for (jaas, password) in [
        ("username=ann password=word;", "word"),
        ("username = 'ann'\n password = \"a'b;c\";", "a'b;c"),
        (r#"username="ann" password="";"#, ""),
        (r#"username="ann" password="old" password="new";"#, "new"),
        (r#"username="ann" password="a//b/*c*/";"#, "a//b/*c*/"),
        (r#"username="ann" password="new" /* password="old" */;"#, "new"),
        ("username=\"ann\" password=\"new\" // password=\"old\"\n;", "new"),
        (r#"username="ann" password="own" proxy.password="other" proxy-username="bob";"#, "own"),
    ] {
        assert_eq!(login(jaas).unwrap(), ["ann", password], "{jaas}");
    }
}

fn pem(label: &str, body: &str) -> String {
    format!("-----BEGIN {label}-----\n{body}\n-----END {label}-----\n")
}

const STORES: Pairs<'_> = &[
    ("security.protocol", "SSL"),
    ("ssl.keystore.location", "store.pem"),
    ("ssl.truststore.location", "store.pem"),
];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn any_quoted_login_round_trips(texts in [r#"([ -~é]|["'\\]|/\*|//| username=x){0,12}"#; 2]) {
        for quote in ['"', '\''] {
            let escape = |text: &String| text.replace('\\', r"\\").replace(quote, &format!("\\{quote}"));
            let [user, password] = texts.each_ref().map(|text| format!("{quote}{}{quote}", escape(text)));

            assert_eq!(login(&format!("username={user} password={password};")).unwrap(), texts);
        }
    }

    #[test]
    fn a_cut_login_is_refused(password in "[a-z ;=']{0,12}") {
        let jaas = format!(r#"username="ann" password="{password}""#);
        for end in 0..jaas.len() {
            assert_eq!(login(&jaas[..end]).unwrap_err().name, "INVALID_OPTIONS");
        }
    }

    #[test]
    fn a_store_is_split_into_certificates_and_key(
        bodies in ["[A-Za-z0-9+/]{1,20}"; 3],
        label in "(RSA |EC |ENCRYPTED )?PRIVATE KEY",
        remark in "[ -~]{0,20}\n",
    ) {
        let leaf = pem("CERTIFICATE", &bodies[0]);
        let key = pem(&label, &bodies[1]);
        let issuer = pem("CERTIFICATE", &bodies[2]);
        let store = ["", &leaf, &key, &issuer].join(&remark);

        let config = with_store(Role::Producer, STORES, &store).unwrap().config;
        assert_eq!(config.property("ssl.certificate.pem").unwrap(), leaf + &issuer);
        assert_eq!(config.property("ssl.key.pem").unwrap(), key);
        assert_eq!(config.property("ssl.ca.pem"), config.property("ssl.certificate.pem"));
        assert_eq!(config.property("ssl.ca.location"), None);

        for end in 0..store.find("-----END").unwrap() {
            assert!(with_store(Role::Producer, STORES, &store[..end]).is_err());
        }
    }
}
