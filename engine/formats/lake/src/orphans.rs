//! The search for orphan files: which files below a table are its own to delete.

use firesteel_sources::files::hive::Partition;
use firesteel_sources::files::lake::LakeTable;
use object_store::ObjectMeta;
use object_store::path::Path;
use std::collections::HashSet;

pub struct TableDirectory<'a> {
    pub root: &'a Path,
    pub is_local: bool,
    /// The directories of these partition fields are not hidden, whatever their names begin with.
    pub partition_names: Vec<&'a str>,
    pub change_directory: Option<&'a str>,
}

impl TableDirectory<'_> {
    /// The unneeded files of a listing, sorted, without hidden ones and those of tables inside this one.
    ///
    /// List before you load the metadata, so that it knows each file that was committed by then.
    pub fn orphans(
        &self,
        mut listed: Vec<ObjectMeta>,
        needed: &HashSet<Path>,
        is_expired: impl Fn(&ObjectMeta) -> bool,
    ) -> Vec<Path> {
        if self.is_local {
            remove_linked(self.root, &mut listed);
        }

        // A live file that is not listed may be here under another spelling: a link, a mount, a bucket's alias.
        let found: HashSet<&Path> = listed.iter().map(|file| &file.location).collect();
        let unlisted: HashSet<Option<&str>> =
            needed.iter().filter(|path| !found.contains(path)).map(Path::filename).collect();
        let is_unneeded = |file: &ObjectMeta| {
            is_expired(file)
                && !needed.contains(&file.location)
                && !unlisted.contains(&file.location.filename())
        };

        let mut inner_tables = LakeTable::find(self.root, &listed);
        inner_tables.retain(|table| table.directory != *self.root);

        let is_own_name = |name: &str| {
            Some(name) == self.change_directory
                || Partition::parse(name)
                    .is_some_and(|own| self.partition_names.contains(&own.column.as_str()))
        };
        let is_own = |path: &Path| {
            !is_hidden(self.root, path, is_own_name) && !inner_tables.iter().any(|table| table.contains(path))
        };

        let mut paths =
            Vec::from_iter(listed.into_iter().filter(is_unneeded).map(|file| file.location).filter(is_own));
        paths.sort_unstable();
        paths
    }
}

/// A listing of a disk follows symbolic links, and a delete would go through them.
fn remove_linked(root: &Path, listed: &mut Vec<ObjectMeta>) {
    let real = |path: &Path| std::fs::canonicalize(format!("/{path}")).ok();
    let real_root = real(root).unwrap_or_default();

    listed.retain(|file| {
        let relative = file.location.as_ref().strip_prefix(root.as_ref()).unwrap_or_default();
        real(&file.location) == Some(real_root.join(relative.trim_start_matches('/')))
    });
}

/// Users keep other things below a table under such names, for example the checkpoints of streams.
pub fn is_hidden(root: &Path, path: &Path, is_exempt: impl Fn(&str) -> bool) -> bool {
    let hides = |name: &str| name.starts_with(['_', '.']) && !is_exempt(name);
    path == root || path.prefix_match(root).is_none_or(|mut names| names.any(|name| hides(name.as_ref())))
}
