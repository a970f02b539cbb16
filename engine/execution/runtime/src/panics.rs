//! A panic is never the end of a stream.
//!
//! Streams between tasks are fed by tasks of their own, of DataFusion and of `datafusion-distributed`. One that panics drops its
//! end of the channel, and for the reader that looks as if there were no more rows: a part of a result would be missing, and
//! nobody would know. So panics are counted, and what ended while one happened has failed.

use std::panic::PanicHookInfo;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, Once, PoisonError};

static COUNT: AtomicU64 = AtomicU64::new(0);
static LAST: Mutex<String> = Mutex::new(String::new());

/// A moment, and whether anything has panicked since.
#[derive(Debug, Clone, Copy)]
pub struct Since(u64);

impl Since {
    /// Now. From the first call on, panics are counted.
    pub fn now() -> Self {
        static HOOK: Once = Once::new();
        HOOK.call_once(|| {
            let before = std::panic::take_hook();
            std::panic::set_hook(Box::new(move |panic| {
                note(panic);
                before(panic);
            }));
        });
        Self(COUNT.load(Ordering::SeqCst))
    }

    /// What the last panic since then has said.
    pub fn panic(self) -> Option<String> {
        let happened = COUNT.load(Ordering::SeqCst) != self.0;
        happened.then(|| lock(&LAST).clone())
    }
}

/// Takes a lock, also when somebody has panicked with it: what that was part of has failed, others go on.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Before anything is unwound: whoever sees a stream end sees the count.
fn note(panic: &PanicHookInfo<'_>) {
    let said = panic.payload_as_str().unwrap_or("a panic");
    let place = panic.location().map(|place| format!(" ({}:{})", place.file(), place.line()));
    *lock(&LAST) = format!("{said}{}", place.unwrap_or_default());
    COUNT.fetch_add(1, Ordering::SeqCst);
}
