//! Addresses of what lies in stores. DataFusion tells stores apart by scheme and authority alone: where the path names the bucket,
//! that moves before the host. `https://s3.eu-1.amazonaws.com/shop/sales/` is `https://shop@s3.eu-1.amazonaws.com/sales/` inside, much as
//! Azure's own `abfss://shop@account.dfs.core.windows.net/sales/`.
//!
//! What stands behind a question mark belongs to the request, and often is what gives access: `https://host/t.csv?sig=…`. It moves
//! behind the password, where nobody shows it.

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use std::borrow::Cow;
use url::{Position, Url};

/// Between the password and the query. No password that somebody has typed has this character.
const QUERY: &str = "%01";

/// Hosts of Azure that `object_store` knows.
const AZURE: [&str; 4] = [
    ".blob.core.windows.net",
    ".dfs.core.windows.net",
    ".blob.fabric.microsoft.com",
    ".dfs.fabric.microsoft.com",
];
pub const CLOUDFLARE: &str = ".r2.cloudflarestorage.com";

/// Who answers at an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    S3,
    Google,
    Azure,
    Oss,
    Hdfs,
    Http,
}

impl Kind {
    /// `None` where nobody is known.
    pub fn of(url: &Url) -> Option<Self> {
        let host = url.host_str()?;
        if login(url).query.is_some() {
            return Some(Self::Http);
        }
        match url.scheme() {
            "s3" | "s3a" | "s3n" => Some(Self::S3),
            "gs" => Some(Self::Google),
            "oss" => Some(Self::Oss),
            "hdfs" | "viewfs" => Some(Self::Hdfs),
            "az" | "adl" | "azure" | "abfs" | "abfss" | "wasb" | "wasbs" => Some(Self::Azure),
            "https" if S3Host::parse(host).is_some() || host.ends_with(CLOUDFLARE) => Some(Self::S3),
            "https" if AZURE.iter().any(|end| host.ends_with(end)) => Some(Self::Azure),
            "http" | "https" => Some(Self::Http),
            _ => None,
        }
    }
}

/// `[BUCKET.]s3[-REGION][.dualstack][.REGION].amazonaws.com[.cn]`
#[derive(Debug, PartialEq, Eq)]
pub struct S3Host<'a> {
    pub bucket: Option<&'a str>,
    /// The host without the bucket.
    pub service: &'a str,
    pub region: Option<&'a str>,
}

impl<'a> S3Host<'a> {
    pub fn parse(host: &'a str) -> Option<Self> {
        let names = host.strip_suffix(".cn").unwrap_or(host).strip_suffix(".amazonaws.com")?;
        // Buckets may have dots, and any name: the last one counts.
        let mut labels = std::iter::once(0).chain(names.match_indices('.').map(|(dot, _)| dot + 1));
        let split = |at: usize| names[at..].split_once('.').unwrap_or((&names[at..], ""));
        let at = labels.rfind(|&at| split(at).0 == "s3" || split(at).0.starts_with("s3-"))?;
        let (own, rest) = split(at);
        let after = rest.rsplit('.').next().filter(|&region| !region.is_empty() && region != "dualstack");
        let joined = own.strip_prefix("s3-").filter(|region| region.ends_with(|c: char| c.is_ascii_digit()));
        Some(Self {
            bucket: at.checked_sub(1).map(|end| &host[..end]),
            service: &host[at..],
            region: after.or(joined),
        })
    }
}

/// What an address says before its host, and what a request adds to it.
#[derive(Debug, PartialEq, Eq)]
pub struct Login<'a> {
    pub user: Cow<'a, str>,
    pub password: Option<Cow<'a, str>>,
    pub query: Option<Cow<'a, str>>,
}

/// Of an address as DataFusion holds it.
pub fn login(url: &Url) -> Login<'_> {
    let decoded = |text| percent_decode_str(text).decode_utf8_lossy();
    let (password, query) = match url.password() {
        Some(password) => match password.split_once(QUERY) {
            Some((password, query)) => (Some(password).filter(|text| !text.is_empty()), Some(query)),
            None => (Some(password), None),
        },
        None => (None, None),
    };
    Login { user: decoded(url.username()), password: password.map(decoded), query: query.map(decoded) }
}

/// The address as DataFusion can hold it; `None` if it can already.
pub fn inside(address: &str) -> Option<String> {
    let url = Url::parse(address).ok()?;
    if let ("http" | "https", Some(query)) = (url.scheme(), url.query()) {
        let (user, password) = (url.username(), url.password().unwrap_or_default());
        let query = utf8_percent_encode(query, NON_ALPHANUMERIC);
        let host = &url[Position::BeforeHost..Position::AfterPort];
        return Some(format!("{}://{user}:{password}{QUERY}{query}@{host}{}", url.scheme(), url.path()));
    }
    if url.scheme() != "https" || !url.username().is_empty() {
        return None;
    }
    if Kind::of(&url)? == Kind::Http {
        return None;
    }
    let host = url.host_str()?;
    let (bucket, host, path) = match S3Host::parse(host) {
        Some(S3Host { bucket: Some(bucket), service, .. }) => (bucket, service, url.path()),
        _ => {
            let path = url.path().trim_start_matches('/');
            let bucket = path.split('/').next()?;
            (bucket, host, &path[bucket.len()..])
        }
    };
    let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
    (!bucket.is_empty()).then(|| format!("https://{bucket}@{host}{port}{path}"))
}

/// What lies at `path` of a store, for people: with the bucket where they write it, and without a password.
pub fn shown(store: &Url, path: &str) -> String {
    let (scheme, host) = (store.scheme(), &store[Position::BeforeHost..Position::AfterPort]);
    let path = path.trim_start_matches('/');
    let Login { password, query, .. } = login(store);
    if query.is_some() {
        return format!("{scheme}://{host}/{path}?***");
    }
    match (store.username(), password) {
        ("", None) => format!("{scheme}://{host}/{path}"),
        (bucket, None) if scheme == "https" && Kind::of(store) != Some(Kind::Http) => {
            format!("https://{host}/{bucket}/{path}")
        }
        (user, None) => format!("{scheme}://{user}@{host}/{path}"),
        (user, Some(_)) => format!("{scheme}://{user}:***@{host}/{path}"),
    }
}

/// A whole address for people; paths stay as they are.
pub fn as_written(address: &str) -> String {
    match Url::parse(address) {
        Ok(url) if address.contains("://") => shown(&url, url.path()),
        _ => address.to_owned(),
    }
}

/// The name that a part of a path stands for. Only the web's addresses have escapes.
pub fn unescaped<'a>(scheme: &str, path: &'a str) -> Cow<'a, str> {
    match scheme {
        "http" | "https" => percent_decode_str(path).decode_utf8_lossy(),
        _ => Cow::Borrowed(path),
    }
}
