//! Relative paths in a script mean the directory in which the user ran `submit`, wherever the driver runs. Addresses become what
//! DataFusion can hold.

use datafusion::sql::parser::{CopyToStatement, CreateExternalTable, ExplainStatement, Statement};
use firesteel_runtime::store::address;
use std::path::{Path, PathBuf};
use url::Url;

/// A relative path that nothing says the start of.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the path {0:?} is relative, and the submitter's directory is not known\nhint: use an absolute path or a URL"
)]
pub struct NoWorkingDirectory(String);

/// Makes the paths of `CREATE EXTERNAL TABLE` and `COPY … TO` absolute.
pub fn make_absolute(
    statement: &mut Statement,
    working_directory: Option<&Path>,
) -> Result<(), NoWorkingDirectory> {
    match statement {
        Statement::CreateExternalTable(CreateExternalTable { locations, .. }) => {
            locations.iter_mut().try_for_each(|location| absolute(location, working_directory))
        }
        Statement::CopyTo(CopyToStatement { target, .. }) => absolute(target, working_directory),
        Statement::Explain(ExplainStatement { statement, .. }) => make_absolute(statement, working_directory),
        Statement::Statement(_) | Statement::Reset(_) => Ok(()),
    }
}

pub(crate) fn absolute(
    path: &mut String,
    working_directory: Option<&Path>,
) -> Result<(), NoWorkingDirectory> {
    // A database, whose format knows where a relative file is.
    if path.starts_with("jdbc:") || path.starts_with("connection:") {
        return Ok(());
    }
    if path.contains("://") || Path::new(path.as_str()).is_absolute() {
        *path = address::inside(path).unwrap_or_else(|| std::mem::take(path));
        return Ok(());
    }
    let base = working_directory.ok_or_else(|| NoWorkingDirectory(path.clone()))?;
    let is_directory = path.ends_with('/');
    // DataFusion takes these for patterns. The user means the ones that are in the script, not those in the directory's own name.
    let is_pattern = |text: &str| text.contains(['*', '?', '[']);
    let clean = |path: PathBuf| path.components().collect::<PathBuf>();
    let written = base.to_string_lossy();
    let mut joined = match (is_pattern(&written), is_pattern(path)) {
        (true, true) => clean(Path::new(&escaped(&written)).join(&*path)).display().to_string(),
        (true, false) => {
            let target = clean(base.join(&*path));
            let url = match is_directory || target.is_dir() {
                true => Url::from_directory_path(&target),
                false => Url::from_file_path(&target),
            };
            url.map_or_else(|()| target.display().to_string(), String::from)
        }
        (false, _) => clean(base.join(&*path)).display().to_string(),
    };
    if is_directory && !joined.ends_with('/') {
        joined.push('/');
    }
    *path = joined;
    Ok(())
}

/// A pattern that only this text matches.
fn escaped(text: &str) -> String {
    text.chars().fold(String::new(), |mut pattern, c| {
        match c {
            '*' | '?' | '[' | ']' => pattern.extend(['[', c, ']']),
            c => pattern.push(c),
        }
        pattern
    })
}
