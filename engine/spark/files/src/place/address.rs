//! A path as its user writes it: `data/*.csv`, `file:/data`, `s3a://bucket/data`.

use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::object_store::path::Path;
use firesteel_sources::address::{as_written, inside, shown, unescaped};
use firesteel_spark_tree::Condition;
use std::path::Component;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address {
    pub store: ObjectStoreUrl,
    /// The names of its directories and of itself. Some may be patterns.
    pub names: Vec<String>,
}

impl Address {
    pub fn parse(path: &str) -> Result<Self, Condition> {
        match held(path).split_once("://") {
            Some((scheme, rest)) if scheme != "file" => {
                let (authority, rest) = rest.split_once('/').unwrap_or((rest, ""));
                let store = ObjectStoreUrl::parse(format!("{scheme}://{authority}"))
                    .map_err(|error| Condition::unopened_store(format!("{}: {error}", as_written(path))))?;
                Ok(Self { store, names: names(&unescaped(scheme, rest)) })
            }
            _ => {
                let path = path.strip_prefix("file:").unwrap_or(path);
                let path = match path.strip_prefix("//") {
                    Some(rest) => format!("/{}", rest.trim_start_matches('/')),
                    None => path.to_owned(),
                };
                Ok(Self { store: ObjectStoreUrl::local_filesystem(), names: absolute(&path)? })
            }
        }
    }

    pub fn is_local(&self) -> bool {
        self.store.as_str().starts_with("file:")
    }

    /// As Spark names it in its messages.
    pub fn shown(&self) -> String {
        match self.is_local() {
            true => format!("file:/{}", self.names.join("/")),
            false => shown(self.store.as_ref(), &self.names.join("/")),
        }
    }

    /// Where nothing is a pattern.
    pub fn path(&self) -> Result<Path, Condition> {
        path(&self.names)
    }
}

/// The path without the query of a signed address, which has moved into its store's part.
pub fn held(path: &str) -> String {
    inside(path).unwrap_or_else(|| path.to_owned())
}

pub fn path(names: &[String]) -> Result<Path, Condition> {
    let text = names.join("/");
    Path::parse(&text).map_err(|error| Condition::new("PATH_NOT_FOUND", "42K03", format!("{text}: {error}")))
}

fn names(path: &str) -> Vec<String> {
    let path = firesteel_sources::warehouse::normalized(&format!("/{path}"));
    path.split('/').filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

fn absolute(path: &str) -> Result<Vec<String>, Condition> {
    let absolute = std::path::absolute(path)
        .map_err(|error| Condition::new("PATH_NOT_FOUND", "42K03", format!("{path:?}: {error}")))?;
    let mut names = Vec::new();
    for part in absolute.components() {
        match part {
            Component::Normal(name) => names.push(name.to_string_lossy().into_owned()),
            Component::ParentDir => drop(names.pop()),
            Component::RootDir | Component::CurDir | Component::Prefix(_) => {}
        }
    }
    Ok(names)
}
