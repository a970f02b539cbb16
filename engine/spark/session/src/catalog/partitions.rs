//! The partitions of a table. Unless they are registered, they are the directories that have files, and those
//! that `ADD PARTITION` has named.

use super::Table;
use super::commands::Arguments;
use super::partition_list::{PartitionFiles, name_hash};
use crate::constants::text_of;
use crate::context::StatementContext;
use crate::errors::internal;
use firesteel_sources::catalog::TableFiles;
use firesteel_sources::files::hive;
use firesteel_sources::partitions::{PartitionFilter, partition_name, partition_values};
use firesteel_spark_tree::{Condition, DataType, Expression, Field, Literal, Options};
use std::collections::BTreeSet;

/// A hidden property: the directories of partitions that exist without files, one a line.
pub(super) const DECLARED: &str = "firesteel.table.emptyPartitions";

pub struct NamedPartition {
    /// `year=2024/month=1`
    pub name: String,
    pub location: String,
}

impl StatementContext<'_> {
    /// As directories: `year=2024/month=1`.
    pub fn partitions(&self, table: &Table) -> Result<BTreeSet<String>, Condition> {
        self.partitions_among(table, &PartitionFilter::ALL)
    }

    /// At least those that pass the filter, which only a metastore looks at.
    fn partitions_among(
        &self,
        table: &Table,
        filter: &PartitionFilter,
    ) -> Result<BTreeSet<String>, Condition> {
        if let Some((metastore, entry)) = table.registered_partitions() {
            let all = self.in_catalog(metastore.list_partitions(entry, filter))?;
            return Ok(all.iter().map(|values| partition_name(table.partition_by(), values)).collect());
        }

        let mut all = self.live_partitions(table)?;
        let declared = table.metadata().and_then(|metadata| metadata.properties.get(DECLARED));
        all.extend(declared.into_iter().flat_map(|text| text.lines()).map(str::to_owned));
        Ok(all)
    }

    fn directories(&self, table: &Table) -> Result<BTreeSet<String>, Condition> {
        Ok(self.partition_files(table)?.into_keys().collect())
    }

    pub(super) fn partition_files(&self, table: &Table) -> Result<PartitionFiles, Condition> {
        let Some(TableFiles { location, partition_by, .. }) =
            table.files().filter(|files| !files.partition_by.is_empty())
        else {
            let message = format!("`{}` has no partitions", table.name);
            return Err(Condition::new(
                "INVALID_PARTITION_OPERATION.PARTITION_SCHEMA_IS_EMPTY",
                "42601",
                message,
            ));
        };

        let mut partitions = PartitionFiles::new();
        for file in self.files_below(location)? {
            let names: Vec<&str> = file.split('/').collect();
            let last = names.len() - 1;
            let directory = names[last.saturating_sub(partition_by.len())..last].join("/");
            partitions.entry(directory).or_default().insert(name_hash(names[last]));
        }
        Ok(partitions)
    }

    pub fn files_below(&self, location: &String) -> Result<Vec<String>, Condition> {
        match self.read(Some("text"), None, &Options::new(), std::slice::from_ref(location)) {
            Err(fault) if fault.name == "PATH_NOT_FOUND" => Ok(Vec::new()),
            scan => firesteel_spark_files::files_of(&scan?.plan).map_err(|error| internal(error.to_string())),
        }
    }

    /// The table's columns as they are written. Older releases did not pad `CHAR` in the names of directories; a table with such names
    /// keeps them, or an overwrite would miss the old rows.
    pub fn written_columns(&self, table: &Table) -> Result<Vec<Field>, Condition> {
        let mut columns = table.schema.clone();
        let first = columns.len().saturating_sub(table.partition_by().len());
        for (level, field) in columns[first..].iter_mut().enumerate() {
            let DataType::Char(length) = field.data_type else { continue };
            let is_short = |partition: &String| {
                let value = partition.split('/').nth(level).and_then(|part| part.split_once('='));
                value.is_some_and(|(_, value)| {
                    value.chars().count() - 2 * value.matches('%').count().min(value.len() / 3)
                        < length as usize
                })
            };
            if !table.is_in_metastore() && self.directories(table)?.iter().any(is_short) {
                field.data_type = DataType::VarChar(length);
            }
        }
        Ok(columns)
    }

    /// The text of a value in the name of a directory.
    pub fn partition_value(&self, field: &Field, value: &Expression) -> Result<Option<String>, Condition> {
        let text = text_of(self.value_of(&self.as_partition(field, value))?, &self.functions)?;
        Ok(text.map(|text| self.padded_text(field, &text)))
    }

    fn padded_text(&self, field: &Field, text: &str) -> String {
        match field.data_type {
            DataType::Char(length)
                if !self.functions.conf.flag("spark.sql.legacy.charVarcharAsString", false) =>
            {
                let text = text.trim_end_matches(' ');
                text.to_owned() + &" ".repeat((length as usize).saturating_sub(text.chars().count()))
            }
            _ => text.to_owned(),
        }
    }

    /// The directories that `PARTITION (…)` names, from the outermost.
    fn named_directories(&self, table: &Table, arguments: &Arguments) -> Result<Vec<String>, Condition> {
        let names = arguments.keys().filter_map(|key| key.strip_prefix("partition."));
        names.into_iter().try_for_each(|name| partition_column(table, name).map(drop))?;

        let mut directories = Vec::new();
        for field in self.written_columns(table)? {
            let Some(value) = arguments.get(&format!("partition.{}", field.name.to_lowercase())) else {
                continue;
            };
            let is_registered = table.registered_partitions().is_some();
            if is_registered && value.is_empty() {
                return Err(empty_partition_value(&field.name));
            }

            // In a catalog's list, '01' and 1 must not become two partitions.
            let keeps_text =
                self.functions.conf.flag("spark.sql.legacy.skipTypeValidationOnAlterPartition", false);
            let text = match is_registered && !keeps_text && value != hive::NULL_NAME {
                true => self
                    .partition_value(&field, &Expression::Literal(Literal::String(value.clone())))?
                    .unwrap_or(value.clone()),
                false => self.padded_text(&field, value),
            };
            directories.push(firesteel_spark_files::directory(&field.name, Some(&text)));
        }
        Ok(directories)
    }

    /// Those that have the values which a statement names.
    pub fn selected_partitions(
        &self,
        table: &Table,
        arguments: &Arguments,
    ) -> Result<BTreeSet<String>, Condition> {
        let directories = self.named_directories(table, arguments)?;
        let values = partition_values(&directories.join("/"));
        let names = directories.iter().filter_map(|directory| Some(directory.split_once('=')?.0));
        let filter =
            PartitionFilter::of_values(table.partition_by(), names.zip(values.iter().map(String::as_str)));

        let mut partitions = self.partitions_among(table, &filter)?;
        for directory in directories {
            partitions.retain(|partition| partition.split('/').any(|part| hive::is_same(part, &directory)));
        }
        Ok(partitions)
    }

    fn whole_partition(&self, table: &Table, arguments: &Arguments) -> Result<String, Condition> {
        let directories = self.named_directories(table, arguments)?;
        if directories.len() == table.partition_by().len() {
            return Ok(directories.join("/"));
        }
        let message = format!("PARTITION needs a value for each of {}", table.partition_by().join(", "));
        Err(Condition::new("_LEGACY_ERROR_TEMP_1232", "42000", message))
    }

    /// The partition that a statement names, if it names one.
    pub fn one_partition(
        &self,
        table: &Table,
        arguments: &Arguments,
    ) -> Result<Option<NamedPartition>, Condition> {
        if !arguments.keys().any(|key| key.starts_with("partition.")) {
            return Ok(None);
        }
        let found = self.selected_partitions(table, arguments)?.pop_first();
        self.whole_partition(table, arguments)?;
        let name = found.ok_or_else(|| not_found(table))?;

        let registered = self.registered_partition(table, partition_values(&name))?;
        let location =
            registered.map_or_else(|| format!("{}/{name}", table.location()), |partition| partition.location);
        Ok(Some(NamedPartition { name, location }))
    }

    pub fn add_partition(&self, table: &Table, arguments: &Arguments) -> Result<(), Condition> {
        let table = &self.with_partition_list(table)?;
        if table.registered_partitions().is_some() {
            self.register_partition(
                table,
                partition_values(&self.whole_partition(table, arguments)?),
                arguments,
            )?;
        } else if arguments.contains_key("location") {
            return Err(Condition::unsupported("a partition with a LOCATION")
                .instead("a directory NAME=VALUE below the table's, or a metastore"));
        } else if !only_checks(arguments) && self.selected_partitions(table, arguments)?.is_empty() {
            let directory = self.whole_partition(table, arguments)?;
            self.change_declared(table, |declared| declared.extend([directory.clone()]))?;
        }
        self.session.cache().refresh(&table.subject());
        Ok(())
    }

    /// Deletes their rows. `DROP PARTITION` also forgets them, and `TRUNCATE` does not.
    pub fn clear_partitions(
        &self,
        table: &Table,
        arguments: &Arguments,
        drops: bool,
    ) -> Result<(), Condition> {
        let table = &if drops { self.with_partition_list(table)? } else { table.clone() };
        let partitions = self.selected_partitions(table, arguments)?;
        let is_managed = table.files().is_some_and(|files| files.is_managed);
        let registered = table.registered_partitions();
        let loses_files = || self.directories(table).map(|filled| !partitions.is_disjoint(&filled));
        if !is_managed && if registered.is_some() { !drops } else { loses_files()? } {
            return Err(Condition::unsupported("dropping or truncating a partition of an external table")
                .instead("removing the directory"));
        }
        if partitions.is_empty() && arguments.get("if_exists").is_none_or(|flag| flag != "true") {
            return Err(not_found(table));
        }
        if only_checks(arguments) {
            return Ok(());
        }

        if let Some((metastore, entry)) = registered.filter(|_| drops) {
            self.check_no_transaction("DROP PARTITION")?;
            self.note_changed_table(entry)?;
            let dropped: Vec<_> = partitions.iter().map(|name| partition_values(name)).collect();
            self.in_catalog(metastore.drop_partitions(entry, &dropped, true))?;
            return self.changed(table.location());
        }

        partitions.iter().try_for_each(|partition| self.delete_rows(table, Some(partition)))?;
        if registered.is_some() {
            return Ok(());
        }
        self.change_declared(table, |declared| match drops {
            true => declared.retain(|partition| !partitions.contains(partition)),
            false => declared.extend(partitions.clone()),
        })
    }

    fn change_declared(
        &self,
        table: &Table,
        change: impl Fn(&mut BTreeSet<String>),
    ) -> Result<(), Condition> {
        let name: Vec<String> = table.database.iter().chain([&table.name]).cloned().collect();
        self.update(&self.qualify(&name)?, |old| {
            let mut new = old.clone();
            let mut declared =
                new.properties.remove(DECLARED).unwrap_or_default().lines().map(str::to_owned).collect();
            change(&mut declared);
            new.properties.extend(
                (!declared.is_empty()).then(|| (DECLARED.to_owned(), Vec::from_iter(declared).join("\n"))),
            );
            Ok(new)
        })
    }
}

pub fn partition_column<'t>(table: &'t Table, name: &str) -> Result<&'t Field, Condition> {
    let is_it = |column: &String| column.to_lowercase() == name.to_lowercase();
    table.schema.iter().find(|field| is_it(&field.name) && table.partition_by().iter().any(is_it)).ok_or_else(
        || {
            Condition::new(
                "NON_PARTITION_COLUMN",
                "42000",
                format!("`{name}` is no partition of {}", table.name),
            )
        },
    )
}

pub(super) fn not_found(table: &Table) -> Condition {
    Condition::new("PARTITIONS_NOT_FOUND", "428FT", format!("{} has no such partition", table.name))
}

pub(super) fn only_checks(arguments: &Arguments) -> bool {
    arguments.contains_key("only_checks")
}

/// An unset variable of a script would otherwise name the partition of NULL.
pub fn empty_partition_value(column: &str) -> Condition {
    Condition::new(
        "INVALID_PARTITION_VALUE",
        "42846",
        format!("the value of `{column}` in PARTITION is empty; NULL names the rows without one"),
    )
}
