//! `DeltaTable` of the package delta-spark, and `df.mergeInto`.

use super::{Reader, decode, invalid, missing, tree_type};
use crate::protocol as wire;
use crate::protocol::delta_command::CommandType;
use crate::protocol::delta_relation::RelationType;
use firesteel_spark_sql::{delta_path_name, parse_expression_with, parse_name};
use firesteel_spark_tree::{
    CatalogCommand, CloneSource, ColumnAssignment, Condition, DataType, Expression, Field, Generation,
    Identity, LakeStatement, Merge, MergeAction, MergeClause, MetadataChange, Node, Options, Relation,
    RowChange, Statement, TableChange, TableDefinition, TableMaintenance, quoted_if_needed,
};
use prost::Message;
use prost::bytes::Bytes;

fn unpacked<M: Message + Default>(extension: &wire::Extension, name: &str) -> Result<M, Condition> {
    match extension.type_url.rsplit('/').next().unwrap_or_default() {
        found if found == name => decode(&extension.value, name),
        other => Err(Condition::unsupported(format!("the extension {other}"))),
    }
}

fn table_name(table: Option<wire::DeltaTable>) -> Result<Vec<String>, Condition> {
    let table = table.ok_or_else(|| missing("DeltaTable"))?;
    table.path.map_or_else(|| parse_name(&table.table_or_view_name), |path| Ok(delta_path_name(&path.path)))
}

fn question(command: CatalogCommand, table: &[String]) -> Statement {
    let table = table.iter().map(|part| quoted_if_needed(part)).collect::<Vec<_>>().join(".");
    Statement::Query(Node::Catalog { command, arguments: [("table".to_owned(), table)].into() }.into())
}

fn set_properties(table: Option<wire::DeltaTable>, properties: Options) -> Result<Statement, Condition> {
    let change = TableChange::Metadata(MetadataChange::SetProperties(properties));
    Ok(Statement::AlterTable { name: table_name(table)?, view: false, change })
}

impl Reader<'_> {
    /// Changes arrive as relations, too.
    pub(super) fn delta_relation(&mut self, extension: &wire::Extension) -> Result<Statement, Condition> {
        let relation: wire::DeltaRelation = unpacked(extension, "delta.connect.DeltaRelation")?;
        Ok(Statement::Lake(
            match relation.relation_type.ok_or_else(|| missing("DeltaRelation.relation_type"))? {
                RelationType::Scan(scan) => {
                    return Ok(Statement::Query(
                        Node::Table { name: table_name(scan.table)?, options: Options::new() }.into(),
                    ));
                }
                RelationType::DescribeHistory(of) => {
                    return Ok(question(CatalogCommand::DescribeHistory, &table_name(of.table)?));
                }
                RelationType::DescribeDetail(of) => {
                    return Ok(question(CatalogCommand::DescribeDetail, &table_name(of.table)?));
                }
                RelationType::IsDeltaTable(of) => {
                    return Ok(question(CatalogCommand::IsDeltaTable, &delta_path_name(&of.path)));
                }
                RelationType::ConvertToDelta(convert) => convert_to_delta(&convert)?,
                RelationType::RestoreTable(restore) => {
                    let version =
                        restore.version.map(|version| ("versionasof".to_owned(), version.to_string()));
                    let version = [version.unwrap_or(("timestampasof".to_owned(), restore.timestamp))].into();
                    LakeStatement::Maintain(TableMaintenance::Restore {
                        table: table_name(restore.table)?,
                        version,
                    })
                }
                RelationType::DeleteFromTable(delete) => LakeStatement::ChangeRows(RowChange::Delete {
                    target: self.relation(&delete.target)?,
                    condition: self.perhaps(&delete.condition)?,
                }),
                RelationType::UpdateTable(update) => LakeStatement::ChangeRows(RowChange::Update {
                    target: self.relation(&update.target)?,
                    condition: self.perhaps(&update.condition)?,
                    assignments: self.assignments(&update.assignments)?,
                }),
                RelationType::MergeIntoTable(merge) => {
                    LakeStatement::ChangeRows(RowChange::Merge(Box::new(Merge {
                        target: self.relation(&merge.target)?,
                        source: self.relation(&merge.source)?,
                        condition: self.expression(&merge.condition)?,
                        matched: self.delta_clauses(&merge.matched_actions)?,
                        not_matched: self.delta_clauses(&merge.not_matched_actions)?,
                        not_matched_by_source: self.delta_clauses(&merge.not_matched_by_source_actions)?,
                        evolves_schema: merge.with_schema_evolution,
                    })))
                }
                RelationType::OptimizeTable(optimize) => {
                    let filters = optimize
                        .partition_filters
                        .iter()
                        .map(|sql| parse_expression_with(sql, &self.conf.clone().into()));
                    let filters = filters.collect::<Result<Vec<_>, _>>()?.into_iter();
                    LakeStatement::Maintain(TableMaintenance::Optimize {
                        table: table_name(optimize.table)?,
                        partitions: filters.reduce(|one, other| Expression::call("and", vec![one, other])),
                        order_by: optimize
                            .zorder_columns
                            .iter()
                            .map(|name| parse_name(name))
                            .collect::<Result<_, _>>()?,
                    })
                }
            },
        ))
    }

    fn delta_clauses(
        &mut self,
        clauses: &[wire::delta_relation::Clause],
    ) -> Result<Vec<MergeClause>, Condition> {
        use wire::delta_relation::clause::ActionType;
        let read = |clause: &wire::delta_relation::Clause| {
            let action = match clause
                .action_type
                .as_ref()
                .ok_or_else(|| missing("MergeIntoTable.Action.action_type"))?
            {
                ActionType::Delete(_) => MergeAction::Delete,
                ActionType::Update(set) | ActionType::Insert(set) => {
                    MergeAction::Assign(self.assignments(&set.assignments)?)
                }
                ActionType::UpdateStar(_) | ActionType::InsertStar(_) => MergeAction::AssignAll,
            };
            Ok(MergeClause { condition: self.perhaps(&clause.condition)?, action })
        };
        clauses.iter().map(read).collect()
    }

    fn assignments(&mut self, assignments: &[wire::Assignment]) -> Result<Vec<ColumnAssignment>, Condition> {
        let read = |assignment: &wire::Assignment| match self.expression(&assignment.column)? {
            Expression::Column { parts, .. } => {
                Ok(ColumnAssignment { column: parts, value: self.expression(&assignment.value)? })
            }
            _ => Err(invalid("only a column or a field can be assigned a value")),
        };
        assignments.iter().map(read).collect()
    }

    /// `df.mergeInto(table, condition)`
    pub fn merge_into(&mut self, merge: &wire::MergeIntoTableCommand) -> Result<Statement, Condition> {
        Ok(Statement::Lake(LakeStatement::ChangeRows(RowChange::Merge(Box::new(Merge {
            target: Relation::from(Node::Table {
                name: parse_name(&merge.target_table_name)?,
                options: Options::new(),
            }),
            source: self.relation(&merge.source_table_plan)?,
            condition: self.expression(&merge.merge_condition)?,
            matched: self.clauses(&merge.match_actions)?,
            not_matched: self.clauses(&merge.not_matched_actions)?,
            not_matched_by_source: self.clauses(&merge.not_matched_by_source_actions)?,
            evolves_schema: merge.with_schema_evolution,
        })))))
    }

    fn clauses(&mut self, expressions: &[Bytes]) -> Result<Vec<MergeClause>, Condition> {
        use wire::merge_action::ActionType;
        let read = |bytes: &Bytes| {
            let Some(wire::expression::ExprType::MergeAction(clause)) =
                decode::<wire::Expression>(bytes, "Expression")?.expr_type
            else {
                return Err(missing("MergeAction"));
            };
            let clause: wire::MergeAction = decode(&clause, "MergeAction")?;
            let action = match clause.action_type() {
                ActionType::Delete => MergeAction::Delete,
                ActionType::Insert | ActionType::Update => {
                    MergeAction::Assign(self.assignments(&clause.assignments)?)
                }
                ActionType::InsertStar | ActionType::UpdateStar => MergeAction::AssignAll,
                ActionType::Invalid => return Err(missing("MergeAction.action_type")),
            };
            Ok(MergeClause { condition: self.perhaps(&clause.condition)?, action })
        };
        expressions.iter().map(read).collect()
    }
}

pub fn delta_command(extension: &wire::Extension) -> Result<Statement, Condition> {
    let command: wire::DeltaCommand = unpacked(extension, "delta.connect.DeltaCommand")?;
    match command.command_type.ok_or_else(|| missing("DeltaCommand.command_type"))? {
        CommandType::VacuumTable(vacuum) => {
            let (table, retain_hours) = (table_name(vacuum.table)?, vacuum.retention_hours);
            Ok(Statement::Lake(LakeStatement::Maintain(TableMaintenance::Vacuum {
                table,
                retain_hours,
                is_dry_run: false,
            })))
        }
        CommandType::UpgradeTableProtocol(upgrade) => {
            let versions = [
                ("delta.minReaderVersion", upgrade.reader_version),
                ("delta.minWriterVersion", upgrade.writer_version),
            ];
            set_properties(
                upgrade.table,
                versions.map(|(key, version)| (key.to_owned(), version.to_string())).into(),
            )
        }
        CommandType::AddFeatureSupport(add) => set_properties(
            add.table,
            [(format!("delta.feature.{}", add.feature_name), "supported".to_owned())].into(),
        ),
        CommandType::CreateDeltaTable(create) => create_table(create).map(Statement::CreateTable),
        CommandType::CloneTable(clone) => clone_table(clone).map(Statement::CreateTable),
        CommandType::Generate(generate) => {
            let task = TableMaintenance::Generate { table: table_name(generate.table)?, mode: generate.mode };
            Ok(Statement::Lake(LakeStatement::Maintain(task)))
        }
        CommandType::DropFeatureSupport(_) => Err(Condition::unsupported("dropFeatureSupport")),
    }
}

fn convert_to_delta(convert: &wire::delta_relation::Convert) -> Result<LakeStatement, Condition> {
    let partitions = match (&convert.partition_schema_struct, convert.partition_schema_string.as_str()) {
        (Some(schema), _) => tree_type(schema)?,
        (None, "") => DataType::Struct(Vec::new()),
        (None, ddl) => DataType::from_ddl(ddl)?,
    };
    let DataType::Struct(partition_columns) = partitions else {
        return Err(invalid("a partition schema has names and types, as in `day DATE`"));
    };
    Ok(LakeStatement::ConvertToDelta { table: parse_name(&convert.identifier)?, partition_columns })
}

fn clone_table(clone: wire::delta_command::CloneTable) -> Result<TableDefinition, Condition> {
    let mut version = Options::new();
    version.extend(clone.version.map(|number| ("versionasof".to_owned(), number.to_string())));
    version.extend(clone.timestamp.map(|time| ("timestampasof".to_owned(), time)));
    let source = CloneSource { table: table_name(clone.table)?, version, is_shallow: clone.is_shallow };

    let is_path = clone.target.contains('/') && !clone.target.contains('`');
    Ok(TableDefinition {
        name: if is_path { delta_path_name(&clone.target) } else { parse_name(&clone.target)? },
        format: Some("delta".to_owned()),
        clone_of: Some(Box::new(source)),
        replace: clone.replace,
        properties: clone.properties,
        ..TableDefinition::default()
    })
}

fn create_table(create: wire::delta_command::Create) -> Result<TableDefinition, Condition> {
    use wire::delta_command::create::{Column, Mode};
    let field = |column: &Column| {
        let data_type = tree_type(column.data_type.as_ref().ok_or_else(|| missing("Column.data_type"))?)?;
        let field = Field {
            metadata: column.metadata.clone(),
            ..Field::new(&column.name, data_type, column.nullable)
        };
        let identity = column.identity_info.map(|info| Identity {
            start: info.start,
            step: info.step,
            allows_insert: info.allow_explicit_insert,
            high_water_mark: None,
        });
        let expression = column.generated_always_as.clone().map(Generation::Expression);
        let field =
            expression.or(identity.map(Generation::Identity)).iter().fold(field, Field::with_generation);
        Ok(column.comment.iter().fold(field, |field, comment| field.with_comment(comment)))
    };
    let fields = create.columns.iter().map(field).collect::<Result<Vec<_>, Condition>>()?;
    let (name, location) = match (&create.table_name, &create.location) {
        (Some(name), location) => (parse_name(name)?, location.clone()),
        (None, Some(path)) => (delta_path_name(path), None),
        (None, None) => return Err(invalid("a table needs a name or a location")),
    };
    Ok(TableDefinition {
        name,
        location,
        schema: (!fields.is_empty()).then_some(DataType::Struct(fields)),
        format: Some("delta".to_owned()),
        cluster_by: create
            .clustering_columns
            .iter()
            .map(|name| parse_name(name))
            .collect::<Result<_, _>>()?,
        if_not_exists: create.mode() == Mode::CreateIfNotExists,
        must_exist: create.mode() == Mode::Replace,
        replace: matches!(create.mode(), Mode::Replace | Mode::CreateOrReplace),
        partition_by: create.partitioning_columns,
        comment: create.comment,
        properties: create.properties,
        ..TableDefinition::default()
    })
}
