//! The table of settings.

use crate::{Class, Triggers, any_of, cells, suggestion, values};
use firesteel_spark_tree::Condition;
use std::collections::BTreeMap;
use std::sync::LazyLock;

const PREFIX: &str = "spark.sql.";

/// The settings below the name of an Iceberg, Paimon or JDBC catalog that are followed or change nothing. A dot at the end stands for more.
const OF_CATALOGS: &str = "type catalog-impl metastore warehouse uri default-namespace defaultDatabase table-default. table-override. \
    token credential scope audience resource oauth2-server-uri prefix header. rest.auth.type rest.sigv4-enabled \
    rest.signing-name rest.signing-region glue.endpoint glue.id hadoop.hive. clients \
    s3.endpoint s3.access-key-id s3.access-key s3.secret-access-key s3.secret-key s3.session-token s3.region client.region \
    s3.sse. s3.acl s3.write.storage-class client.assume-role. client.factory client.credentials-provider lock-impl \
    adls.sas-token. gcs.oauth2.token gcs.encryption-key gcs.decryption-key gcs.kms-key-name \
    io-impl s3.path-style-access s3.path.style.access cache-enabled cache. jdbc.schema-version token-refresh-enabled \
    url driver user password ssl sslmode sslrootcert sslcert sslkey numPartitions fetchsize batchsize preferTimestampNTZ queryTimeout \
    pushDownPredicate pushDownAggregate pushDownLimit pushDownOffset pushDownTableSample sessionInitStatement";

static TABLE: LazyLock<BTreeMap<&'static str, Setting>> = LazyLock::new(|| {
    let (mut table, mut heading) = (BTreeMap::new(), "");
    for line in include_str!("../data/settings.tsv").lines() {
        heading = line.strip_prefix("## ").unwrap_or(heading);
        table.extend(Setting::parse(line, heading).map(|setting| (setting.key, setting)));
    }
    table
});

#[derive(Debug)]
pub struct Setting {
    /// One that ends with `*` stands for all keys that begin so.
    pub key: &'static str,
    /// Fixed once a session has begun.
    pub is_static: bool,
    value_type: &'static str,
    default: Option<&'static str>,
    pub class: Class,
    further_values: &'static str,
    /// The queries whose result depends on an unsupported value.
    pub triggers: Triggers,
    pub note: &'static str,
}

impl Setting {
    fn parse(line: &'static str, heading: &'static str) -> Option<Self> {
        let [key, value_type, default, class, further_values, triggers, note] = cells(line);
        let unqualified = value_type.strip_prefix("static ");
        Some(Self {
            key,
            is_static: unqualified.is_some(),
            value_type: unqualified.unwrap_or(value_type),
            default: (default != "-").then_some(default),
            class: Class::parse(class)?,
            further_values,
            triggers: Triggers::parse(triggers)?,
            note: if note.is_empty() { heading } else { note },
        })
    }

    /// In the order of their keys.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        TABLE.values()
    }

    pub fn find(key: &str) -> Option<&'static Self> {
        TABLE.get(key)
    }

    /// Also a row that stands for many keys.
    pub(crate) fn covering(key: &str) -> Option<&'static Self> {
        let mut prefixes = key.rmatch_indices('.').map(|(at, _)| format!("{}.*", &key[..at]));
        Self::find(key).or_else(|| prefixes.find_map(|pattern| Self::find(&pattern)))
    }

    /// The value while it is not set itself. Some settings take that of another.
    pub fn default<'a>(&self, set: &'a BTreeMap<String, String>) -> Option<&'a str> {
        let default = self.default?;
        match default.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')) {
            Some(other) => set.get(other).map(String::as_str).or_else(|| Self::find(other)?.default(set)),
            None => Some(default),
        }
    }

    /// Fails where Spark does. Time zones are the caller's to check.
    pub fn validate(&self, value: &str) -> Result<(), Condition> {
        values::validate(self.key, self.value_type, value)
    }

    /// Those of an unsupported setting that do what they do in Spark.
    pub fn supported_values(&self) -> impl Iterator<Item = &'static str> {
        static NONE: BTreeMap<String, String> = BTreeMap::new();
        let further = self.further_values.split('|').filter(|value| !value.is_empty());
        self.default(&NONE).into_iter().chain(further)
    }

    pub(crate) fn supports(&self, value: &str) -> bool {
        let is_supported = |value: &str| {
            self.supported_values().any(|supported| supported.eq_ignore_ascii_case(value.trim()))
        };
        // Extensions come as a list.
        self.class != Class::Unsupported || is_supported(value) || value.split(',').all(is_supported)
    }

    /// Names a value only if it is one of a few: free text may be a password.
    pub(crate) fn refusal(&self, key: &str, value: &str) -> String {
        let set = if self.value_type == "text" { key.to_owned() } else { format!("{key}={value}") };
        format!("{set} is not supported ({})", self.note)
    }

    pub(crate) fn way_out(&self) -> String {
        match any_of(self.supported_values()).as_str() {
            "" => "leave it unset".to_owned(),
            values => format!("set it to {values}"),
        }
    }
}

/// What to tell a user who has set this.
pub fn warning(key: &str, value: &str) -> Option<String> {
    if let Some(warning) = firesteel_common::hadoop::store_warning(key, value) {
        return Some(warning);
    }
    // The lake connectors check their own.
    if key.starts_with("spark.sql.iceberg.") {
        return None;
    }
    let of_catalog = key.strip_prefix("spark.sql.catalog.").and_then(|rest| rest.split_once('.'));
    let is_followed = |name: &str| {
        OF_CATALOGS
            .split_whitespace()
            .any(|known| known == name || known.ends_with('.') && name.starts_with(known))
    };
    match of_catalog {
        // What else it has configures a metastore that is not used.
        Some(("spark_catalog", "type")) if value.eq_ignore_ascii_case("hive") => return None,
        Some(("spark_catalog", _)) | None => {}
        Some((_, name)) => {
            return (!is_followed(name)).then(|| {
                format!("{key} is ignored: catalog plugins are not loaded, and the built-in catalogs lack it")
            });
        }
    }
    let Some(setting) = Setting::covering(key) else {
        // Without their common beginning, short names are not near each other.
        let name = key.strip_prefix(PREFIX)?;
        let near = suggestion(PREFIX, name, TABLE.keys().filter_map(|known| known.strip_prefix(PREFIX)));
        return Some(format!("{key} is not a setting of Spark 4.3 and has no effect{near}"));
    };
    (!setting.supports(value)).then(|| match setting.triggers.is_empty() {
        true => format!("{} and is ignored", setting.refusal(key, value)),
        false => format!("{}: it fails {}", setting.refusal(key, value), setting.triggers),
    })
}
