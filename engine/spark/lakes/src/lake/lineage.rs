//! The id of each row and the version of its last change, for statements that write rows again.

use super::{ExtraColumns, ScanFile};
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, ident, when};
use firesteel_parquet::ROW_INDEX;
use firesteel_spark_files::scan::{FILE, Scan, failed};
use firesteel_spark_tree::{Condition, DataType, Field};

pub const ROW_LINEAGE: [&str; 2] = ["stable id of the row", "last version of the row"];
const OF_FILE: [&str; 2] = ["first row id of the file", "row version of the file"];

fn long(name: &str) -> Field {
    Field::new(name, DataType::Long, true)
}

/// Has a scan read what [`resolved`] needs.
pub fn add_inputs(materialized: &[Field; 2], files: &mut [ScanFile], extras: &mut ExtraColumns) {
    extras.stored = [&[long(ROW_INDEX)], materialized.as_slice()].concat();
    extras.constants.extend(OF_FILE.map(long));
    for (task, values) in files {
        let first = task.file.first_row_id;
        values.extend([first.into(), first.map(|_| task.file.sequence_number).into()]);
    }
}

/// The table's columns, [`ROW_LINEAGE`], and the extra ones.
pub fn resolved(
    scan: Scan,
    materialized: &[Field; 2],
    columns: Vec<Field>,
    extras: ExtraColumns,
) -> Result<Scan, Condition> {
    let inherited = [ident(OF_FILE[0]) + ident(ROW_INDEX), ident(OF_FILE[1])];
    let value = |field: &Field| {
        let Some(at) = ROW_LINEAGE.iter().position(|name| *name == field.name) else {
            return Ok(ident(&field.name));
        };
        let own = ident(&materialized[at].name);
        when(own.clone().is_null(), inherited[at].clone())
            .otherwise(own)
            .map(|value| value.alias(&field.name))
    };

    let schema = [columns, ROW_LINEAGE.map(long).into(), extras.stored, extras.constants].concat();
    let values = schema.iter().map(value).collect::<Result<Vec<_>, _>>().map_err(failed)?;
    let project = |plan: LogicalPlan, last: Option<Expr>| {
        LogicalPlanBuilder::from(plan)
            .project(values.iter().cloned().chain(last))
            .and_then(LogicalPlanBuilder::build)
            .map_err(failed)
    };
    Ok(Scan {
        plan: project(scan.plan, None)?,
        with_files: project(scan.with_files, Some(ident(FILE)))?,
        schema,
        ..scan
    })
}
