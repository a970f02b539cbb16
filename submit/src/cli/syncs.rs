//! `submit source` and `submit sync`. Each command stands for a statement.

use crate::exit::Failure;
use clap::{Args, Subcommand};
use firesteel_common::sync::{
    self, JsonPath, MessageFormat, SyncDefinition, TableFormat, quoted_name, quoted_text,
};
use std::path::{Path, PathBuf};

#[derive(Debug, Clone, Subcommand)]
pub enum SourceCommand {
    /// Name a Kafka topic or a PostgreSQL table, with its servers and its login
    Create {
        name: String,
        #[arg(long, value_name = "HOST:PORT,…")]
        servers: String,
        /// Of Kafka
        #[arg(long, required_unless_present = "table", conflicts_with_all = ["database", "table"])]
        topic: Option<String>,
        /// Of PostgreSQL
        #[arg(long, requires = "table")]
        database: Option<String>,
        /// Of PostgreSQL; several share one replication slot
        #[arg(long, value_name = "SCHEMA.TABLE,…", requires = "database")]
        table: Option<String>,
        #[command(flatten)]
        details: SourceDetails,
    },
    /// Change its name, its description, its servers or its login
    Edit {
        name: String,
        #[arg(long, value_name = "NAME")]
        rename: Option<String>,
        /// Passwords have to be given again with them
        #[arg(long, value_name = "HOST:PORT,…")]
        servers: Option<String>,
        #[command(flatten)]
        details: SourceDetails,
    },
    /// The fields of its newest messages, as a sync would make columns of them
    Sample {
        name: String,
        #[command(flatten)]
        messages: Messages,
    },
    /// Forget one that no sync reads
    Drop { name: String },
}

#[derive(Debug, Clone, Args)]
pub struct SourceDetails {
    /// A description
    #[arg(long, value_name = "TEXT")]
    comment: Option<String>,
    /// A properties file with options such as kafka.sasl.jaas.config, or user and password; an empty value removes one
    #[arg(long, value_name = "FILE")]
    options: Option<PathBuf>,
}

#[derive(Debug, Clone, Args)]
pub struct Messages {
    /// Keys down to this depth are columns; 0 keeps the message whole
    #[arg(long, value_name = "0..4", default_value = "1")]
    levels: u8,
    /// json, or debezium for change data
    #[arg(long, default_value = "json")]
    format: MessageFormat,
}

#[derive(Debug, Clone, Subcommand)]
pub enum SyncCommand {
    /// Make a sync, which is stopped
    Create(Box<NewSync>),
    /// Change its columns, its interval or its size, or have it copy again
    Edit {
        name: String,
        #[command(flatten)]
        change: SyncEdit,
    },
    /// Compare its table with its source; fails if they differ
    Verify { name: String },
    /// Start it, or go on where it has stopped
    Start { name: String },
    /// End its run; what it has committed stays
    Stop { name: String },
    /// Its statement, its state and its lag
    Status { name: String },
    /// Stop and forget it; its table stays
    Drop { name: String },
}

#[derive(Debug, Clone, Args)]
pub struct NewSync {
    name: String,
    #[arg(long, value_name = "NAME")]
    source: String,
    /// Such as sales.orders
    #[arg(long)]
    table: String,
    /// Add to the table if it exists
    #[arg(long)]
    existing: bool,
    /// iceberg, paimon or delta
    #[arg(long, value_name = "FORMAT", default_value = "iceberg")]
    using: TableFormat,
    /// An empty directory for the table [default: in the warehouse]
    #[arg(long, value_name = "PATH")]
    location: Option<String>,
    /// earliest, latest, or a time
    #[arg(long, value_name = "WHEN", default_value = "earliest")]
    start_at: String,
    #[command(flatten)]
    messages: Messages,
    /// The key of change data
    #[arg(long, value_name = "COLUMN,…", value_delimiter = ',')]
    keys: Vec<String>,
    /// Names and types of your own: "price DECIMAL(9,2) PATH '$.amount', at TIMESTAMP"
    #[arg(long, value_name = "LIST")]
    columns: Option<String>,
    /// A field that is kept nowhere
    #[arg(long, value_name = "PATH")]
    except: Vec<JsonPath>,
    /// Columns, or their hour, day or month: "day(__timestamp__), region"
    #[arg(long, value_name = "LIST")]
    partitioned_by: Option<String>,
    /// How often it commits
    #[arg(long, value_name = "TIME", default_value = "5m")]
    every: String,
    #[arg(long, value_name = "NAME")]
    queue: Option<String>,
    #[arg(long, value_name = "N", default_value = "1")]
    cores: u32,
    /// Stop if messages or changes are lost; false goes on without them
    #[arg(long, value_name = "BOOL", action = clap::ArgAction::Set, num_args = 0..=1, require_equals = true)]
    #[arg(default_value = "true", default_missing_value = "true")]
    stop_on_loss: bool,
    /// A setting of its application, such as the keys of an object store
    #[arg(short, long, value_name = "KEY=VALUE")]
    pub conf: Vec<String>,
    /// Only print its statement, with a column for each field of a sample
    #[arg(long)]
    pub dry_run: bool,
}

#[derive(Debug, Clone, Args)]
#[group(required = true)]
pub struct SyncEdit {
    /// Other types or paths: "price DECIMAL(12,4), amount DOUBLE PATH '$.amount' OR '$.Amount'"
    #[arg(long, value_name = "LIST")]
    columns: Option<String>,
    /// How often it commits
    #[arg(long, value_name = "TIME")]
    every: Option<String>,
    #[arg(long, value_name = "NAME")]
    queue: Option<String>,
    #[arg(long, value_name = "N")]
    cores: Option<u32>,
    /// What it does when messages or changes are lost
    #[arg(long, value_name = "WHAT", value_parser = ["stop", "continue"])]
    on_loss: Option<String>,
    /// Copy the tables of PostgreSQL again
    #[arg(long)]
    copy_again: bool,
}

impl SyncEdit {
    fn clauses(&self) -> Result<String, Failure> {
        // The list must not close its bracket.
        sync::parse_columns(self.columns.as_deref().unwrap_or_default()).map_err(Failure::usage)?;

        let clauses = [
            self.columns.as_ref().map(|columns| format!(" ({columns})")),
            self.every.as_ref().map(|every| format!(" EVERY {}", quoted_text(every))),
            self.queue.as_ref().map(|queue| format!(" QUEUE {}", quoted_text(queue))),
            self.cores.map(|cores| format!(" CORES {cores}")),
            self.on_loss.as_ref().map(|what| format!(" ON LOSS {what}")),
            self.copy_again.then(|| " COPY AGAIN".to_owned()),
        ];
        Ok(clauses.into_iter().flatten().collect())
    }
}

impl SourceDetails {
    fn clauses(&self) -> Result<String, Failure> {
        let options = self.options.as_deref().map(options).transpose()?.filter(|options| !options.is_empty());
        let comment = self.comment.iter().map(|comment| format!(" COMMENT {}", quoted_text(comment)));
        Ok(comment.chain(options.map(|options| format!(" OPTIONS ({options})"))).collect())
    }
}

fn options(file: &Path) -> Result<String, Failure> {
    let option = |said: &firesteel_common::settings::Property| {
        format!("{} = {}", quoted_text(&said.key), quoted_text(&said.value))
    };
    Ok(crate::setting_files::read_properties(file)?.iter().map(option).collect::<Vec<_>>().join(", "))
}

impl SourceCommand {
    pub fn statement(&self) -> Result<String, Failure> {
        Ok(match self {
            Self::Create { name, servers, topic, database, table, details } => {
                let clauses = [("TOPIC", topic), ("TYPE postgresql DATABASE", database), ("TABLE", table)];
                let reads: String = clauses
                    .iter()
                    .filter_map(|(clause, text)| Some(format!(" {clause} {}", quoted_text(text.as_ref()?))))
                    .collect();
                format!(
                    "CREATE SOURCE {} SERVERS {}{reads}{}",
                    quoted_name(name),
                    quoted_text(servers),
                    details.clauses()?
                )
            }
            Self::Edit { name, rename, servers, details } => {
                let servers: String =
                    servers.iter().map(|new| format!(" SERVERS {}", quoted_text(new))).collect();
                let rename: String =
                    rename.iter().map(|new| format!(" RENAME TO {}", quoted_name(new))).collect();
                format!("ALTER SOURCE {}{rename}{servers}{}", quoted_name(name), details.clauses()?)
            }
            Self::Sample { name, messages: Messages { levels, format } } => {
                format!("SAMPLE SOURCE {} LEVELS {levels} FORMAT {}", quoted_name(name), format.as_str())
            }
            Self::Drop { name } => format!("DROP SOURCE {}", quoted_name(name)),
        })
    }
}

impl SyncCommand {
    pub fn statement(&self) -> Result<String, Failure> {
        let (verb, name) = match self {
            Self::Create(new) => {
                return NewSync::clone(new).definition().map(|sync| sync.to_string()).map_err(Failure::usage);
            }
            Self::Edit { name, change } => {
                return Ok(format!("ALTER SYNC {}{}", quoted_name(name), change.clauses()?));
            }
            Self::Verify { name } => ("VERIFY", name),
            Self::Start { name } => ("START", name),
            Self::Stop { name } => ("STOP", name),
            Self::Status { name } => ("DESCRIBE", name),
            Self::Drop { name } => ("DROP", name),
        };
        Ok(format!("{verb} SYNC {}", quoted_name(name)))
    }
}

impl NewSync {
    fn definition(self) -> Result<SyncDefinition, sync::InvalidSync> {
        let definition = SyncDefinition {
            name: self.name,
            source: self.source,
            table: self.table,
            into_existing: self.existing,
            using: self.using,
            location: self.location.unwrap_or_default(),
            start_at: self.start_at,
            format: self.messages.format,
            keys: self.keys,
            levels: self.messages.levels,
            columns: sync::parse_columns(&self.columns.unwrap_or_default())?,
            except: self.except,
            partitioned_by: sync::parse_partition_keys(&self.partitioned_by.unwrap_or_default())?,
            every_ms: sync::parse_interval_ms(&self.every)?,
            queue: self.queue.unwrap_or_default(),
            cores: self.cores,
            stops_on_loss: self.stop_on_loss,
        };
        definition.validate().map(|()| definition)
    }
}
