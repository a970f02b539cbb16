//! The columns of a sync's table, which follow its source: new ones are added, and narrow ones widened.
//!
//! The table has the last word on a type, so a run that ends after a rewrite has nothing to undo.

use super::Target;
use super::merge::ChangeBatch;
use super::retype::retype;
use super::sql::{self, table_name};
use super::statements::{execute, fresh};
use super::survey::Survey;
use super::table::SyncedTable;
use firesteel_common::sync::{
    ColumnMapping, ColumnType, JsonPath, MessageFormat, SyncDefinition, add_columns,
};
use firesteel_lake::definition::index_of;
use firesteel_spark_functions::{Encoding, Hint, MessageLayout};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_tree::Condition;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};

/// Files of the checkpoint: all columns; the sync's column list as it was last followed; how values are encoded.
const MAPPING: &str = "columns";
const DECLARED: &str = "declared";
const ENCODINGS: &str = "encodings";
/// The file with the key of a database's table, unless copies replace all rows.
const KEY: &str = "key";
/// The file with the doubts for which the sync has failed once.
const DOUBTS: &str = "doubts";

/// Takes any `BIGINT`, and most fractions.
const WIDE_DECIMAL: ColumnType = ColumnType::Decimal(38, 18);

fn read<T: DeserializeOwned>(directory: &Directory, file: &str) -> Result<Option<T>, Condition> {
    let parsed =
        directory.text(file)?.map(|text| serde_json::from_str(text.strip_prefix("v1\n").unwrap_or_default()));
    parsed.transpose().map_err(|error| directory.unusable(error))
}

fn write(directory: &Directory, file: &str, value: impl Serialize) -> Result<(), Condition> {
    directory.overwrite(file, format!("v1\n{}", serde_json::json!(value)).into_bytes())
}

pub struct TableColumns {
    pub sync: SyncDefinition,
    pub table: SyncedTable,
    pub directory: Directory,
    pub mapping: Vec<ColumnMapping>,
    pub is_of_database: bool,
    /// Of a database. A column that is renamed only by case gets another name in the lake table.
    key_paths: Vec<JsonPath>,
    declared: Vec<ColumnMapping>,
    encodings: BTreeMap<String, Encoding>,
    /// Columns' indexes, with the types that they could not get in this run.
    refused: Vec<(usize, ColumnType)>,
    /// The notices about values that this run has given.
    told: BTreeSet<String>,
}

impl TableColumns {
    /// Changes nothing.
    pub fn load(
        cx: &StatementContext<'_>,
        id: &str,
        table: SyncedTable,
        target: Target,
    ) -> Result<Self, Condition> {
        let directory = table.directory(cx, id)?;
        let keys = target.mapping.iter().filter(|column| target.sync.keys.contains(&column.name));
        let key_paths = keys.map(|column| column.path.clone()).collect();
        let mapping = read(&directory, MAPPING)?.unwrap_or(target.mapping);
        let mut columns = Self {
            sync: SyncDefinition { using: table.format, ..target.sync },
            // Release 0.3 has never changed a declared column.
            declared: read(&directory, DECLARED)?.unwrap_or_else(|| mapping.clone()),
            encodings: read(&directory, ENCODINGS)?.unwrap_or_default(),
            refused: Vec::new(),
            told: BTreeSet::new(),
            key_paths,
            is_of_database: target.is_of_database,
            table,
            directory,
            mapping,
        };
        columns.take_types(cx)?;
        Ok(columns)
    }

    fn is_declared(&self, at: usize) -> bool {
        self.sync.columns.iter().any(|own| own.is_named(&self.mapping[at].name))
    }

    /// Returns the declarations of the columns that the table lacks.
    fn take_types(&mut self, cx: &StatementContext<'_>) -> Result<String, Condition> {
        let table = fresh(cx).table(&self.table.name)?;
        for at in 0..self.mapping.len() {
            let own = self.mapping[at].data_type;
            let stored = index_of(&table.schema, &self.mapping[at].name)
                .and_then(|at| table.schema[at].data_type.sql().parse::<ColumnType>().ok());
            // For an existing table a sync may declare, say, a TIMESTAMP that is stored as a DATE.
            let is_cast = !self.table.is_made_by_a_sync && self.is_declared(at);
            self.mapping[at].data_type =
                stored.filter(|stored| !is_cast || (stored.is_number() && own.is_number())).unwrap_or(own);
        }

        let all = sql::columns(&self.sync, &self.mapping, "m");
        Ok(sql::declared(all.iter().filter(|column| index_of(&table.schema, &column.name).is_none())))
    }

    /// Stores the mapping, and gives the table the columns that it lacks.
    fn extend_table(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        let lacking = self.take_types(cx)?;
        write(&self.directory, MAPPING, &self.mapping)?;
        if !lacking.is_empty() {
            tracing::info!(table = self.sync.table, columns = lacking, "new columns");
            execute(cx, &format!("ALTER TABLE {} ADD COLUMNS ({lacking})", table_name(&self.table.name)))?;
        }
        Ok(())
    }

    /// Follows what `ALTER SYNC` has changed in the column list.
    pub fn follow_definition(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        write(&self.directory, DECLARED, &self.declared)?;
        self.extend_table(cx)?;

        for column in self.sync.columns.clone() {
            if self.declared.contains(&column) {
                continue;
            }
            let failed = |why: String| {
                invalid_stream("INVALID_SYNC_COLUMN", format!("{why}; correct that with ALTER SYNC"))
            };
            let at = self.mapping.iter().position(|own| own.is_named(&column.name));
            if let Some(other) = self.mapping.iter().find(|own| at.is_none() && own.path == column.path) {
                return Err(failed(format!(
                    "{} is the column {}, which cannot be renamed",
                    column.path, other.name
                )));
            }
            if at.is_some_and(|at| self.would_misread(at, column.data_type)) {
                return Err(failed(format!(
                    "{} comes without a schema, so its type says how it is decoded; another needs a new sync",
                    column.name
                )));
            }
            if let Some(at) = at.filter(|at| self.mapping[*at].data_type != column.data_type)
                && let Some(why) = self.change_type(cx, at, column.data_type)?
            {
                return Err(failed(format!(
                    "{} cannot become {}, because {why}",
                    column.name, column.data_type
                )));
            }

            let key_count = self.keys().len();
            column.put_into(&mut self.mapping);
            if self.keys().len() < key_count {
                return Err(failed("the path of a key is given to another column".to_owned()));
            }
            self.extend_table(cx)?;
        }
        write(&self.directory, DECLARED, &self.sync.columns)
    }

    fn would_misread(&self, at: usize, to: ColumnType) -> bool {
        use ColumnType::{Decimal, Timestamp, TimestampNtz};
        let ColumnMapping { name, data_type, .. } = &self.mapping[at];
        let is_decoded_alike = match (*data_type, to) {
            (Decimal(_, before), Decimal(_, after)) => before == after,
            (Timestamp | TimestampNtz, Timestamp | TimestampNtz) => true,
            (before, after) => before == after,
        };
        !is_decoded_alike
            && !self.is_of_database
            && self.encodings.get(name).is_some_and(|own| *own != Encoding::Digits)
    }

    /// Returns why it cannot be done.
    fn change_type(
        &mut self,
        cx: &StatementContext<'_>,
        at: usize,
        to: ColumnType,
    ) -> Result<Option<String>, Condition> {
        let refusal = retype(cx, self, at, to)?;
        if refusal.is_none() {
            let ColumnMapping { name, data_type, .. } = &mut self.mapping[at];
            cx.record_event(format!(
                "{name} of {} was {data_type}, and is rewritten as {to}",
                self.sync.table
            ));
            *data_type = to;
        }
        Ok(refusal)
    }

    /// Returns whether a column was added.
    pub fn add(
        &mut self,
        cx: &StatementContext<'_>,
        fields: Vec<(JsonPath, ColumnType)>,
    ) -> Result<bool, Condition> {
        let known = self.mapping.len();
        add_columns(&mut self.mapping, fields);
        if self.mapping.len() == known {
            return Ok(false);
        }

        self.extend_table(cx)?;
        self.note_spellings(cx);
        Ok(true)
    }

    pub fn note_spellings(&self, cx: &StatementContext<'_>) {
        let mut seen = BTreeMap::new();
        for (at, new) in self.mapping.iter().enumerate() {
            let ColumnMapping { name, data_type, path, .. } =
                *seen.entry(new.path.to_string().to_lowercase()).or_insert(new);
            if *name != new.name && !self.is_declared(at) {
                let column = format!("{name} {data_type} PATH '{path}' OR '{}'", new.path);
                cx.record_event(format!(
                    "{} differs from {name} only by case; ALTER SYNC … ({column}) joins them",
                    new.name
                ));
            }
        }
    }

    /// Follows the types of a database's catalog or of Avro's schemas.
    pub fn follow_source(
        &mut self,
        cx: &StatementContext<'_>,
        mut fields: Vec<(JsonPath, ColumnType)>,
    ) -> Result<(), Condition> {
        let is_text = |own: &ColumnMapping| {
            matches!(own.data_type, ColumnType::Decimal(..))
                && fields.contains(&(own.path.clone(), ColumnType::String))
        };
        let texts = (0..self.mapping.len()).filter(|at| is_text(&self.mapping[*at]));
        self.follow_hints(cx, &Vec::from_iter(texts.map(|at| (at, Hint::Encoded(Encoding::Digits)))))?;

        fields.retain(|(path, _)| !self.sync.decides_on(path));

        let hints = fields.iter().filter_map(|(path, declared)| {
            Some((self.mapping.iter().position(|own| own.path == *path)?, Hint::Declares(*declared)))
        });
        self.follow_hints(cx, &Vec::from_iter(hints))?;
        self.add(cx, fields).map(drop)
    }

    /// Returns whether the messages are read otherwise now.
    pub fn follow_hints(
        &mut self,
        cx: &StatementContext<'_>,
        hints: &[(usize, Hint)],
    ) -> Result<bool, Condition> {
        let mut is_changed = false;
        let mut wanted = BTreeMap::new();
        for &(at, hint) in hints {
            let ColumnMapping { name, data_type, .. } = &self.mapping[at];
            let so_far = wanted.get(&at).copied().unwrap_or(*data_type);
            let wider = match hint {
                Hint::Encoded(encoding) if !self.encodings.contains_key(name) => {
                    self.encodings.insert(name.clone(), encoding);
                    write(&self.directory, ENCODINGS, &self.encodings)?;
                    is_changed = true;
                    so_far
                }
                Hint::Declares(own) if !self.is_declared(at) && self.table.is_made_by_a_sync => {
                    so_far.merged(own)
                }
                Hint::Needs(own) if so_far.merged(own).is_number() || self.may_become_text(at) => {
                    so_far.merged(own)
                }
                _ => so_far,
            };
            wanted.extend((wider != *data_type).then_some((at, wider)));

            if wider == *data_type {
                self.check_misreading(cx, at, hint)?;
            }
        }

        for (at, to) in wanted {
            let is_needed = hints.iter().any(|(own, hint)| *own == at && matches!(hint, Hint::Needs(_)));
            is_changed |= self.widen(cx, at, to, is_needed)?;
        }
        Ok(is_changed)
    }

    /// For what may be wrong, and only a person can judge. Whoever starts the sync again has read why.
    pub fn fail_once(&self, doubt: &str, why: &str) -> Result<(), Condition> {
        let mut doubts: BTreeSet<String> = read(&self.directory, DOUBTS)?.unwrap_or_default();
        if !doubts.insert(doubt.to_owned()) {
            return Ok(());
        }

        write(&self.directory, DOUBTS, doubts)?;
        Err(invalid_stream("SYNC_IN_DOUBT", format!("{why}. START SYNC goes on all the same")))
    }

    /// For a value with this hint whose column stays as it is.
    fn check_misreading(
        &mut self,
        cx: &StatementContext<'_>,
        at: usize,
        hint: Hint,
    ) -> Result<(), Condition> {
        let ColumnMapping { name, data_type, .. } = &self.mapping[at];
        let table = &self.sync.table;
        match hint {
            Hint::AmbiguousKey => {
                let why = format!(
                    "the key {name} of {table} is {data_type}, and its source has texts with leading zeros \
                     or the like, so 007 and 7 would be one row; ALTER SYNC … ({name} STRING) keeps them \
                     apart"
                );
                self.fail_once(&format!("key {name}"), &why)
            }
            Hint::Encoded(own) => {
                let fixed = self.encodings.get(name).and_then(|fixed| fixed.unit());
                let Some((fixed, found)) = fixed.zip(own.unit()).filter(|(fixed, found)| fixed != found)
                else {
                    return Ok(());
                };
                let why = format!(
                    "{name} of {table} is read in {fixed}, as its first values were, and now has one that \
                     looks like {found}; if its precision has changed, let Debezium send schemas"
                );
                self.fail_once(&format!("unit {name} {found}"), &why)
            }
            Hint::EmptyPartition => {
                let notice = format!(
                    "{table} is partitioned by {name}, so Delta reads its empty strings as NULL; \
                     coalesce({name}, '') gives them back, and Iceberg keeps both apart"
                );
                if self.told.insert(notice.clone()) {
                    cx.record_event(notice);
                }
                Ok(())
            }
            Hint::Declares(_) | Hint::Needs(_) => Ok(()),
        }
    }

    /// In plain JSON, one stray word must not make text of a column of numbers.
    fn may_become_text(&self, at: usize) -> bool {
        self.sync.format == MessageFormat::Debezium && !self.is_declared(at)
    }

    fn widen(
        &mut self,
        cx: &StatementContext<'_>,
        at: usize,
        to: ColumnType,
        is_needed: bool,
    ) -> Result<bool, Condition> {
        // A table of change data has to equal its source.
        let must = is_needed && self.sync.format == MessageFormat::Debezium;
        if !must && self.refused.contains(&(at, to)) {
            return Ok(false);
        }

        let mut why = "no sync has made the table; ALTER SYNC with that type rewrites it".to_owned();
        if self.table.is_made_by_a_sync {
            for candidate in [to].into_iter().chain((to == ColumnType::Double).then_some(WIDE_DECIMAL)) {
                let Some(refusal) = self.change_type(cx, at, candidate)? else { return Ok(true) };
                why = format!("{refusal}; sync into a new table");
            }
        }

        let message =
            format!("{} of {} is not widened to {to}, because {why}", self.mapping[at].name, self.sync.table);
        if must {
            return Err(invalid_stream("INVALID_SYNC_COLUMN", message));
        }
        cx.record_event(message);
        self.refused.push((at, to));
        Ok(false)
    }

    /// Whether a copy follows changes of the source's columns, and leaves no other rows.
    pub fn is_replaced_by_copies(&self) -> bool {
        self.is_of_database && self.sync.start_at == "earliest" && !self.sync.into_existing
    }

    /// Rows that stay in the table would stand twice unless a new key finds them.
    pub fn check_new_key(&self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        if !self.is_of_database || self.is_replaced_by_copies() {
            return Ok(());
        }
        let before: Option<Vec<JsonPath>> = read(&self.directory, KEY)?;
        if before.as_ref() == Some(&self.key_paths) {
            return Ok(());
        }

        let names = Vec::from_iter(self.keys().into_iter().map(|at| sql::quoted(&self.mapping[at].name)));
        let key = names.join(", ");
        let misfits = format!(
            "SELECT 1 FROM {} GROUP BY {key} HAVING count(*) > 1 OR {} IS NULL LIMIT 1",
            table_name(&self.table.name),
            names.join(" IS NULL OR ")
        );
        if before.is_some() && !execute(cx, &misfits)?.is_empty() {
            let message = format!(
                "the source's key is ({key}) now, which rows of {} lack or share; update or delete those, and start the sync",
                self.sync.table
            );
            return Err(invalid_stream("INVALID_SYNC_COLUMN", message));
        }
        write(&self.directory, KEY, &self.key_paths)
    }

    pub fn keys(&self) -> Vec<usize> {
        if self.is_of_database {
            let has_path =
                |path| self.mapping.iter().position(|column| column.paths().any(|own| own == path));
            return self.key_paths.iter().filter_map(has_path).collect();
        }

        self.sync
            .keys
            .iter()
            .filter_map(|key| self.mapping.iter().position(|column| column.is_named(key)))
            .collect()
    }

    pub fn layout(&self) -> MessageLayout {
        MessageLayout {
            format: self.sync.format,
            levels: self.sync.levels,
            columns: self.mapping.clone(),
            except: self.sync.except.clone(),
            inferred: Vec::from_iter((0..self.mapping.len()).filter(|at| !self.is_declared(*at))),
            keys: self.keys(),
            encodings: self.encodings.clone(),
            has_plain_texts: self.is_of_database,
            lose_empty_texts: Vec::from_iter(
                (0..self.mapping.len()).filter(|at| sql::loses_empty_texts(&self.sync, &self.mapping[*at])),
            ),
            ..MessageLayout::default()
        }
    }

    pub fn change_batch<'a>(&'a self, survey: &'a Survey) -> ChangeBatch<'a> {
        ChangeBatch {
            sync: &self.sync,
            table: table_name(&self.table.name),
            mapping: &self.mapping,
            keys: self.keys(),
            truncation: survey.truncation.as_ref(),
            has_moves: survey.has_moves,
            has_new_keys: survey.has_new_keys,
            has_unique_keys: survey.has_unique_keys,
            replaces_duplicates: false,
            earlier_truncation: None,
        }
    }
}
