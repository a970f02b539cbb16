//! A write before it begins: everything is checked that can be without its rows.

use super::environment::{Environment, delete_differs};
use super::ids::{self, WriteId, WriteIds};
use super::method::{Existing, Method};
use super::{RowChanges, WriteOptions, stage};
use crate::client::{Connection, CustomTypes, open_sqlite};
use crate::column::{TypeOptions, arrow_type};
use crate::error::{Result, invalid, no_column, unsupported};
use crate::names::position;
use crate::table_info::{self, TableInfo};
use crate::{Dialect, Endpoint, JdbcOptions, TableName};
use firesteel_common::settings::WRITE_ID;
use firesteel_types::Field;
use std::collections::BTreeMap;

/// PostgreSQL would cut a longer name without an error.
const NAME_BYTES_MAX: usize = 63;

#[derive(Debug, Clone)]
pub enum Mode {
    Append,
    Overwrite,
    ErrorIfExists,
    Ignore,
    /// `MERGE`, `UPDATE` and `DELETE`.
    Change(RowChanges),
}

#[derive(Debug)]
pub struct JdbcWrite {
    pub endpoint: Endpoint,
    /// With its schema.
    pub table: TableName,
    /// The rows' columns.
    pub(super) fields: Vec<Field>,
    pub(super) mode: Mode,
    /// Its names of columns are spelled as in `fields`.
    pub(super) options: WriteOptions,
    pub(super) partition_by: Option<String>,
    pub(super) connections_max: Option<u64>,
    pub(super) id: Option<WriteId>,
    /// The target when the write was planned, unless it is to be created. The commit looks again.
    pub(super) target: Option<TableInfo>,
    pub(super) method: Method,
    pub(super) environment: Environment,
    /// Whether its rows wait in a [`super::Spool`] instead of a staging table.
    pub(super) is_spooled: bool,
}

pub struct Planned {
    /// `None` if the mode or the write id says to leave the table alone.
    pub write: Option<JdbcWrite>,
    pub notices: Vec<String>,
}

impl JdbcWrite {
    /// Changes no table of the user's. `ids` numbers the writes that the setting `firesteel.write.id` names.
    pub async fn plan(
        given: &JdbcOptions,
        fields: Vec<Field>,
        mode: Mode,
        partition_by: &[String],
        (settings, ids): (&BTreeMap<String, String>, &WriteIds),
    ) -> Result<Planned> {
        let mut endpoint = given.endpoint.clone();
        endpoint.check_not_shadowed("a change of rows")?;
        if endpoint.session.read_only == Some(true) {
            return Err(invalid("the connection has readOnly=true; write through another"));
        }

        let mut client = match endpoint.dialect {
            Dialect::Sqlite => open_sqlite(&endpoint, &endpoint.database, true)?,
            _ => endpoint.connect().await?,
        };
        endpoint.learn_zone(&mut client).await?;
        let table = table_info::qualified(&mut client, given.table()?).await?;
        let of_session = settings.get(WRITE_ID.about.name).filter(|id| !id.is_empty());
        let id = given.write.write_id.as_ref().map(|id| WriteId::new(id, &table));
        let id = id.or_else(|| of_session.map(|id| ids.next(id, &table, &format!("{endpoint} {table}"))));
        let partition_by = match partition_by {
            [] | [_] => partition_by.first().cloned(),
            _ => return Err(unsupported("partitioning a database's table by several columns", "name one")),
        };
        let (options, connections_max) = (given.write.clone(), given.num_partitions);
        let environment = Environment::of(&mut client, &table).await?;
        let mut write = Self {
            environment,
            is_spooled: false,
            endpoint,
            table,
            fields,
            mode,
            options,
            partition_by,
            connections_max,
            id,
            target: None,
            method: Method::Skip,
        };
        let mut notices = given.notices.clone();
        // It also settles the ids of drivers that were killed.
        stage::remove_abandoned(&mut client, &write.endpoint, &write.table).await;
        if let Some(id) = &write.id
            && id.is_published(&mut client, &write.table).await?
        {
            id.keep();
            notices.push(id.skipped(&write.table));
            return Ok(Planned { write: None, notices });
        }
        if write.id.is_some() && environment.publishes_new_tables {
            ids::require_table(&mut client, &write.table).await?;
        }

        let existing = write.existing(&mut client).await?;
        write.resolve_columns(existing.as_ref().map(|existing| &existing.info))?;
        write.method = write.method(existing.as_ref())?;
        match (write.method, existing) {
            (Method::Skip, _) => return Ok(Planned { write: None, notices }),
            (Method::Insert { empties }, Some(Existing { info, columns, .. })) => {
                write.check_target(&info, empties)?;
                if empties && !write.options.truncate && write.redefines(&info, &columns) {
                    write.check_rounds_nothing(&info, &columns)?;
                    notices.push(format!(
                        "other objects depend on {}, so it keeps its columns and their types",
                        write.table
                    ));
                }
                if empties && !write.options.truncate {
                    notices.extend(write.parsed_columns(&info));
                }
                write.target = Some(info);
            }
            (Method::Create, Some(existing)) => notices.extend(write.changed_decimals(&existing.columns)),
            (Method::Change, existing) => write.target = existing.map(|existing| existing.info),
            _ => {}
        }
        write.check_condition()?;
        Ok(Planned { write: Some(write), notices })
    }

    /// See [`JdbcOptions::address`].
    pub fn address(&self) -> String {
        self.endpoint.address(&self.table.name)
    }

    pub(super) async fn existing(&self, client: &mut Connection) -> Result<Option<Existing>> {
        let Some(info) = TableInfo::load(client, &self.table).await? else { return Ok(None) };
        let all = format!("SELECT * FROM {}", self.table.sql(client.dialect()));
        let columns = match self.mode {
            Mode::Overwrite => client.describe(&all, TypeOptions::default(), &CustomTypes::new()).await?,
            _ => Vec::new(),
        };
        let needs_truncate = matches!(self.mode, Mode::Overwrite)
            && !self.options.is_delete
            && delete_differs(client, &self.table).await?;
        Ok(Some(Existing { info, columns, refuses_rows: false, needs_truncate }))
    }

    /// Fails unless every name that the options have is a column of the rows.
    fn resolve_columns(&mut self, target: Option<&TableInfo>) -> Result<()> {
        let (dialect, options) = (self.endpoint.dialect, &mut self.options);
        if options.resume && self.id.is_none() {
            return Err(invalid(format!(
                "resume needs the option writeId, or the setting {}",
                WRITE_ID.about.name
            )));
        }
        if options.keys.is_empty() && options.merges_duplicates() {
            let key = target
                .and_then(TableInfo::key)
                .ok_or_else(|| invalid("name the key's columns in the option keys"))?;
            options.keys.clone_from(&key.columns);
        }
        let names: Vec<String> = self.fields.iter().map(|field| field.name.clone()).collect();
        let known: Vec<&str> = names.iter().map(String::as_str).collect();
        if known.is_empty() {
            return Err(invalid("rows without columns cannot be written"));
        }
        let is_refused = |name: &&&str| {
            name.contains('\0') || (dialect == Dialect::Postgres && name.len() > NAME_BYTES_MAX)
        };
        if let Some(name) = known.iter().chain([&self.table.name.as_str()]).find(is_refused) {
            return Err(invalid(format!(
                "the name {name:?} has a NUL or more than {NAME_BYTES_MAX} bytes; choose another"
            )));
        }
        let index = |name: &str| {
            position(known.iter().copied(), name).ok_or_else(|| no_column(name, "the DataFrame", &known))
        };
        let lists = [
            &mut options.keys,
            &mut options.increment,
            &mut options.update_columns,
            &mut options.sequence_by,
        ];
        for name in lists.into_iter().flatten().chain(&mut self.partition_by) {
            *name = names[index(name)?].clone();
        }
        for mut given in std::mem::take(&mut options.column_types) {
            let field = &mut self.fields[index(&given.name)?];
            dialect.column_type(&field.name, &given.data_type)?;
            // Values of another type are staged as they are, and the database converts them.
            if arrow_type(&given.data_type) == arrow_type(&field.data_type) {
                field.data_type = given.data_type;
            } else {
                given.name.clone_from(&field.name);
                options.column_types.push(given);
            }
        }
        for field in &mut self.fields {
            dialect.column_type(&field.name, &field.data_type)?;
            let is_number = arrow_type(&field.data_type).is_numeric();
            if options.increment.contains(&field.name) && (!is_number || options.keys.contains(&field.name)) {
                return Err(invalid(format!(
                    "increment names {}, which has to be a number and no key",
                    field.name
                )));
            }
        }
        Ok(())
    }

    fn check_target(&self, info: &TableInfo, empties: bool) -> Result<()> {
        for field in &self.fields {
            info.column(&field.name, &self.table).map_err(|mut error| {
                if empties && !self.options.truncate {
                    error.message += ". The table is not replaced, because views, keys, triggers or partitions depend on it";
                }
                error
            })?;
        }
        if self.has_key(info) {
            return Ok(());
        }
        let (table, keys) = (&self.table, self.options.keys.join(", "));
        let own = info
            .key()
            .map(|key| format!(", or use its key ({})", key.columns.join(", ")))
            .unwrap_or_default();
        Err(invalid(format!("{table} has no primary key or unique index on ({keys}); create one{own}")))
    }

    fn check_condition(&self) -> Result<()> {
        let own = self.as_created();
        self.update_condition(self.target.as_ref().unwrap_or(&own)).map(drop)
    }
}
