//! What `firesteel-master` does instead of running a master.

use crate::security_files;
use clap::Subcommand;
use firesteel_common::words::utc_time;
use firesteel_master_node::backup;
use firesteel_master_node::history::export;
use firesteel_security::MasterSecurity;
use std::error::Error;
use std::io::Write;
use std::path::{Path, PathBuf};

#[derive(Debug, Clone, Subcommand)]
pub enum Tool {
    #[command(flatten)]
    Security(security_files::Tool),
    /// Make the data directory of a new cluster's first master from a file of `submit masters backup`
    ///
    /// Stop all old masters first. Then start this one, and the others with empty data directories and --join.
    Restore {
        file: PathBuf,
        /// A directory that holds no master's state
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
        /// The masters' directory, whose key opens the backup
        #[arg(long, value_name = "DIR", env = "FIRESTEEL_SECURITY_DIR", hide_env_values = true)]
        security_dir: Option<PathBuf>,
        /// Pause all schedules, and kill the applications that wait for their time. This is the default
        #[arg(long)]
        paused: bool,
        /// Let schedules and waiting applications run, even those that were cancelled after the backup
        #[arg(long, conflicts_with = "paused")]
        resume: bool,
    },
    /// Make the data directory of a master that shows event logs (started by submit history)
    #[command(hide = true)]
    ImportEventLogs {
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
        files: Vec<PathBuf>,
    },
}

pub fn run(tool: Tool) -> Result<(), Box<dyn Error>> {
    match tool {
        Tool::Security(tool) => Ok(security_files::run(tool)?),
        Tool::Restore { file, data_dir, security_dir, paused: _, resume } => {
            restore(&file, &data_dir, security_dir.as_deref(), !resume)
        }
        Tool::ImportEventLogs { data_dir, files } => {
            let runtime = tokio::runtime::Builder::new_current_thread().build()?;
            for (file, why) in runtime.block_on(export::import(files, &data_dir))? {
                let name = file.file_name().unwrap_or_default().display();
                let _ = writeln!(std::io::stderr(), "warning: {name} is left out: {why}");
            }
            Ok(())
        }
    }
}

fn restore(
    file: &Path,
    data_dir: &Path,
    security_dir: Option<&Path>,
    is_paused: bool,
) -> Result<(), Box<dyn Error>> {
    let security = security_dir.map(MasterSecurity::load).transpose()?;
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    let restored = runtime.block_on(backup::restore(
        file,
        data_dir,
        backup::encryption(security.as_ref()),
        is_paused,
    ))?;

    // Whoever closed standard output does not want to know.
    let _ = writeln!(
        std::io::stdout(),
        "{} has the cluster as of {}\nstart a master on it, then the others with empty data directories and --join\n\
         syncs and applications that always run wait to be started: submit sync and submit standing list them\n\
         first repeat each ALTER SYNC, DROP SYNC and REVOKE ON SOURCE from after that time: the older definitions and grants are back\n\
         later idempotency keys are forgotten, so a submission that is repeated with one runs again",
        data_dir.display(),
        utc_time(restored.created_ms)
    );
    if !restored.scheduled.is_empty() {
        let heading = if is_paused {
            "these are stopped; `submit standing start NAME` starts a standing one, and the others have to be submitted again"
        } else {
            "these will run, even if they were cancelled after the backup"
        };
        let _ = writeln!(std::io::stdout(), "{heading}:");
    }
    for one in &restored.scheduled {
        let id = one.application_id.as_deref().unwrap_or("standing");
        let _ = writeln!(std::io::stdout(), "  {:?} of {:?} ({id})", one.name, one.user);
    }
    Ok(())
}
