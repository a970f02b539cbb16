//! The executor of local mode: threads of the driver's own process.

use crate::driver::Attached;
use crate::executor::{self, ExecutorError};
use firesteel_common::{ExecutorId, ExecutorLaunch, ProgramLaunch, ShuffleLaunch, WorkerId};
use std::num::NonZero;

/// Below the driver's scratch directory.
const DIRECTORY: &str = ".firesteel-executor";
/// Of the disk, for the machine's other programs.
const FREE_FLOOR_BYTES: u64 = 64 << 20;

/// Does nothing for an application of a cluster. The executor has the driver's memory, and lives as long as the process.
pub fn start(driver: &ProgramLaunch, attached: &Attached) -> Result<(), ExecutorError> {
    let Some(local) = attached.local() else { return Ok(()) };
    let scratch_dir = driver.scratch_dir.join(DIRECTORY);
    let launch = ExecutorLaunch {
        executor: ExecutorId { application: driver.application.clone(), number: 0 },
        token: driver.token.clone(),
        host: "localhost".to_owned(),
        ports: None,
        cores: local.master.cores_of(std::thread::available_parallelism().map_or(1, NonZero::get)),
        memory_mib: driver.memory_mib,
        conf: driver.conf.clone(),
        shuffle: ShuffleLaunch {
            worker: WorkerId::new(0, "local"),
            dir: scratch_dir.join("shuffle"),
            // None.
            quota_bytes: 0,
            free_floor_bytes: FREE_FLOOR_BYTES,
        },
        scratch_dir,
        python: None,
        user: None,
        authorities: None,
    };
    std::fs::create_dir_all(&launch.shuffle.dir).map_err(ExecutorError::Local)?;
    let runtime = crate::cli::runtime(launch.cores as usize).map_err(ExecutorError::Local)?;
    let _entered = Box::leak(Box::new(runtime)).enter();
    let (setup, shelf) = crate::spark::for_local_executor(&launch);
    executor::run_in_process(&launch, &local.services, setup, shelf)?;
    crate::freed::watch_local(launch.memory_mib);
    local.announce(&launch);
    Ok(())
}
