//! The Spark Connect server of a driver whose client is on the same machine, at a socket in the driver's private directory.

use super::executors::Executors;
use crate::driver::Attached;
use crate::registry::CONNECTORS;
use firesteel_common::PythonLaunch;
use firesteel_common::sessions::{SOCKET, SOCKETS};
use firesteel_os::SocketPath;
use firesteel_spark_connect::Sessions;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use std::{fs, io};
use tokio::net::UnixListener;
use tokio::sync::oneshot;
use tokio_stream::wrappers::UnixListenerStream;

/// How long the last picture of the jobs may take to reach a master.
const REPORT_PATIENCE: Duration = Duration::from_secs(2);

/// The directory of a driver's sockets.
pub fn sockets(scratch: &Path, is_on_worker: bool) -> PathBuf {
    static UNGUESSABLE: LazyLock<String> =
        LazyLock::new(|| format!("{SOCKETS}{}", uuid::Uuid::new_v4().simple()));

    let own = scratch.join(SOCKET[0]);
    if is_on_worker { own.join(&*UNGUESSABLE) } else { own }
}

pub fn listen(sockets: &Path, name: &str) -> io::Result<UnixListener> {
    fs::create_dir_all(sockets)?;
    UnixListener::bind(SocketPath::new(sockets, name)?.as_path())
}

pub struct Socket {
    /// The driver's own.
    pub directory: PathBuf,
    pub listener: UnixListener,
}

impl Socket {
    pub fn bind(launch: &PythonLaunch) -> io::Result<Self> {
        let ([private, name], scratch) = (SOCKET, &launch.application.scratch_dir);
        let listener = listen(&sockets(scratch, launch.worker.is_some()), name)?;
        // Users' Python could read the application's token otherwise.
        firesteel_os::forbid_inspection()?;
        Ok(Self { directory: scratch.join(private), listener })
    }
}

pub struct Server {
    pub attached: Attached,
    pub sessions: Arc<Sessions>,
    executors: Arc<Executors>,
    stop: oneshot::Sender<()>,
}

impl Server {
    pub fn start(launch: PythonLaunch, listener: UnixListener) -> Result<Self, Box<dyn Error>> {
        let attached = Attached::to_master(&launch.application, None)?;
        let mut settings = super::initial_settings(&launch.application);
        settings.extend(launch.submitted.clone());
        let executors = Executors::new(launch.application.clone(), attached.clone(), settings.clone());
        let executors = Arc::new(executors.with_python(launch));
        let (stop, stopped) = oneshot::channel::<()>();
        let sessions = Arc::new(Sessions::new(settings, CONNECTORS));
        tokio::spawn(firesteel_spark_connect::serve(
            Box::pin(UnixListenerStream::new(listener)),
            Arc::clone(&executors) as _,
            Arc::clone(&sessions),
            Box::pin(async { drop(stopped.await) }),
        ));
        Ok(Self { attached, sessions, executors, stop })
    }

    /// `failure`: the exception that the script has ended with.
    pub async fn stop(self, failure: Option<String>) {
        drop(self.stop);
        self.executors.clear_up().await;
        let _ =
            tokio::time::timeout(REPORT_PATIENCE, self.attached.report(failure.unwrap_or_default())).await;
    }
}
