//! What only lake tables have: `DELETE`, `UPDATE`, `MERGE`, their upkeep, and time travel.

use crate::parser::Parser;
use crate::statement::{question, written};
use firesteel_spark_tree::{
    CatalogCommand, CloneSource, ColumnAssignment, Condition, Expression, Generation, Identity,
    LakeStatement, Literal, Merge, MergeAction, MergeClause, Node, Options, PartitionTransform, Relation,
    RowChange, Statement, TIMESTAMP_EXPRESSION, TableChange, TableMaintenance,
};

type Result<T> = std::result::Result<T, Condition>;

impl Parser<'_> {
    /// `None` for any other statement.
    pub fn lake_statement(&mut self) -> Result<Option<Statement>> {
        let statement = if self.take_all(&["DELETE", "FROM"]) {
            LakeStatement::ChangeRows(RowChange::Delete {
                target: self.target()?,
                condition: self.condition_after("WHERE")?,
            })
        } else if self.take("UPDATE") {
            let target = self.target()?;
            self.expect("SET")?;
            let assignments = self.items(Self::assignment)?;
            LakeStatement::ChangeRows(RowChange::Update {
                target,
                assignments,
                condition: self.condition_after("WHERE")?,
            })
        } else if self.sees("MERGE") {
            LakeStatement::ChangeRows(RowChange::Merge(Box::new(self.merge()?)))
        } else if self.take("OPTIMIZE") {
            let (table, partitions) = (self.table_or_path()?, self.condition_after("WHERE")?);
            let order_by = match self.take_all(&["ZORDER", "BY"]) {
                true if self.sees("(") => self.in_brackets(|p| p.items(Self::qualified_name))?,
                true => self.items(Self::qualified_name)?,
                false => Vec::new(),
            };
            LakeStatement::Maintain(TableMaintenance::Optimize { table, partitions, order_by })
        } else if self.take_all(&["REORG", "TABLE"]) {
            let (table, partitions) = (self.table_or_path()?, self.condition_after("WHERE")?);
            self.expect("APPLY")?;
            self.in_brackets(|p| p.expect("PURGE"))?;
            LakeStatement::Maintain(TableMaintenance::Purge { table, partitions })
        } else if self.take("VACUUM") {
            self.vacuum()?
        } else if self.take("RESTORE") {
            self.take("TABLE");
            let table = self.table_or_path()?;
            self.take("TO");
            let version = self.time_travel()?;
            let version =
                version.ok_or_else(|| self.unexpected_with("VERSION AS OF or TIMESTAMP AS OF is missing"))?;
            LakeStatement::Maintain(TableMaintenance::Restore { table, version })
        } else if self.take("CALL") {
            let procedure = self.identifier()?;
            let arguments =
                self.in_brackets(|p| if p.sees(")") { Ok(Vec::new()) } else { p.items(Self::argument) })?;
            LakeStatement::Call { procedure, arguments }
        } else if self.take_all(&["START", "TRANSACTION"]) {
            LakeStatement::StartTransaction
        } else if self.take("COMMIT") {
            LakeStatement::Commit
        } else if self.take("ROLLBACK") {
            LakeStatement::Rollback
        } else if self.take_all(&["CONVERT", "TO", "DELTA"]) {
            let table = self.identifier()?;
            self.take_all(&["NO", "STATISTICS"]);
            let partition_columns =
                if self.take_all(&["PARTITIONED", "BY"]) { self.columns()? } else { Vec::new() };
            LakeStatement::ConvertToDelta { table, partition_columns }
        } else if self.take("GENERATE") {
            let mode = self.name()?;
            self.expect_all(&["FOR", "TABLE"])?;
            LakeStatement::Maintain(TableMaintenance::Generate { table: self.table_or_path()?, mode })
        } else {
            return Ok(self.lake_description()?.map(Statement::Query));
        };
        Ok(Some(Statement::Lake(statement)))
    }

    /// `[SHALLOW | DEEP] CLONE table [VERSION AS OF …]`
    pub fn clone_source(&mut self) -> Result<Option<Box<CloneSource>>> {
        let is_shallow = self.take_all(&["SHALLOW", "CLONE"]);
        if !(is_shallow || self.take_all(&["DEEP", "CLONE"]) || self.take("CLONE")) {
            return Ok(None);
        }

        let table = self.identifier()?;
        let version = self.time_travel()?.unwrap_or_default();
        Ok(Some(Box::new(CloneSource { table, version, is_shallow })))
    }

    /// What follows `GENERATED`.
    pub fn generation(&mut self) -> Result<Generation> {
        let allows_insert = self.take_all(&["BY", "DEFAULT", "AS"]);
        if !allows_insert {
            self.expect_all(&["ALWAYS", "AS"])?;
            if self.sees("(") {
                return Ok(Generation::Expression(self.in_brackets(|p| p.with_text(Self::expression))?.1));
            }
        }

        self.expect("IDENTITY")?;
        let mut identity = Identity { start: 1, step: 1, allows_insert, high_water_mark: None };
        if self.take("(") {
            while !self.take(")") {
                let number = if self.take_all(&["START", "WITH"]) {
                    &mut identity.start
                } else {
                    self.expect_all(&["INCREMENT", "BY"])?;
                    &mut identity.step
                };
                let sign = if self.take("-") { -1 } else { 1 };
                *number = sign * self.integer::<i64>()?;
            }
        }
        Ok(Generation::Identity(identity))
    }

    pub fn sees_lake_description_at(&self, n: usize) -> bool {
        self.sees_any_at(n, &["DESCRIBE", "DESC"])
            && self.sees_any_at(n + 1, &["HISTORY", "DETAIL"])
            && !self.ends_at(n + 2)
    }

    /// `DESCRIBE HISTORY t [LIMIT n]`, `DESCRIBE DETAIL t`
    pub fn lake_description(&mut self) -> Result<Option<Relation>> {
        if !self.sees_lake_description_at(0) {
            return Ok(None);
        }
        let name = if self.sees_at(1, "HISTORY") {
            CatalogCommand::DescribeHistory
        } else {
            CatalogCommand::DescribeDetail
        };
        self.skip(2);
        let table = written(&self.table_or_path()?);
        let limit =
            self.take("LIMIT").then(|| self.integer::<u32>()).transpose()?.map(|limit| limit.to_string());
        match question(name, [("table", Some(table)), ("limit", limit)]) {
            Statement::Query(relation) => Ok(Some(relation)),
            _ => Ok(None),
        }
    }

    fn table_or_path(&mut self) -> Result<Vec<String>> {
        if self.sees_string() { Ok(crate::delta_path_name(&self.string()?)) } else { self.identifier() }
    }

    fn target(&mut self) -> Result<Relation> {
        let table = Node::Table { name: self.identifier()?, options: Options::new() }.into();
        if self.sees_any(&["SET", "USING"]) { Ok(table) } else { self.aliased(table, None) }
    }

    fn condition_after(&mut self, word: &str) -> Result<Option<Expression>> {
        self.take(word).then(|| self.expression()).transpose()
    }

    fn assignment(&mut self) -> Result<ColumnAssignment> {
        let column = self.qualified_name()?;
        self.expect("=")?;
        Ok(ColumnAssignment { column, value: self.expression()? })
    }

    /// Whether `MERGE INTO` stands anywhere in the rest of the text.
    pub fn has_merge(&self) -> bool {
        let mut rest = (0..).take_while(|n| !self.ends_statement_at(*n));
        rest.any(|n| self.sees_at(n, "MERGE") && self.sees_any_at(n + 1, &["INTO", "WITH"]))
    }

    pub fn merge(&mut self) -> Result<Merge> {
        self.expect("MERGE")?;
        let evolves_schema = self.take_all(&["WITH", "SCHEMA", "EVOLUTION"]);
        self.expect("INTO")?;
        let target = self.target()?;
        self.expect("USING")?;
        let source = self.relation_primary()?;
        self.expect("ON")?;
        let (condition, (matched, not_matched, not_matched_by_source)) =
            (self.expression()?, Default::default());
        let mut merge =
            Merge { target, source, condition, matched, not_matched, not_matched_by_source, evolves_schema };
        while self.take("WHEN") {
            let is_matched = !self.take("NOT");
            self.expect("MATCHED")?;
            let inserts = !is_matched && !self.take_all(&["BY", "SOURCE"]);
            if inserts {
                self.take_all(&["BY", "TARGET"]);
            }
            let condition = self.condition_after("AND")?;
            self.expect("THEN")?;
            let action = if inserts { self.insert_action()? } else { self.change_action(is_matched)? };
            let clauses = match (is_matched, inserts) {
                (true, _) => &mut merge.matched,
                (_, true) => &mut merge.not_matched,
                _ => &mut merge.not_matched_by_source,
            };
            clauses.push(MergeClause { condition, action });
        }
        Ok(merge)
    }

    fn change_action(&mut self, has_source: bool) -> Result<MergeAction> {
        if self.take("DELETE") {
            return Ok(MergeAction::Delete);
        }
        self.expect_all(&["UPDATE", "SET"])?;
        if has_source && self.take("*") {
            return Ok(MergeAction::AssignAll);
        }
        self.items(Self::assignment).map(MergeAction::Assign)
    }

    fn insert_action(&mut self) -> Result<MergeAction> {
        self.expect("INSERT")?;
        if self.take("*") {
            return Ok(MergeAction::AssignAll);
        }
        let columns = self.in_brackets(|p| p.items(Self::qualified_name))?;
        self.expect("VALUES")?;
        let values = self.in_brackets(|p| p.items(Self::expression))?;
        if columns.len() != values.len() {
            let message = format!("INSERT names {} columns and has {} values.", columns.len(), values.len());
            return Err(self.fault("MERGE_INSERT_VALUE_COUNT_MISMATCH", "21S01", message));
        }
        let assignments =
            columns.into_iter().zip(values).map(|(column, value)| ColumnAssignment { column, value });
        Ok(MergeAction::Assign(assignments.collect()))
    }

    fn vacuum(&mut self) -> Result<LakeStatement> {
        let table = self.table_or_path()?;
        self.take("FULL");
        let mut retain_hours = None;
        if self.take("RETAIN") {
            let hours = self.text_of(self.token()).parse::<f64>().ok().filter(|hours| hours.is_finite());
            retain_hours = Some(hours.ok_or_else(|| self.unexpected_with("a number of hours is missing"))?);
            self.advance();
            self.expect("HOURS")?;
        }
        Ok(LakeStatement::Maintain(TableMaintenance::Vacuum {
            table,
            retain_hours,
            is_dry_run: self.take_all(&["DRY", "RUN"]),
        }))
    }

    /// `[FOR] VERSION AS OF 3` or `TIMESTAMP AS OF '…'`, as the option of a read.
    pub fn time_travel(&mut self) -> Result<Option<Options>> {
        let at = usize::from(self.sees("FOR"));
        let is_version = self.sees_any_at(at, &["VERSION", "SYSTEM_VERSION"]);
        let is_named = is_version || self.sees_any_at(at, &["TIMESTAMP", "SYSTEM_TIME"]);
        if !(is_named && self.sees_at(at + 1, "AS") && self.sees_at(at + 2, "OF")) {
            return Ok(None);
        }
        self.skip(at + 3);
        let (value, sql) = self.with_text(|p| p.value(0))?;
        let (key, value) = match (is_version, constant(&value)) {
            (true, text) => ("versionasof", text.unwrap_or(sql)),
            (false, Some(text)) => ("timestampasof", text),
            (false, None) => (TIMESTAMP_EXPRESSION, sql),
        };
        Ok(Some(Options::from([(key.to_owned(), value)])))
    }

    /// `table_changes('t', 1, 5)` and `table_changes_by_path('/t', '2026-01-01')` are reads of the change data feed.
    pub fn table_changes(&self, function: &str, arguments: &[Expression]) -> Result<Relation> {
        let texts: Option<Vec<String>> = arguments.iter().map(constant).collect();
        let Some([table, bounds @ ..]) = texts.as_deref().filter(|texts| (2..=3).contains(&texts.len()))
        else {
            let message = format!(
                "{function} takes a table, a first version or time, and perhaps a last one, all as constants."
            );
            return Err(self.fault("INCORRECT_NUMBER_OF_ARGUMENTS", "42605", message));
        };
        let mut options = Options::from([("readchangefeed".to_owned(), "true".to_owned())]);
        for (end, bound) in ["starting", "ending"].into_iter().zip(bounds) {
            let kind = if bound.parse::<i64>().is_ok() { "version" } else { "timestamp" };
            options.insert(format!("{end}{kind}"), bound.clone());
        }
        let is_path = function.to_lowercase().ends_with("by_path");
        let name = if is_path { crate::delta_path_name(table) } else { crate::parse_name(table)? };
        Ok(Node::Table { name, options }.into())
    }

    /// `id`, `days(ts)`, `bucket(16, id)`
    pub fn partition_transform(&mut self) -> Result<PartitionTransform> {
        if !self.sees_at(1, "(") {
            return self.qualified_name().map(PartitionTransform::identity);
        }
        let function = self.name()?;
        PartitionTransform::try_from(Expression::call(
            function,
            self.in_brackets(|p| p.items(Self::expression))?,
        ))
    }

    fn named_transform(&mut self) -> Result<Option<(PartitionTransform, Option<String>)>> {
        Ok(Some((self.partition_transform()?, self.take("AS").then(|| self.name()).transpose()?)))
    }

    /// The forms of `ALTER TABLE` that tables of plain files lack.
    pub fn lake_change(&mut self) -> Result<Option<TableChange>> {
        Ok(Some(if self.take_all(&["RENAME", "COLUMN"]) {
            let column = self.qualified_name()?;
            self.expect("TO")?;
            TableChange::RenameColumn { column, to: self.name()? }
        } else if self.take_all(&["DROP", "COLUMN"]) || self.take_all(&["DROP", "COLUMNS"]) {
            let if_exists = self.take_all(&["IF", "EXISTS"]);
            let list = |p: &mut Self| p.items(Self::qualified_name);
            let columns = if self.sees("(") { self.in_brackets(list)? } else { list(self)? };
            TableChange::DropColumns { columns, if_exists }
        } else if self.sees_all(&["ADD", "CONSTRAINT"]) && self.sees_at(3, "CHECK") {
            self.skip(2);
            let name = self.name()?;
            self.advance();
            TableChange::AddConstraint { name, sql: self.in_brackets(|p| p.with_text(Self::expression))?.1 }
        } else if self.take_all(&["ADD", "PARTITION", "FIELD"]) {
            TableChange::PartitionField { dropped: None, added: self.named_transform()? }
        } else if self.take_all(&["DROP", "PARTITION", "FIELD"]) {
            TableChange::PartitionField { dropped: Some(self.partition_transform()?), added: None }
        } else if self.take_all(&["REPLACE", "PARTITION", "FIELD"]) {
            let dropped = Some(self.partition_transform()?);
            self.expect("WITH")?;
            TableChange::PartitionField { dropped, added: self.named_transform()? }
        } else if self.take_all(&["DROP", "CONSTRAINT"]) {
            let if_exists = self.take_all(&["IF", "EXISTS"]);
            TableChange::DropConstraint { name: self.name()?, if_exists }
        } else {
            return Ok(None);
        }))
    }
}

fn constant(value: &Expression) -> Option<String> {
    match value {
        Expression::Literal(Literal::String(text)) => Some(text.clone()),
        Expression::Literal(Literal::Integer(number)) => Some(number.to_string()),
        Expression::Literal(Literal::Long(number)) => Some(number.to_string()),
        _ => None,
    }
}
