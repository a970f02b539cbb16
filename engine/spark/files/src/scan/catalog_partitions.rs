//! A table whose partitions a metastore has registered. Only those that pass a scan's filters are listed.

use super::table::WithValues;
use super::{Content, Kind, Reader, Scan};
use crate::place::{self, Address, Found};
use crate::{Files, address_of, instants, options};
use datafusion::catalog::Session;
use datafusion::common::{internal_datafusion_err, internal_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::SessionState;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::logical_expr::expr::InList;
use datafusion::logical_expr::{Between, BinaryExpr, Expr, Operator};
use datafusion::object_store::path::Path;
use datafusion::object_store::{ObjectMeta, ObjectStore};
use datafusion::scalar::ScalarValue;
use firesteel_sources::catalog::{Catalog, HIVE_SERDE, TableMetadata};
use firesteel_sources::directory::committed_files;
use firesteel_sources::files::hive::NULL_NAME;
use firesteel_sources::files::listing::is_hidden;
use firesteel_sources::partitions::{Metastore, PartitionFilter, PartitionValues};
use firesteel_spark_functions as functions;
use firesteel_spark_tree::{Condition, DataType, Field, Options, SqlConf};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const LISTED_AT_ONCE: usize = 32;

pub struct CatalogPartitions {
    /// As [`super::files_of`] spells it.
    pub directory: String,
    catalog: Arc<dyn Catalog>,
    table: TableMetadata,
    schema: Vec<Field>,
    partition_columns: Vec<Field>,
    session: functions::Session,
    zone: functions::time::zone::Zone,
    is_recursive: bool,
}

impl std::fmt::Debug for CatalogPartitions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "CatalogPartitions({})", self.table.full_name())
    }
}

/// The partition columns are the last of `schema`.
pub async fn read_partitions(
    files: &Files<'_>,
    catalog: Arc<dyn Catalog>,
    table: &TableMetadata,
    schema: &[Field],
    options: &Options,
) -> Result<Scan, Condition> {
    let own = table.files().ok_or_else(|| Condition::unsupported("partitions of a view"))?;
    if let Some(option) =
        ["pathglobfilter", "modifiedbefore", "modifiedafter"].iter().find(|name| options.contains_key(**name))
    {
        return Err(Condition::unsupported(format!("{option} with registered partitions")));
    }

    if is_projected(table) {
        (files.notify)(format!(
            "Athena projects the partitions of {}; as in Spark, only those that are registered are read",
            table.full_name()
        ));
    }

    let zone = options::time_zone(options, files.session);
    let partition_columns = schema[schema.len().saturating_sub(own.partition_by.len())..].to_vec();
    let unlisted = CatalogPartitions {
        directory: address_of(&own.location)?,
        catalog,
        table: table.clone(),
        schema: schema.to_vec(),
        partition_columns: partition_columns.clone(),
        session: files.session.clone(),
        zone: instants::zone(&zone).ok_or_else(|| options::invalid(format!("{zone} is no time zone")))?,
        is_recursive: options::flag(options, "recursivefilelookup", false)?,
    };

    let found =
        Arc::new(Found { store: Address::parse(&own.location)?.store, files: Vec::new(), partition_columns });
    let reader = Reader { files, options, found: &found };
    let (content, columns) = reader.content(kind_of(&own.format)?, Some(schema)).await?;
    reader.scan(content, columns, true, Some(unlisted))
}

fn is_projected(table: &TableMetadata) -> bool {
    table.properties.get("projection.enabled").is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

fn kind_of(format: &str) -> Result<Kind, Condition> {
    Kind::named(format)
        .ok_or_else(|| Condition::unsupported(format!("a partitioned table of the format {format}")))
}

fn refused(condition: Condition) -> DataFusionError {
    DataFusionError::Execution(condition.carried())
}

impl CatalogPartitions {
    pub fn conf(&self) -> &SqlConf {
        &self.session.conf
    }

    fn metastore(&self) -> Result<&dyn Metastore> {
        self.catalog
            .metastore()
            .ok_or_else(|| internal_datafusion_err!("registered partitions without a metastore"))
    }

    /// What the catalog can test of a condition.
    fn pushed(&self, condition: &Expr) -> PartitionFilter {
        let column = |expression: &Expr| {
            let name = &expression.try_as_col()?.name;
            self.partition_columns.iter().position(|column| column.name == *name)
        };
        let text = |expression: &Expr| match expression.as_literal()? {
            value if value.is_null() => None,
            value if value.data_type().is_signed_integer() => Some(value.to_string()),
            value @ ScalarValue::Date32(_) => Some(value.to_string()),
            value => value.try_as_str()?.map(str::to_owned),
        };
        let comparison = |left: &Expr, operator: Operator, right: &Expr| {
            let operator = match operator {
                Operator::Eq => "=",
                Operator::Lt => "<",
                Operator::LtEq => "<=",
                Operator::Gt => ">",
                Operator::GtEq => ">=",
                _ => return None,
            };
            Some(PartitionFilter::Compare { column: column(left)?, operator, value: text(right)? })
        };

        let pushed = match condition {
            Expr::BinaryExpr(BinaryExpr { left, op, right }) => match op {
                Operator::And => Some(PartitionFilter::And(vec![self.pushed(left), self.pushed(right)])),
                Operator::Or => Some(PartitionFilter::Or(vec![self.pushed(left), self.pushed(right)])),
                _ => comparison(left, *op, right).or_else(|| comparison(right, op.swap()?, left)),
            },
            Expr::InList(InList { expr, list, negated: false }) => {
                let values = list.iter().map(text).collect::<Option<_>>();
                column(expr).zip(values).map(|(column, values)| PartitionFilter::In { column, values })
            }
            Expr::Between(Between { expr, negated: false, low, high }) => {
                let bounds = [comparison(expr, Operator::GtEq, low), comparison(expr, Operator::LtEq, high)];
                Some(PartitionFilter::And(bounds.into_iter().flatten().collect()))
            }
            _ => None,
        };
        pushed.unwrap_or(PartitionFilter::ALL)
    }

    async fn registered(&self, filters: &[Expr]) -> Result<Vec<PartitionValues>> {
        let filter = PartitionFilter::And(filters.iter().map(|filter| self.pushed(filter)).collect());
        let found = self.metastore()?.list_partitions(&self.table, &filter).await?;
        if found.is_empty()
            && is_projected(&self.table)
            && self.metastore()?.list_partitions(&self.table, &PartitionFilter::ALL).await?.is_empty()
        {
            let what = format!(
                "{}, whose partitions Athena projects, and of which none is registered,",
                self.table.full_name()
            );
            return Err(refused(
                Condition::unsupported(what).instead("MSCK REPAIR TABLE or ADD PARTITION first"),
            ));
        }
        Ok(found)
    }

    /// All in which the filters hold, and perhaps more. A text that is no value of its column's type is NULL, or an error in ANSI mode.
    pub async fn candidates(&self, filters: &[Expr]) -> Result<Vec<WithValues<PartitionValues>>> {
        // Spark leaves these formats to Hive's reader, for which a string is never NULL.
        let is_read_by_hive = self.table.properties.contains_key(HIVE_SERDE)
            && self.table.files().is_some_and(|files| ["hivetext", "avro"].contains(&files.format.as_str()));
        let value = |(text, column): (&String, &Field)| {
            let is_null = text == NULL_NAME && !(is_read_by_hive && column.data_type == DataType::String);
            let parse = |text| place::partition_value(text, &column.data_type, &self.zone);
            let null = || parse(None).filter(|_| !self.session.ansi);
            parse((!is_null).then_some(text.as_str())).or_else(null).ok_or_else(|| {
                let message = format!(
                    "a partition of {} has {text:?} for {}, which has another type",
                    self.table.full_name(),
                    column.name
                );
                refused(Condition::new("INVALID_PARTITION_VALUE", "42846", message))
            })
        };
        let typed = |texts: PartitionValues| {
            let values = texts.iter().zip(&self.partition_columns).map(value).collect::<Result<_>>()?;
            Ok((texts, Arc::new(values)))
        };
        self.registered(filters).await?.into_iter().map(typed).collect()
    }

    /// The files of these partitions, by store and format. `usual` is the table's format.
    pub async fn list(
        &self,
        session: &dyn Session,
        wanted: Vec<&WithValues<PartitionValues>>,
        usual: &Content,
    ) -> Result<Vec<(Arc<Found>, Content)>> {
        let mut wanted: BTreeMap<_, _> = wanted.into_iter().cloned().collect();
        let names = Vec::from_iter(wanted.keys().cloned());

        let mut groups = BTreeMap::<_, Vec<WithValues<Path>>>::new();
        let mut uses = BTreeMap::<Path, usize>::new();
        for partition in self.metastore()?.load_partitions(&self.table, &names).await? {
            let Some(values) = wanted.remove(&partition.values) else { continue };
            let address = Address::parse(&partition.location).map_err(refused)?;
            let path = address.path().map_err(refused)?;

            // A scan tells files apart by their paths, and `day=latest` may have the directory of another day.
            let earlier_uses = *uses.entry(path.clone()).and_modify(|count| *count += 1).or_default();
            groups
                .entry((address.store, partition.own_format, earlier_uses))
                .or_default()
                .push((path, values));
        }
        if let Some(missing) = wanted.keys().next() {
            let message = format!(
                "the partition {} of {} was dropped during the query; run it again",
                missing.join("/"),
                self.table.full_name()
            );
            return Err(refused(Condition::new("CONCURRENT_CATALOG_CHANGE", "40001", message)));
        }

        let mut listed = Vec::new();
        for ((url, own_format, _), directories) in groups {
            let files = self.files(&session.runtime_env().object_store(&url)?, &url, directories).await?;
            let found =
                Arc::new(Found { store: url, files, partition_columns: self.partition_columns.clone() });
            let content = match (own_format, usual) {
                (None, _) => usual.clone(),
                (Some((format, _)), Content::Parquet(_)) if format == "parquet" => usual.clone(),
                // The plan has been pruned for Parquet. Spark fails, too.
                (Some((format, _)), Content::Parquet(_)) => {
                    let what = format!(
                        "a partition of {format} files in the Parquet table {}",
                        self.table.full_name()
                    );
                    return Err(refused(Condition::unsupported(what).instead("a filter that leaves it out")));
                }
                (Some((format, options)), _) => self.content(session, &found, &format, &options).await?,
            };
            listed.push((found, content));
        }
        Ok(listed)
    }

    async fn content(
        &self,
        session: &dyn Session,
        found: &Arc<Found>,
        format: &str,
        options: &Options,
    ) -> Result<Content> {
        let Some(state) = session.as_any().downcast_ref::<SessionState>() else {
            return internal_err!("a session without a state");
        };
        let run = |_| async { internal_err!("a declared schema is not inferred") }.boxed();
        let files = Files {
            session: &self.session,
            state,
            settings: self.session.conf.all(),
            run: &run,
            notify: &drop,
        };

        let reader = Reader { files: &files, options, found };
        Ok(reader.content(kind_of(format).map_err(refused)?, Some(&self.schema)).await.map_err(refused)?.0)
    }

    /// All as of one moment between the table's commits.
    async fn files(
        &self,
        store: &Arc<dyn ObjectStore>,
        url: &ObjectStoreUrl,
        mut directories: Vec<WithValues<Path>>,
    ) -> Result<Vec<WithValues<ObjectMeta>>> {
        directories.sort_by(|one, other| one.0.cmp(&other.0));
        let table = Address::parse(&self.directory).map_err(refused)?;
        let root = match directories.first() {
            Some((first, _)) if table.store != *url => first.clone(),
            _ => table.path().map_err(refused)?,
        };

        let paths: BTreeSet<Path> = directories.iter().map(|(path, _)| path.clone()).collect();
        let list = || {
            let lists: Vec<_> =
                paths.iter().map(|path| store.list(Some(path)).try_collect::<Vec<_>>().boxed()).collect();
            stream::iter(lists).buffer_unordered(LISTED_AT_ONCE).try_concat().boxed()
        };
        let mut all = committed_files(store, &root, list).await?;
        all.dedup_by(|one, other| one.location == other.location);
        // Markers of directories are among the empty ones.
        all.retain(|file| file.size > 0);

        let mut files = Vec::new();
        for (directory, values) in directories {
            let prefix = if directory.is_root() { String::new() } else { format!("{directory}/") };
            let first = all.partition_point(|file| file.location.as_ref() < prefix.as_str());
            for file in &all[first..] {
                let Some(below) = file.location.as_ref().strip_prefix(&prefix) else { break };
                if !below.split('/').any(is_hidden) && (self.is_recursive || !below.contains('/')) {
                    files.push((file.clone(), Arc::clone(&values)));
                }
            }
        }
        Ok(files)
    }
}
