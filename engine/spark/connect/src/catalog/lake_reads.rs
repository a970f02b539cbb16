//! Reads of lake tables by their directories, and of the names below a lake table's.

use super::Names;
use crate::lake::{LakeView, named_by_path};
use firesteel_lake::LakeFormat;
use firesteel_spark_files::Scan;
use firesteel_spark_plans::{Rows, Source, in_memory};
use firesteel_spark_tree::{Condition, DataType, Options};

impl Names<'_> {
    /// Each action reads the newest version, with the columns that the first has found.
    pub(super) fn newest(
        &self,
        scan: Scan,
        given: Option<&DataType>,
        options: &Options,
        paths: &[String],
    ) -> Result<Rows, Condition> {
        if given.is_some_and(|given| {
            given.simple_string() != DataType::Struct(scan.schema.clone()).simple_string()
        }) {
            let message = "a lake table has its own schema; leave out .schema(…)";
            return Err(Condition::new("DELTA_UNSUPPORTED_SCHEMA_DURING_READ", "0AKDC", message));
        }
        let bound =
            self.binding.remember("columns of a lake table", &format!("{paths:?} {options:?}"), || {
                scan.schema.clone()
            });
        let rows = Rows::of(scan.with_files, &scan.schema)?;
        if bound == scan.schema {
            Ok(rows)
        } else {
            self.as_bound(rows, &paths.join(""), &scan.schema, &bound)
        }
    }

    /// `spark.read.format("iceberg").load(…)`, of a directory or a name.
    pub(super) fn read_lake(
        &self,
        format: &dyn LakeFormat,
        given: Option<&DataType>,
        options: &Options,
        paths: &[String],
    ) -> Result<Rows, Condition> {
        let (([path], _) | ([], Some(path))) = (paths, options.get("path")) else {
            return Err(firesteel_lake::error::invalid(format!(
                "{} tables are read by one name or path",
                format.name()
            )));
        };
        let name = named_by_path(format, path)?;
        match self.below_table(&name, options)? {
            Some(source) if path.contains('/') => Ok(source.rows),
            _ if path.contains('/') => {
                self.newest(self.cx.read_lake_path(format, path, options)?, given, options, paths)
            }
            _ if given.is_some() => {
                Err(firesteel_lake::error::invalid("a lake table has its own schema; leave out .schema(…)"))
            }
            _ => Ok(self.table(&name, options)?.rows),
        }
    }

    /// A metadata table, or a version; `None` if the name means neither.
    pub(super) fn below_table(
        &self,
        name: &[String],
        options: &Options,
    ) -> Result<Option<Source>, Condition> {
        let Some((above, view)) = LakeView::of(name) else { return Ok(None) };
        let found =
            self.cx.table_by_path(&above)?.map(Into::into).or_else(|| self.current(&above).ok().flatten());
        let Some(table) = found.filter(|table| table.is_lake_table()) else { return Ok(None) };
        let rows = match view {
            LakeView::Metadata(kind) => {
                let mut answer = self.cx.metadata_table(&table, &kind, options)?;
                in_memory(answer.batches.swap_remove(0), &answer.schema)?
            }
            LakeView::Version(option, version) => {
                let Some(open) = self.cx.lake_table(&table)? else { return Ok(None) };
                let scan = self
                    .cx
                    .read_lake(&open, &options.clone().into_iter().chain([(option, version)]).collect())?;
                Rows::of(scan.with_files, &scan.schema)?
            }
        };
        Ok(Some(Source { rows, name: name.to_vec() }))
    }
}
