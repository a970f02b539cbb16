//! The latest surveys of file literals. Without them, each query of a view or a shell would read its files twice.

use crate::place::Found;
use crate::text::Format;
use arrow::record_batch::RecordBatch;
use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Mutex, PoisonError};

const SURVEYS_MAX: usize = 32;
const SURVEY_BYTES_MAX: usize = 1 << 20;

/// The oldest comes first.
static SURVEYS: Mutex<VecDeque<(SurveyKey, Vec<RecordBatch>)>> = Mutex::new(VecDeque::new());

/// A hash of the options and of the files' versions. Each read lists the files anew.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct SurveyKey(u64);

impl SurveyKey {
    /// `None` if the store does not say when a file has changed.
    pub(super) fn of(found: &Found, format: &Format) -> Option<Self> {
        let mut hasher = DefaultHasher::new();
        (found.store.as_str(), serde_json::to_vec(format).ok()?).hash(&mut hasher);
        for (file, _) in &found.files {
            (&file.location, file.size, file.last_modified, file.e_tag.as_ref()?).hash(&mut hasher);
        }
        Some(Self(hasher.finish()))
    }

    pub(super) fn cached(self) -> Option<Vec<RecordBatch>> {
        let surveys = SURVEYS.lock().unwrap_or_else(PoisonError::into_inner);
        surveys.iter().find(|(key, _)| *key == self).map(|(_, seen)| seen.clone())
    }

    pub(super) fn cache(self, seen: &[RecordBatch]) {
        if seen.iter().map(RecordBatch::get_array_memory_size).sum::<usize>() > SURVEY_BYTES_MAX {
            return;
        }

        let mut surveys = SURVEYS.lock().unwrap_or_else(PoisonError::into_inner);
        surveys.push_back((self, seen.to_vec()));
        if surveys.len() > SURVEYS_MAX {
            surveys.pop_front();
        }
    }
}
