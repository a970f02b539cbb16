//! What a driver has in local mode instead of a line to a master: its own executor, and a status file that `submit` reads.

use super::fleet::Executor;
use super::link::{MasterView, pause_after};
use super::progress::ProgressBoard;
use firesteel_common::local::{LocalMaster, STATUS_FILE};
use firesteel_common::{ExecutorLaunch, ExecutorState, Resources};
use firesteel_proto::v1::{ApplicationState, ApplicationStatus, Progress};
use firesteel_runtime::panics::lock;
use firesteel_runtime::transport::InProcess;
use prost::Message;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use tokio::sync::watch;

/// Nobody dials it.
const ADDRESS: &str = "localhost:1";

#[derive(Clone)]
pub struct LocalLink {
    pub master: LocalMaster,
    pub services: InProcess,
    pub(super) views: watch::Sender<MasterView>,
    board: ProgressBoard,
    /// `None` once the end is written.
    status_file: Arc<Mutex<Option<PathBuf>>>,
}

impl LocalLink {
    pub(super) fn start(master: LocalMaster, scratch: &Path, board: ProgressBoard) -> Self {
        let link = Self {
            master,
            services: InProcess::default(),
            views: watch::Sender::new(MasterView { target: 1, ..MasterView::default() }),
            board,
            status_file: Arc::new(Mutex::new(Some(scratch.join(STATUS_FILE)))),
        };
        let (reporter, mut changes) = (link.clone(), link.board.changes());
        tokio::spawn(async move {
            while changes.changed().await.is_ok() {
                let picture = reporter.board.picture();
                let pause = pause_after(&picture);
                reporter.write(ApplicationState::Running, "", picture);
                tokio::time::sleep(pause).await;
            }
        });
        link
    }

    /// The executor has started.
    pub fn announce(&self, launch: &ExecutorLaunch) {
        let worker = launch.shuffle.worker.to_string();
        self.views.send_modify(|view| {
            view.hosts.insert(worker.clone(), ADDRESS.to_owned());
            view.executors = Some(vec![Executor {
                number: launch.executor.number,
                state: ExecutorState::Running,
                address: ADDRESS.to_owned(),
                worker,
                host: launch.host.clone(),
                resources: Resources::new(launch.cores, launch.memory_mib),
                message: String::new(),
                has_notice: false,
            }]);
        });
    }

    pub(super) fn report(&self, state: ApplicationState, message: &str) {
        self.write(state, message, self.board.picture());
    }

    fn write(&self, state: ApplicationState, message: &str, progress: Progress) {
        let mut file = lock(&self.status_file);
        let Some(path) = file.as_ref() else { return };
        let (message, progress) = (message.to_owned(), Some(progress));
        let status = ApplicationStatus { state: state.into(), message, progress, ..Default::default() };
        let new = path.with_extension("new");
        if let Err(error) =
            std::fs::write(&new, status.encode_to_vec()).and_then(|()| std::fs::rename(new, path))
        {
            tracing::warn!("cannot write {}: {error}", path.display());
        }
        file.take_if(|_| state != ApplicationState::Running);
    }
}
