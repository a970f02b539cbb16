//! What the name of a file says about it. Pure.

use firesteel_sources::files::compression::Codec;
pub use firesteel_sources::files::listing::is_hidden;

/// The formats that are told by names, each with the endings that stand for it.
const FORMATS: [(&str, &[&str]); 6] = [
    ("csv", &["csv"]),
    ("json", &["json", "ndjson", "jsonl"]),
    ("parquet", &["parquet", "parq", "pq"]),
    ("orc", &["orc"]),
    ("avro", &["avro"]),
    ("arrow", &["arrow", "arrows", "feather", "ipc"]),
];
/// What lies beside data and never is any that can be read.
const NO_DATA: &[&str] = &[
    "xls", "xlsx", "ods", "db", "sqlite", "pdf", "md", "html", "htm", "py", "ipynb", "sh", "sql", "md5",
    "sha1", "sha256", "sig", "asc", "crc", "log", "png", "jpg", "jpeg", "tar", "tgz", "zip", "7z", "rar",
    "br", "lzo",
];

/// What a file in a table's directory is to a table of one format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Content {
    /// Named as one of the format.
    Data,
    /// Nothing says what it is: `part-00000`, `days.txt`.
    Unsaid,
    /// Of another format, or compressed in a way that cannot be read.
    Other,
}

/// `format` is what a table is `STORED AS`.
pub fn content(name: &str, format: &str) -> Content {
    let format = match format.to_ascii_lowercase() {
        format if format == "ndjson" => "json".to_owned(),
        format => format,
    };
    let stem = match name.rsplit_once('.') {
        Some((stem, _)) if Codec::of_name(name).is_some() => stem,
        _ => name,
    };
    let is_text = matches!(format.as_str(), "csv" | "json");
    // Columnar files are compressed within; none of their readers takes off a layer around them.
    if stem != name && !is_text {
        return Content::Other;
    }
    let Some(ending) = ending(stem) else { return Content::Unsaid };
    match FORMATS.iter().find(|(_, endings)| endings.contains(&ending.as_str())) {
        Some((named, _)) if *named == format => Content::Data,
        Some(_) => Content::Other,
        None if NO_DATA.contains(&ending.as_str()) => Content::Other,
        None => Content::Unsaid,
    }
}

/// The formats that names can say.
pub fn formats() -> impl Iterator<Item = &'static str> {
    FORMATS.into_iter().map(|(format, _)| format)
}

/// The format that a file's name says.
pub fn format(name: &str) -> Option<&'static str> {
    let is_tsv = name.to_ascii_lowercase().split('.').skip(1).any(|ending| ending == "tsv")
        && content(name, "csv") == Content::Unsaid;
    FORMATS
        .iter()
        .map(|(format, _)| *format)
        .find(|format| content(name, format) == Content::Data)
        .or(is_tsv.then_some("csv"))
}

fn ending(name: &str) -> Option<String> {
    let (stem, ending) = name.rsplit_once('.')?;
    (!stem.is_empty() && !ending.is_empty()).then(|| ending.to_ascii_lowercase())
}
