//! Names below a lake table's: `t.snapshots`, `t.files`, `` `t$files` ``, `t.branch_audit`.

use super::Names;
use firesteel_sources::authorization::Privilege;
use firesteel_spark_plans::Rows;
use firesteel_spark_tree::{Condition, Options};
use std::sync::Arc;

/// Those of Iceberg and Paimon, also if they are not supported.
const NAMES: &str = "snapshots history files data_files delete_files partitions manifests refs metadata_log_entries options entries \
    all_files all_data_files all_delete_files all_entries all_manifests position_deletes changes schemas tags branches audit_log";

/// Before a version, with the option of a read that means the same.
const SELECTORS: [(&str, &str); 4] = [
    ("branch_", "branch"),
    ("tag_", "tag"),
    ("snapshot_id_", "snapshot-id"),
    ("at_timestamp_", "as-of-timestamp"),
];

/// What such a name means.
pub enum LakeView {
    Metadata(String),
    /// The table's rows, read with this option.
    Version(String, String),
}

impl LakeView {
    /// With the table's name, if the name may be one of these.
    pub fn of(name: &[String]) -> Option<(Vec<String>, Self)> {
        let (last, above) = name.split_last()?;
        let (table, last) = match last.rsplit_once(['$', '#']) {
            Some((table, last)) => ([above, &[table.to_owned()]].concat(), last),
            None => (above.to_vec(), last.as_str()),
        };
        let version = SELECTORS.iter().find_map(|(prefix, option)| {
            Some(Self::Version((*option).to_owned(), last.strip_prefix(prefix)?.to_owned()))
        });
        let metadata = NAMES
            .split_whitespace()
            .find(|own| own.eq_ignore_ascii_case(last))
            .map(|own| Self::Metadata(own.to_owned()));
        Some((table, metadata.or(version)?)).filter(|(table, _)| !table.is_empty())
    }
}

impl Names<'_> {
    /// A metadata table, or a version; `None` if the name means neither.
    pub fn below_table(&self, name: &[String], options: &Options) -> Result<Option<Rows>, Condition> {
        let Some((above, view)) = LakeView::of(name) else { return Ok(None) };
        let by_path = self.cx.table_by_path(&above)?.map(Arc::new);
        let Some(table) = by_path.or_else(|| self.current(&above).ok().flatten()) else { return Ok(None) };

        self.cx.authorize(&table, Privilege::Select)?;
        self.cx.open(&table).metadata_table(self.cx, view, options)
    }
}
