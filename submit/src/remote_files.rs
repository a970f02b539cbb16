//! A script and its files at URLs. They are downloaded, and then count as files of this machine.

use crate::cli::Submission;
use crate::exit::{Exit, Failure, warn};
use crate::run::Scratch;
use crate::store_files::{StoreFiles, is_url};
use std::collections::BTreeMap;

/// Files side by side under their own names, so that a script finds its modules beside it. A second of one name gets a directory.
#[derive(Debug, Default)]
pub struct Layout(BTreeMap<String, String>);

impl Layout {
    /// Returns a relative path, which is the same whenever `source` is named.
    pub fn place(&mut self, source: &str) -> String {
        let path = source.split('?').next().unwrap_or(source);
        let name = path.rsplit('/').next().filter(|name| !["", ".", ".."].contains(name)).unwrap_or("file");
        let own = match self.0.values().any(|taken| taken == name) {
            true => format!(".{}/{name}", self.0.len()),
            false => name.to_owned(),
        };
        self.0.entry(source.to_owned()).or_insert(own).clone()
    }

    /// Each source with its relative path.
    pub fn files(&self) -> impl Iterator<Item = (&String, &String)> {
        self.0.iter()
    }
}

/// `FILE#NAME` without the name, and `#NAME` or nothing.
pub fn without_alias(entry: &str) -> (&str, &str) {
    let (path, _) = crate::file_uris::split_alias(entry.as_ref());
    entry.split_at(path.as_os_str().len())
}

/// Replaces the URLs among a submission's files. Returns the directory of the copies, if there are any.
pub fn download(
    submission: &mut Submission,
    store: impl FnOnce(&Submission) -> Result<StoreFiles, Failure>,
) -> Result<Option<Scratch>, Failure> {
    let mut has_urls = false;
    submission.map_files(|entry| {
        has_urls |= is_url(entry);
        None
    });
    let is_jar = submission.is_jar();
    if !has_urls && !(is_jar && submission.foreign.jars().iter().any(|jar| is_url(jar))) {
        return Ok(None);
    }

    let store = store(submission)?;
    let scratch = Scratch::create_for(submission.container.as_ref()).map_err(|error| {
        Failure::new(Exit::ApplicationFailed, format!("cannot create a directory for downloads: {error}"))
    })?;
    let local = |place: &str| scratch.path().join(place).display().to_string();

    let mut layout = Layout::default();
    submission.map_files(|entry| {
        let (url, alias) = without_alias(entry);
        is_url(url).then(|| local(&layout.place(url)) + alias)
    });
    store.copy(&Vec::from_iter(layout.files().map(|(url, place)| (store.qualified(url), local(place)))))?;

    // An application fails only if it uses a class of a jar that is missing.
    let download_jar = |jar: String| {
        if !is_jar || !is_url(&jar) {
            return jar;
        }
        let target = local(&layout.place(&jar));
        let copied = store.copy(&[(store.qualified(&jar), target.clone())]);
        copied.inspect_err(|failure| warn(&failure.message, &failure.hint)).map_or(jar, |()| target)
    };
    let jars = submission.foreign.jars().into_iter().map(download_jar).collect();
    submission.foreign.set_jars(jars);
    Ok(Some(scratch))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_keep_their_names_and_stay_apart() {
        let mut layout = Layout::default();
        let places =
            ["s3://a/job.py", "s3://b/job.py", "https://h/conf.json?sig=x/y", "s3://a/job.py", "s3://a/.."];
        assert_eq!(
            places.map(|url| layout.place(url)),
            ["job.py", ".1/job.py", "conf.json", "job.py", "file"]
        );
    }
}
