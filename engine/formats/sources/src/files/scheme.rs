//! Tells a path on a disk from the URL of a store, and both from what is neither. Pure.

/// The schemes for which the engine opens a store.
const STORES: [&str; 16] = [
    "s3", "s3a", "s3n", "gs", "oss", "hdfs", "viewfs", "az", "adl", "azure", "abfs", "abfss", "wasb",
    "wasbs", "http", "https",
];

/// A location whose scheme leads nowhere. It has only the scheme, because the rest may hold a key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SchemeError {
    #[error(
        "there is no file system `{0}:` here; name a store such as s3://BUCKET/… or abfss://…, or a path on \
         a disk, with ./ in front if it begins so"
    )]
    Unknown(String),
    #[error("a location in `{0}:` begins with two slashes, as in {0}://BUCKET/path")]
    NoAuthority(String),
}

/// Fails for a location that would otherwise become a directory such as `./dbfs:`.
pub fn check_scheme(location: &str) -> Result<(), SchemeError> {
    let Some((scheme, rest)) = location.split_once(':') else { return Ok(()) };
    let is_scheme = scheme.starts_with(|c: char| c.is_ascii_alphabetic())
        && scheme.chars().all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c));
    let name = scheme.to_ascii_lowercase();
    let is_store = STORES.contains(&name.as_str());

    // `fs.defaultFS` gives `hdfs:/data` its NameNode.
    let may_lack_authority = ["hdfs", "viewfs"].contains(&scheme) && rest.starts_with('/');
    if !is_scheme || scheme == "file" || may_lack_authority || is_store && rest.starts_with("//") {
        Ok(())
    } else if is_store {
        Err(SchemeError::NoAuthority(scheme.to_owned()))
    } else if rest.starts_with(['/', '\\']) || name == "dbfs" {
        Err(SchemeError::Unknown(scheme.to_owned()))
    } else {
        Ok(())
    }
}

/// As [`check_scheme`], for a location whose store is opened next. That refuses an unknown `scheme://`.
pub fn check_not_mistaken_for_local(location: &str) -> Result<(), SchemeError> {
    match location.split_once(':') {
        Some((_, rest)) if rest.starts_with("//") => Ok(()),
        Some((scheme @ ("hdfs" | "viewfs"), _)) => Err(SchemeError::NoAuthority(scheme.to_owned())),
        _ => check_scheme(location),
    }
}
