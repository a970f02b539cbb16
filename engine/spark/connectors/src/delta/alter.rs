//! `ALTER TABLE` of a Delta table: a commit with new metadata.

use super::create::check_no_secrets;
use super::{begin, open_delta};
use crate::nested_columns::{change_columns, follow_in_properties};
use crate::row_level::trees::{self, filter};
use crate::row_level::{commit_after, generated};
use firesteel_delta::schema::DeltaSchema;
use firesteel_delta::{Delta, FORMAT, Metadata, clustering, properties};
use firesteel_spark_lakes::delta::schema::{self, PhysicalNames};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{Table, change_properties};
use firesteel_spark_session::errors::ANALYSIS;
use firesteel_spark_tree::{ColumnChange, Condition, Field, MetadataChange, Node, Options, TableChange};

pub fn alter_delta(cx: &StatementContext<'_>, stored: &Table, change: &TableChange) -> Result<(), Condition> {
    let table = open_delta(cx, stored.location())?;
    let old = &table.snapshot.metadata;
    let mut metadata = Metadata::clone(old);
    let DeltaSchema { stored: mut columns, partition_by, .. } = DeltaSchema::of(old)?;
    let mut apply =
        || change_columns(&Delta, &stored.name, &mut columns, change, |old, new| changed(cx, old, new));

    let operation = match change {
        TableChange::Metadata(change) => set_properties(&mut metadata, change)?,
        TableChange::ClusterBy(_) => "CLUSTER BY",
        TableChange::AddColumns(_) => {
            apply()?;
            "ADD COLUMNS"
        }
        TableChange::RenameColumn { .. } => {
            require_mapping(old, "RENAME")?;
            apply()?;
            metadata.partition_columns = partition_by.iter().map(|at| columns[*at].name.clone()).collect();
            "RENAME COLUMN"
        }
        TableChange::DropColumns { .. } => {
            require_mapping(old, "DROP")?;
            apply()?;
            "DROP COLUMNS"
        }
        TableChange::AddConstraint { name: constraint, sql } => {
            if metadata.configuration.insert(constraint_key(constraint), sql.clone()).is_some() {
                let message = format!("there is a constraint {constraint} already; drop it first");
                return Err(Condition::new("DELTA_CONSTRAINT_ALREADY_EXISTS", "42710", message));
            }
            check_rows(cx, stored.location(), constraint, sql)?;
            "ADD CONSTRAINT"
        }
        TableChange::DropConstraint { name, if_exists } => {
            if metadata.configuration.remove(&constraint_key(name)).is_none() && !if_exists {
                return Err(Condition::new(
                    "DELTA_CONSTRAINT_DOES_NOT_EXIST",
                    "42704",
                    format!("there is no constraint {name}"),
                ));
            }
            "DROP CONSTRAINT"
        }
        _ => {
            apply()?;
            "CHANGE COLUMN"
        }
    };
    let names = match (properties::column_mapping(old), properties::column_mapping(&metadata)) {
        (None, Some("name")) => PhysicalNames::Logical,
        (before, after) if before == after => PhysicalNames::Random,
        _ => {
            return Err(Condition::unsupported("this change of delta.columnMapping.mode")
                .instead("the one from none to name"));
        }
    };
    follow_in_properties(&mut metadata.configuration, change);
    schema::set_columns(&mut metadata, &columns, names)?;
    check_constraints_resolve(cx, &metadata)?;
    if matches!(change, TableChange::RenameColumn { .. } | TableChange::DropColumns { .. }) {
        generated::check_definitions(cx, &columns, &metadata.partition_columns)?;
    }

    let mut lake = begin(cx, stored.location(), operation)?;
    lake.check_writers_for(cx, change)?;
    lake.transaction.set_definition(metadata.definition()?)?;
    if let TableChange::ClusterBy(columns) = change {
        clustering::cluster_by(&mut lake.transaction, columns.clone())?;
    }
    commit_after(cx, &mut lake, |_| Ok(()))
}

/// Fails if a row of the table violates a new constraint.
fn check_rows(
    cx: &StatementContext<'_>,
    location: &str,
    constraint: &str,
    sql: &str,
) -> Result<(), Condition> {
    let rows = Node::Read {
        format: Some(FORMAT.to_owned()),
        schema: None,
        options: Options::new(),
        paths: vec![location.to_owned()],
    }
    .into();
    let violations = trees::project(filter(rows, trees::is_not_true(cx.parse_sql(sql)?)), vec![trees::TRUE]);
    if cx.first_rows(&violations)?.1.is_empty() {
        return Ok(());
    }
    let message = format!("the table has rows that violate the new constraint {constraint} ({sql})");
    Err(Condition::new("DELTA_NEW_CHECK_CONSTRAINT_VIOLATION", "23512", message).raised_as(ANALYSIS))
}

pub(super) fn constraint_key(name: &str) -> String {
    format!("{}{}", properties::CONSTRAINTS, name.to_lowercase())
}

fn set_properties(metadata: &mut Metadata, change: &MetadataChange) -> Result<&'static str, Condition> {
    let (change, operation) = match change {
        MetadataChange::SetProperties(new) => {
            let new =
                new.iter().map(|(key, value)| properties::checked(key, value)).collect::<Result<_, _>>()?;
            let new = Metadata { configuration: new, ..Metadata::default() };
            check_no_secrets(&new)?;
            (MetadataChange::SetProperties(new.configuration), "SET TBLPROPERTIES")
        }
        MetadataChange::UnsetProperties(keys) => {
            let spelt = |key: &String| {
                let is_it = |own: &&String| own.starts_with("delta.") && own.eq_ignore_ascii_case(key);
                metadata.configuration.keys().find(is_it).unwrap_or(key).clone()
            };
            (MetadataChange::UnsetProperties(keys.iter().map(spelt).collect()), "UNSET TBLPROPERTIES")
        }
        other => (other.clone(), "SET TBLPROPERTIES"),
    };
    let old = metadata.clone();
    change_properties(&change, &mut metadata.configuration, &mut metadata.description)?;
    let has_own_times = |metadata: &Metadata| properties::is_on(metadata, properties::IN_COMMIT_TIMESTAMPS);
    if has_own_times(&old) && !has_own_times(metadata) && operation.starts_with("SET") {
        return Err(Condition::unsupported(format!("turning {} off", properties::IN_COMMIT_TIMESTAMPS)));
    }
    properties::keep_lasting(&old, metadata);
    Ok(operation)
}

fn changed(cx: &StatementContext<'_>, column: Field, change: &ColumnChange) -> Result<Field, Condition> {
    match change {
        ColumnChange::Comment(_) | ColumnChange::DropNotNull | ColumnChange::Move(_) => Ok(column),
        ColumnChange::Default(sql) => {
            let column = column.with_default(sql.as_deref());
            cx.check_default(&column)?;
            Ok(column)
        }
        ColumnChange::Type(to) => {
            let message = format!(
                "`{}` cannot become {}; overwrite the table with overwriteSchema=true",
                column.name,
                to.sql()
            );
            Err(Condition::new("DELTA_UNSUPPORTED_ALTER_TABLE_CHANGE_COL_OP", "0AKDC", message))
        }
    }
}

/// Without column mapping the files know a column by its name.
fn require_mapping(metadata: &Metadata, verb: &str) -> Result<(), Condition> {
    let message = format!(
        "{verb} COLUMN needs column mapping: ALTER TABLE … SET TBLPROPERTIES ('delta.columnMapping.mode' = 'name')"
    );
    let name =
        if verb == "DROP" { "DELTA_UNSUPPORTED_DROP_COLUMN" } else { "DELTA_UNSUPPORTED_RENAME_COLUMN" };
    properties::column_mapping(metadata).map(drop).ok_or_else(|| Condition::new(name, "0AKDC", message))
}

/// Fails if a constraint names a column that the table would no longer have.
pub(super) fn check_constraints_resolve(
    cx: &StatementContext<'_>,
    metadata: &Metadata,
) -> Result<(), Condition> {
    let columns = DeltaSchema::of(metadata)?.columns();
    for (name, sql) in properties::constraints(metadata) {
        cx.resolve(&filter(trees::without_rows(columns.clone()), cx.parse_sql(sql)?)).map_err(|error| {
            let message = format!(
                "the constraint {name} ({sql}) depends on this column; drop it first. {}",
                error.message
            );
            Condition::new("DELTA_CONSTRAINT_DEPENDENT_COLUMN_CHANGE", "42K09", message)
        })?;
    }
    Ok(())
}
