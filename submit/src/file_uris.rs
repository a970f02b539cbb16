//! Spark's `file:` and `local:` before a path. A `local:` file that this machine lacks is looked for on the worker.

use std::path::{Path, PathBuf};

fn after_scheme<'a>(uri: &'a Path, scheme: &str) -> Option<&'a str> {
    let path = uri.to_str()?.strip_prefix(scheme)?;
    Some(path.strip_prefix("//").unwrap_or(path))
}

/// The path in a `local:` URI.
pub fn on_worker(uri: &Path) -> Option<&str> {
    after_scheme(uri, "local:").filter(|path| path.starts_with('/'))
}

/// The plain path of a file on this machine. Any other URI stays as it is.
pub fn resolved(uri: &Path, exists: impl Fn(&Path) -> bool) -> PathBuf {
    let local = after_scheme(uri, "local:").filter(|path| exists(split_alias(Path::new(path)).0));
    after_scheme(uri, "file:").or(local).map_or_else(|| uri.to_owned(), PathBuf::from)
}

/// `FILE#NAME` gives a file another name, unless the `#` is part of its own.
pub fn split_alias(uri: &Path) -> (&Path, Option<&str>) {
    let parts = uri.to_str().and_then(|text| text.rsplit_once('#'));
    match parts.filter(|(_, alias)| !alias.contains('/') && !uri.exists()) {
        Some((path, alias)) => (Path::new(path), Some(alias)),
        None => (uri, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_of_this_machine_comes_before_the_workers() {
        for uri in ["/a/job.py", "file:/a/job.py", "file:///a/job.py", "local:///a/job.py"] {
            assert_eq!(resolved(Path::new(uri), |_| true), Path::new("/a/job.py"));
        }

        for (uri, path) in [
            ("local:///a/job.py", Some("/a/job.py")),
            ("local:/a/job.py", Some("/a/job.py")),
            ("local:job.py", None),
            ("file:///a/job.py", None),
        ] {
            assert_eq!(on_worker(&resolved(Path::new(uri), |_| false)), path, "{uri}");
        }
    }
}
