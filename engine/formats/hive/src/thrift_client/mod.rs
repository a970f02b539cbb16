//! A Hive Metastore, from 2.3 to 4, over Thrift's binary protocol.

mod codec;
mod connection;
mod gssapi;
mod lock;
mod sasl;
mod service;

use crate::client::{BATCH, MetastoreClient, MetastoreError, Result, if_found};
use crate::model::{Database, Partition, Table};
use async_trait::async_trait;
use connection::Server;
use firesteel_common::hadoop;
use firesteel_sources::catalog::Properties;
use firesteel_sources::partitions::{PartitionFilter, PartitionValues, partition_name, partition_values};
use hadoop_native::security::user::Token;
use serde_json::{Value, from_value, json};
use service::*;
use std::time::Duration;

const ANSWER_WAIT: Duration = Duration::from_secs(600);
/// Hive's own defaults.
const CONNECT_RETRIES: u32 = 3;
const CONNECT_RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug, Clone)]
pub struct ThriftClient {
    server: Server,
    /// Why the settings cannot be followed.
    refusal: Option<String>,
    takes_locks: bool,
}

impl ThriftClient {
    pub fn new(uris: String, settings: &Properties) -> Self {
        let setting = |name| hadoop::setting(settings, name);
        let time = |name| setting(name)?.trim_end_matches('s').parse().ok().map(Duration::from_secs);
        let timeout = time("hive.metastore.client.socket.timeout")
            .filter(|time| !time.is_zero())
            .unwrap_or(ANSWER_WAIT);
        let retries = setting("hive.metastore.connect.retries").and_then(|count| count.parse().ok());

        let principal = setting("hive.metastore.kerberos.principal").unwrap_or("hive/_HOST");
        let principal = hadoop::metastore_needs_kerberos(settings).then(|| principal.to_owned());
        Self {
            server: Server {
                uris,
                principal,
                user: setting(hadoop::USER).unwrap_or("spark").to_owned(),
                timeout,
                retries: retries.unwrap_or(CONNECT_RETRIES),
                retry_delay: time("hive.metastore.client.connect.retry.delay").unwrap_or(CONNECT_RETRY_DELAY),
            },
            refusal: hadoop::refusal("thrift", settings),
            takes_locks: !setting("iceberg.engine.hive.lock-enabled")
                .is_some_and(|value| value.eq_ignore_ascii_case("false")),
        }
    }

    /// For the `user` who has this process's Kerberos ticket.
    pub async fn delegation_token(&self, user: &str) -> Result<Token> {
        let text = self.call(&GET_DELEGATION_TOKEN, json!([user, user])).await?;
        let token = text.as_str().and_then(sasl::decode_token);
        let mut token = token.ok_or_else(|| {
            MetastoreError::Failed("the metastore hands out no delegation tokens".to_owned())
        })?;
        token.set_service(&self.server.uris);
        Ok(token)
    }

    /// `arguments` is an array.
    async fn call(&self, method: &'static Method, arguments: Value) -> Result<Value> {
        if let Some(refusal) = &self.refusal {
            return Err(MetastoreError::Refused(refusal.clone()));
        }

        let server = self.server.clone();
        tokio::task::spawn_blocking(move || server.call(method, &arguments)).await.map_err(interrupted)?
    }

    /// Since 2.3.10 the server itself compares `expected`.
    async fn alter(&self, old: &Table, new: &Table, expected: Option<&str>) -> Result<()> {
        // It would list all files.
        let mut context = json!({ "DO_NOT_UPDATE_STATS": "true" });
        if let Some(key) = expected {
            context["expected_parameter_key"] = key.into();
            context["expected_parameter_value"] = old.parameter(key).into();
        }

        match self
            .call(&ALTER_TABLE, json!([old.database_name, old.name, new, { "Properties": context }]))
            .await
        {
            Err(error) if error.to_string().contains("The table has been modified") => {
                Err(MetastoreError::Conflict)
            }
            altered => altered.map(drop),
        }
    }
}

fn interrupted(error: tokio::task::JoinError) -> MetastoreError {
    MetastoreError::Failed(format!("a call of the metastore was interrupted: {error}"))
}

#[async_trait]
impl MetastoreClient for ThriftClient {
    fn manages_files(&self) -> bool {
        true
    }

    async fn databases(&self) -> Result<Vec<String>> {
        Ok(from_value(self.call(&GET_DATABASES, json!([])).await?)?)
    }

    async fn database(&self, name: &str) -> Result<Option<Database>> {
        Ok(if_found(self.call(&GET_DATABASE, json!([name])).await)?.map(from_value).transpose()?)
    }

    async fn create_database(&self, new: &Database) -> Result<()> {
        self.call(&CREATE_DATABASE, json!([new])).await.map(drop)
    }

    async fn alter_database(&self, new: &Database) -> Result<()> {
        self.call(&ALTER_DATABASE, json!([new.name, new])).await.map(drop)
    }

    async fn drop_database(&self, name: &str) -> Result<()> {
        self.call(&DROP_DATABASE, json!([name, false, false])).await.map(drop)
    }

    async fn tables(&self, database: &str) -> Result<Vec<String>> {
        Ok(from_value(self.call(&GET_TABLES, json!([database])).await?)?)
    }

    async fn table(&self, database: &str, name: &str) -> Result<Option<Table>> {
        let request = json!({ "Database": database, "Table": name, "Capabilities": { "Values": [INSERT_ONLY_TABLES] } });
        let answer = if_found(self.call(&GET_TABLE, json!([request])).await)?;
        Ok(answer.map(|mut answer| from_value(answer["Table"].take())).transpose()?)
    }

    async fn create_table(&self, new: &Table) -> Result<()> {
        self.call(&CREATE_TABLE, json!([new])).await.map(drop)
    }

    async fn alter_table(&self, old: &Table, new: &Table) -> Result<()> {
        self.alter(old, new, None).await
    }

    async fn swap_table(&self, old: &Table, new: &Table, parameter: &str) -> Result<()> {
        let key = "engine.hive.lock-enabled";
        if !old.parameter(key).map_or(self.takes_locks, |_| old.has_parameter(key, "true")) {
            return self.alter(old, new, Some(parameter)).await;
        }

        // A statement that is cancelled still gives its lock back.
        tokio::spawn(self.clone().swap_under_lock(old.clone(), new.clone(), parameter.to_owned()))
            .await
            .map_err(interrupted)?
    }

    async fn drop_table(&self, table: &Table, deletes_files: bool) -> Result<()> {
        self.call(&DROP_TABLE, json!([table.database_name, table.name, deletes_files])).await.map(drop)
    }

    /// One call has all names, and the server's own filters know only some types and operators.
    async fn partition_values(&self, table: &Table, _: &PartitionFilter) -> Result<Vec<PartitionValues>> {
        let names: Vec<String> =
            from_value(self.call(&GET_PARTITION_NAMES, json!([table.database_name, table.name, -1])).await?)?;
        Ok(names.iter().map(|name| partition_values(name)).collect())
    }

    async fn partitions(&self, table: &Table, wanted: &[PartitionValues]) -> Result<Vec<Partition>> {
        let columns: Vec<_> = table.partition_keys.iter().map(|key| key.name.to_lowercase()).collect();
        let mut found = Vec::new();
        for batch in wanted.chunks(BATCH) {
            let names: Vec<_> = batch.iter().map(|values| partition_name(&columns, values)).collect();
            found.extend(from_value::<Vec<_>>(
                self.call(&GET_PARTITIONS, json!([table.database_name, table.name, names])).await?,
            )?);
        }
        Ok(found)
    }

    async fn add_partitions(&self, table: &Table, new: &[Partition]) -> Result<()> {
        for batch in new.chunks(BATCH) {
            let request = json!([{
                "Database": table.database_name,
                "Table": table.name,
                "Partitions": batch,
                "IfNotExists": true,
                "NeedResult": false,
            }]);
            // Of two writers that add one partition at once, one fails although it says `IfNotExists`.
            if self.call(&ADD_PARTITIONS, request.clone()).await.is_err() {
                self.call(&ADD_PARTITIONS, request).await?;
            }
        }
        Ok(())
    }

    async fn alter_partitions(&self, table: &Table, new: &[Partition]) -> Result<()> {
        for batch in new.chunks(BATCH) {
            self.call(&ALTER_PARTITIONS, json!([table.database_name, table.name, batch])).await?;
        }
        Ok(())
    }

    async fn drop_partitions(
        &self,
        table: &Table,
        dropped: &[PartitionValues],
        deletes_files: bool,
    ) -> Result<()> {
        for values in dropped {
            if_found(
                self.call(&DROP_PARTITION, json!([table.database_name, table.name, values, deletes_files]))
                    .await,
            )?;
        }
        Ok(())
    }
}
