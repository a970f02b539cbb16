//! Everything besides submitting.

use super::values::{parse_duration, parse_executor};
use clap::{Subcommand, ValueEnum};
use std::time::Duration;

const MASTERS_HELP: &str = "\
A new master joins by itself: start-master.sh --join HOST:7078 (any member's port for masters); it votes as soon \
as it has caught up, unless it was started with --non-voter.

Changes need a leader, so more than half of the voters. When those are lost for good, start one of the rest with \
firesteel-master --force-new-cluster: it goes on alone with what it has, and the others join it anew. Its --help says \
what may be lost.";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum ListFormat {
    #[default]
    Table,
    /// A table with more columns
    Wide,
    /// One JSON document
    Json,
    /// One JSON object per line
    Jsonl,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum UsageByArg {
    #[default]
    User,
    Application,
    Queue,
    /// UTC
    Day,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum UsageFormat {
    #[default]
    Table,
    /// One JSON document
    Json,
    /// For spreadsheets
    Csv,
    /// With bytes and costs, too
    WideCsv,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Applications, newest first
    List {
        #[arg(short, long, value_name = "FORMAT", default_value = "table")]
        output: ListFormat,
    },
    /// One application: state, executors, jobs
    Status {
        /// The id, or an unambiguous start or end of it
        id: String,
        #[arg(short, long, value_name = "FORMAT", default_value = "table")]
        output: ListFormat,
        /// Show it again with every change, until it has ended
        #[arg(short, long)]
        watch: bool,
    },
    /// Why an application waits, or how it ended
    Why {
        /// The id, or an unambiguous start or end of it
        id: String,
        /// As a table it is a sentence; the others are those of `status`, where the reason is the message
        #[arg(short, long, value_name = "FORMAT", default_value = "table")]
        output: ListFormat,
    },
    /// Wait until applications have ended; the exit code is that of the first that failed
    Wait {
        /// Ids, or unambiguous starts or ends of them
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
    },
    /// Wait for a cluster-mode application, write its result, and end as it ended
    Result {
        /// The id, or an unambiguous start or end of it
        id: String,
    },
    /// What the driver (or an executor) wrote to its standard output and standard error
    Logs {
        /// The id, or an unambiguous start or end of it
        id: String,
        /// Go on until the process has ended
        #[arg(short, long)]
        follow: bool,
        /// Only the last N lines
        #[arg(long, value_name = "N")]
        tail: Option<u32>,
        /// An executor's log instead of the driver's: its number
        #[arg(long, value_name = "E", value_parser = parse_executor)]
        executor: Option<u32>,
        /// Standard error alone
        #[arg(long, conflicts_with = "stdout")]
        stderr: bool,
        /// Standard output alone
        #[arg(long)]
        stdout: bool,
    },
    /// Kill applications
    Kill {
        /// Ids, or unambiguous starts or ends of them
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
        /// Do not ask, also on a terminal
        #[arg(short, long)]
        yes: bool,
    },
    /// Have waiting applications passed by: nothing is granted to them until they are resumed
    Hold {
        /// Ids, or unambiguous starts or ends of them
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
    },
    /// Let held applications go on waiting, in their old places in the queue
    Resume {
        /// Ids, or unambiguous starts or ends of them
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
    },
    /// What was granted, for how long, to whom: core-seconds, GiB-seconds, bytes and cost
    Usage {
        /// What it is broken down by
        #[arg(long, value_name = "WHAT", value_enum, default_value_t)]
        by: UsageByArg,
        #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t)]
        output: UsageFormat,
        /// The first day that counts, like 2026-11-01 (UTC)
        #[arg(long, value_name = "DAY")]
        from: Option<String>,
        /// The last day that counts
        #[arg(long, value_name = "DAY")]
        to: Option<String>,
    },
    /// Show or change the price list by which `usage` works out costs
    Prices {
        /// currency, core-hour, gib-hour, shuffle-gib, storage-gib; KEY= takes one off the list
        #[arg(value_name = "KEY=VALUE")]
        settings: Vec<String>,
    },
    /// The applications that run again and again (--every), or always (--always)
    #[command(disable_help_subcommand = true)]
    Standing {
        #[arg(short, long, value_name = "FORMAT", default_value = "table")]
        output: ListFormat,
        #[command(subcommand)]
        action: Option<StandingCommand>,
    },
    /// The Kafka topics and PostgreSQL tables that syncs can read
    #[command(disable_help_subcommand = true)]
    Source {
        #[arg(
            id = "list_format",
            short = 'o',
            long = "output",
            value_name = "FORMAT",
            default_value = "table",
            global = true
        )]
        output: ListFormat,
        #[command(subcommand)]
        action: Option<super::SourceCommand>,
    },
    /// The syncs, each of which keeps a lake table up to date from a source
    #[command(disable_help_subcommand = true)]
    Sync {
        #[arg(
            id = "list_format",
            short = 'o',
            long = "output",
            value_name = "FORMAT",
            default_value = "table",
            global = true
        )]
        output: ListFormat,
        #[command(subcommand)]
        action: Option<super::SyncCommand>,
    },
    /// The address of the cluster's web page, or of an application's
    Ui {
        /// The id, or an unambiguous start or end of it
        id: Option<String>,
    },
    /// Look for what is wrong with this machine, the masters and the workers, or with the access to a store
    Doctor {
        /// A path in a store, such as s3://BUCKET/PATH: says where that is, who asks, and which right is missing. It writes two
        /// hidden files there, and deletes them
        url: Option<String>,
        /// A setting for that store, as a submission would have it
        #[arg(short, long, value_name = "KEY=VALUE", requires = "url")]
        conf: Vec<String>,
    },
    /// Show the event logs of applications that have run on Kubernetes or YARN, in a web UI on this machine
    History {
        /// Their spark.eventLog.dir: a path, or a URL such as s3a://BUCKET/PATH or hdfs:///PATH
        directory: String,
        /// The port of the web UI, on 127.0.0.1; 0 takes any free one
        #[arg(long, default_value_t = 18080)]
        port: u16,
        /// A setting for that store, as a submission would have it
        #[arg(short, long, value_name = "KEY=VALUE")]
        conf: Vec<String>,
    },
    /// Serve HiveServer2's protocol, for dbt, Beeline and BI tools; start-thriftserver.sh runs it in the background
    ThriftServer(Box<crate::gateways::ThriftFlags>),
    /// Serve Livy's batches; `livy-server start` runs it in the background
    LivyServer(crate::gateways::GatewayFlags),
    /// The settings that there are, and those that a submission would have
    Config {
        #[command(subcommand)]
        action: ConfigCommand,
    },
    /// A script that completes words for a shell
    Completion {
        #[arg(value_enum)]
        shell: clap_complete::Shell,
    },
    /// The manual page: submit man | man -l -
    Man,
    /// Install spark-submit, spark-sql, pyspark and spark-shell, as links to this program; those of an installed PySpark stay
    SparkCommands {
        /// Where to put them [default: beside submit]
        directory: Option<std::path::PathBuf>,
    },
    /// `spark-submit --status`
    #[command(skip)]
    DriverStatus { id: String },
    /// The masters of the cluster: who leads, who follows, how far each is
    #[command(after_help = MASTERS_HELP, disable_help_subcommand = true)]
    Masters {
        /// [default: table]
        #[arg(short, long, value_name = "FORMAT")]
        output: Option<ListFormat>,
        #[command(subcommand)]
        action: Option<MastersCommand>,
    },
    /// The queues: what each has, how many run and wait, how it is set
    #[command(disable_help_subcommand = true)]
    Queues {
        #[arg(short, long, value_name = "FORMAT", default_value = "table")]
        output: ListFormat,
        #[command(subcommand)]
        action: Option<QueuesCommand>,
    },
    /// The workers of the cluster: what each has, what it runs, how it isolates
    #[command(disable_help_subcommand = true)]
    Workers {
        /// [default: table]
        #[arg(short, long, value_name = "FORMAT")]
        output: Option<ListFormat>,
        #[command(subcommand)]
        action: Option<WorkersCommand>,
    },
}

/// What an operator does to a queue.
#[derive(Debug, Clone, Subcommand)]
pub enum QueuesCommand {
    /// Make a queue or change it; etl.nightly is within etl
    Set {
        name: String,
        /// weight, priority, guaranteed-cores, guaranteed-memory, max-cores, max-memory, user-max-cores, user-max-memory, max-running,
        /// max-waiting, max-minutes, keep-days, keep-applications, order (fifo or fair), placement (spread or pack), users; KEY= brings the default back
        #[arg(value_name = "KEY=VALUE")]
        settings: Vec<String>,
    },
    /// Remove a queue that is empty
    Remove { name: String },
}

/// What is done to a standing application. A run by the calendar goes on, and one of --always is killed.
#[derive(Debug, Clone, Subcommand)]
pub enum StandingCommand {
    /// Start no more runs
    Stop { name: String },
    /// Go on with the next time that is due, or with --always at once
    Start { name: String },
    /// Forget it
    Remove { name: String },
}

/// What an operator does to a worker. It is named by its id, an unambiguous start or end of that, or its host.
#[derive(Debug, Clone, Subcommand)]
pub enum WorkersCommand {
    /// Move executors away from a worker, and let it leave once nothing runs there and nobody needs what it keeps
    Drain {
        worker: String,
        /// Give up waiting after this time, like 90s or 10m; the worker goes on draining
        #[arg(long, value_name = "TIME", value_parser = parse_duration)]
        timeout: Option<Duration>,
        /// Do not wait
        #[arg(long, conflicts_with = "timeout")]
        detach: bool,
    },
    /// Take a drain back
    Undrain { worker: String },
}

/// What is asked about settings.
#[derive(Debug, Clone, Subcommand)]
pub enum ConfigCommand {
    /// Every setting there is: its default, what it may be, what it means
    List,
    /// Each setting and its value, as lines of a properties file; options of the submission stand before `config`
    Show {
        /// Say where each value comes from
        #[arg(long)]
        origin: bool,
    },
}

/// What an operator does to the group of masters. Ids may be abbreviated.
#[derive(Debug, Clone, Subcommand)]
pub enum MastersCommand {
    /// Let a non-voter vote
    Add {
        /// The master's id, or an unambiguous start of it
        id: String,
    },
    /// Take a master out of the cluster for good
    Remove {
        /// The master's id, or an unambiguous start of it
        id: String,
        /// Do not ask
        #[arg(short, long)]
        yes: bool,
    },
    /// Let another master lead
    Transfer {
        /// The master's id, or an unambiguous start of it [default: whichever is furthest]
        id: Option<String>,
    },
    /// Have the leader write a snapshot now
    Snapshot,
    /// Save the queues, schedules, sources, syncs and history of running masters, for `firesteel-master restore`
    Backup {
        /// It is replaced once the backup is complete
        file: std::path::PathBuf,
    },
}

impl Command {
    pub fn name(&self) -> &'static str {
        match self {
            Self::List { .. } => "list",
            Self::Status { .. } => "status",
            Self::Logs { .. } => "logs",
            Self::Why { .. } => "why",
            Self::Wait { .. } => "wait",
            Self::Result { .. } => "result",
            Self::Kill { .. } => "kill",
            Self::Hold { .. } => "hold",
            Self::Resume { .. } => "resume",
            Self::Usage { .. } => "usage",
            Self::Prices { .. } => "prices",
            Self::Standing { .. } => "standing",
            Self::Source { .. } => "source",
            Self::Sync { .. } => "sync",
            Self::Workers { .. } => "workers",
            Self::Queues { .. } => "queues",
            Self::Ui { .. } => "ui",
            Self::Doctor { .. } => "doctor",
            Self::History { .. } => "history",
            Self::ThriftServer(_) => "thrift-server",
            Self::LivyServer(_) => "livy-server",
            Self::Config { .. } => "config",
            Self::Completion { .. } => "completion",
            Self::Man => "man",
            Self::SparkCommands { .. } => "spark-commands",
            Self::DriverStatus { .. } => "status",
            Self::Masters { .. } => "masters",
        }
    }
}
