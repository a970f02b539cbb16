//! `cleanSource`: deletes or archives the files that a stream has read.

use datafusion::object_store::ObjectMeta;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_tree::Condition;

const WILDCARDS: [char; 6] = ['*', '?', '[', ']', '{', '}'];

#[derive(Clone)]
pub struct SourceCleaner {
    /// The source's path, up to its first wildcard.
    source: Directory,
    archive: Option<Directory>,
}

fn invalid(message: &str) -> Condition {
    invalid_stream("INVALID_OPTIONS", message).raised_as("java.lang.IllegalArgumentException")
}

/// Errs on the side of a match.
fn may_match(pattern: &str, name: &str) -> bool {
    match (pattern.split_once(WILDCARDS), pattern.rsplit_once(WILDCARDS)) {
        (Some((prefix, _)), Some((_, suffix))) => name.starts_with(prefix) && name.ends_with(suffix),
        _ => pattern == name,
    }
}

impl SourceCleaner {
    pub fn of(
        cx: &StatementContext<'_>,
        path: &str,
        options: &mut StreamOptions,
    ) -> Result<Option<Self>, Condition> {
        let mode = options.text("cleanSource").map(|mode| mode.to_lowercase());
        let archive = match (mode.as_deref(), options.text("sourceArchiveDir")) {
            (None | Some("off"), _) => return Ok(None),
            (Some("delete"), _) => None,
            (Some("archive"), Some(archive)) => Some(Directory::open(cx, &archive)?),
            _ => return Err(invalid("cleanSource is off, delete, or archive with a sourceArchiveDir")),
        };

        let path = cx.data_path(path)?;
        let (base, pattern) = path.split_at(
            path.find(WILDCARDS).map_or(path.len(), |at| path[..at].rfind('/').map_or(0, |at| at + 1)),
        );
        let source = Directory::open(cx, base)?;
        if let Some(Directory { location, .. }) = &archive {
            let inside = location.root.prefix_match(&source.location.root);
            let is_read = inside.is_some_and(|names| {
                pattern.split_terminator('/').zip(names).all(|(own, name)| may_match(own, name.as_ref()))
            });
            if is_read || location.url != source.location.url || location.root.as_ref().is_empty() {
                return Err(invalid(
                    "sourceArchiveDir has to be in the same store as the source, and outside of its path",
                ));
            }
        }

        let cleaner = Self { source, archive };
        cleaner.check_is_no_sink()?;
        Ok(Some(cleaner))
    }

    fn check_is_no_sink(&self) -> Result<(), Condition> {
        if self.source.below("_spark_metadata").numbers()?.is_empty() {
            return Ok(());
        }
        Err(Condition::unsupported("cleanSource for the directory of a file sink"))
    }

    /// The archive has a file under its whole path.
    pub fn clean(&self, files: Vec<ObjectMeta>) -> Result<(), Condition> {
        self.check_is_no_sink()?;
        let Some(archive) = &self.archive else {
            self.source.delete_files(files);
            return Ok(());
        };
        files.iter().try_for_each(|file| {
            archive
                .rename(&file.location, &archive.location.root.parts().chain(file.location.parts()).collect())
        })
    }
}
