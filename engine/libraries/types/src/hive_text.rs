//! The SerDes that read Hive's text files, and their properties.

/// The option of the format `hivetext` that names a SerDe other than `LazySimpleSerDe`.
pub const SERDE_CLASS: &str = "serde.class";
pub const HEADER_LINES: &str = "skip.header.line.count";
pub const FOOTER_LINES: &str = "skip.footer.line.count";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TextSerDe {
    OpenCsv,
    /// That of Glue's crawlers and of Athena.
    OpenXJson,
    HiveJson,
}

impl TextSerDe {
    pub fn of_class(class: &str) -> Option<Self> {
        match class {
            "org.apache.hadoop.hive.serde2.OpenCSVSerde" => Some(Self::OpenCsv),
            "org.openx.data.jsonserde.JsonSerDe" => Some(Self::OpenXJson),
            "org.apache.hive.hcatalog.data.JsonSerDe" | "org.apache.hadoop.hive.serde2.JsonSerDe" => {
                Some(Self::HiveJson)
            }
            _ => None,
        }
    }
}

/// Whether the reader of a table's files takes this property of the table or of its SerDe. `None` is `LazySimpleSerDe`.
pub fn is_property(serde: Option<TextSerDe>, key: &str) -> bool {
    let key = key.to_lowercase();
    let is_own = match serde {
        None => key.starts_with("serialization.") || key.ends_with(".delim"),
        Some(TextSerDe::OpenCsv) => ["separatorchar", "quotechar", "escapechar"].contains(&key.as_str()),
        Some(TextSerDe::OpenXJson) => {
            key.starts_with("mapping.")
                || ["ignore.malformed.json", "case.insensitive", "dots.in.keys"].contains(&key.as_str())
        }
        Some(TextSerDe::HiveJson) => key == "ignore.malformed.json",
    };
    is_own || [HEADER_LINES, FOOTER_LINES, "timestamp.formats"].contains(&key.as_str())
}
