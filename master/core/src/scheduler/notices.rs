//! Executors that are to go: those on workers that are being drained, and those whose notice has run out.

use super::preemption::{NOTICE_MS, Victim};
use super::{Round, setbacks};
use crate::command::Command;
use crate::process::Notice;
use crate::state::{Application, QUEUES_LEVEL};
use firesteel_common::ProcessId;

impl<'a> Round<'a> {
    pub(super) fn give_notice_of_drains(&mut self) {
        let state = self.ledger.state;
        let draining =
            self.rooms.all.iter().filter(|room| room.worker.draining && state.feature_level >= QUEUES_LEVEL);
        for id in draining.flat_map(|room| &room.worker.live) {
            let (ProcessId::Executor(executor), Some(app)) = (id, state.application(id.application())) else {
                continue;
            };
            // A program may be built with a library that gives nothing back, and would only have twice as many.
            let follows_notices = app.spec.kind.needs_executors() || app.spec.is_elastic();
            if follows_notices && app.process(id).is_some_and(|process| process.notice.is_none()) {
                self.grants.push(Command::GiveNotice {
                    application: app.id.clone(),
                    number: executor.number,
                    notice: Notice::Drain,
                });
            }
        }
    }

    pub(super) fn follow_notices(&mut self, app: &'a Application) {
        if !app.executors.has_leaving() {
            return;
        }
        for (number, process) in app.live_executors() {
            let Some(until_ms) = process.eviction_ms() else { continue };
            self.preemptions.note(Victim { app, number, process });
            match setbacks::pending(until_ms, self.now_ms, NOTICE_MS) {
                Some(until_ms) => self.look_again(until_ms),
                None => self.grants.push(Command::EvictExecutor {
                    application: app.id.clone(),
                    number,
                    at_ms: self.now_ms,
                }),
            }
        }
    }
}
