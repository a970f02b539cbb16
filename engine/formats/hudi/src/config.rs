//! The file `.hoodie/hoodie.properties`. Pure.

use firesteel_lake::Properties;

const VERSIONS: std::ops::RangeInclusive<u32> = 3..=9;
const EVENT_TIME_STRATEGY: &str = "eeb8d96f-b1e4-49fd-bbf8-28ac514178e5";

#[derive(Debug, Clone)]
pub struct TableConfig(Properties);

impl TableConfig {
    /// As Java's `Properties.store` writes it.
    pub fn parse(text: &str) -> Self {
        let pairs = text.lines().filter_map(|line| line.trim().strip_prefix("hoodie.")?.split_once('='));
        Self(pairs.map(|(key, value)| (key.trim().to_owned(), unescaped(value.trim()))).collect())
    }

    /// `key` follows `hoodie.`.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str).filter(|value| !value.is_empty())
    }

    pub fn is(&self, key: &str, value: &str) -> bool {
        self.get(key).is_some_and(|own| own.eq_ignore_ascii_case(value))
    }

    pub fn version(&self) -> u32 {
        self.get("table.version").and_then(|version| version.parse().ok()).unwrap_or(0)
    }

    /// Whether the timeline has completion times, and a log file is named by its own commit.
    pub fn is_of_hudi_1(&self) -> bool {
        self.version() >= 8
    }

    pub fn has_meta_columns(&self) -> bool {
        !self.is("populate.meta.fields", "false")
    }

    pub fn partition_columns(&self) -> Vec<&str> {
        names(self.get("table.partition.fields")).filter_map(|field| field.split(':').next()).collect()
    }

    /// Whether the key generator's type or class begins with this word.
    pub fn has_key_generator(&self, word: &str) -> bool {
        let class = self
            .get("table.keygenerator.class")
            .map(|class| class.trim_start_matches("org.apache.hudi.keygen."));
        class
            .or(self.get("table.keygenerator.type"))
            .is_some_and(|name| name.to_lowercase().starts_with(word))
    }

    /// What keeps us from reading the table.
    pub fn obstacle(&self) -> Option<String> {
        if !VERSIONS.contains(&self.version()) {
            return Some(format!("the table version {}", self.version()));
        }
        self.first_other(&[
            ("table.base.file.format", "parquet"),
            ("table.format", "native"),
            ("bootstrap.base.path", ""),
        ])
    }

    /// The columns by which the newer of two records is chosen; none if the later commit wins. The error is what keeps us from
    /// merging log files.
    pub fn ordering_columns(&self) -> Result<Vec<&str>, String> {
        let custom = self
            .0
            .keys()
            .find(|key| key.starts_with("record.merge.property."))
            .map(|key| format!("hoodie.{key}"));
        let usual = [
            ("populate.meta.fields", "true"),
            ("table.partial.update.mode", "none"),
            ("compaction.record.merger.strategy", EVENT_TIME_STRATEGY),
        ];
        if let Some(obstacle) = custom.or(self.first_other(&usual)) {
            return Err(obstacle);
        }

        let payload = self.get("compaction.payload.class");
        let mode = self
            .get("record.merge.mode")
            .or(payload.map(|class| class.trim_start_matches("org.apache.hudi.common.model.")));
        match mode {
            Some("COMMIT_TIME_ORDERING" | "OverwriteWithLatestAvroPayload") => Ok(Vec::new()),
            Some("EVENT_TIME_ORDERING" | "DefaultHoodieRecordPayload" | "EventTimeAvroPayload") | None => {
                Ok(names(self.get("table.ordering.fields").or(self.get("table.precombine.field"))).collect())
            }
            Some(other) => Err(format!("records that are merged by {}", payload.unwrap_or(other))),
        }
    }

    /// The field by which Hudi 0.x chooses among the log records of a key, although the later commit wins otherwise.
    pub fn former_ordering_column(&self) -> Option<&str> {
        let payload = self.get("compaction.payload.class")?;
        let is_affected = !self.is_of_hudi_1() && payload.ends_with(".OverwriteWithLatestAvroPayload");
        self.get("table.ordering.fields").or(self.get("table.precombine.field")).filter(|_| is_affected)
    }

    fn first_other(&self, usual: &[(&str, &str)]) -> Option<String> {
        usual
            .iter()
            .filter(|(key, value)| !self.is(key, value))
            .find_map(|(key, _)| Some(format!("hoodie.{key}={}", self.get(key)?)))
    }
}

fn names(list: Option<&str>) -> impl Iterator<Item = &str> {
    list.unwrap_or_default().split_terminator(',').map(str::trim)
}

fn unescaped(value: &str) -> String {
    let mut text = String::new();
    let mut letters = value.chars();
    while let Some(letter) = letters.next() {
        if letter != '\\' {
            text.push(letter);
            continue;
        }
        text.extend(match letters.next() {
            Some('u') => u32::from_str_radix(&String::from_iter(letters.by_ref().take(4)), 16)
                .ok()
                .and_then(char::from_u32),
            Some('n') => Some('\n'),
            Some('t') => Some('\t'),
            other => other,
        });
    }
    text
}
