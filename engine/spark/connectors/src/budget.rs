//! How many files a micro-batch takes.

use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_tree::Condition;

/// `maxFilesPerTrigger` and `maxBytesPerTrigger`. A batch has one file at least.
#[derive(Clone, Copy, Default)]
pub struct Budget {
    pub files_max: Option<u64>,
    pub bytes_max: Option<u64>,
    /// The file that reaches it is the last.
    pub rows_max: Option<u64>,
    pub files: u64,
    pub bytes: u64,
    pub rows: u64,
}

impl Budget {
    pub fn of(options: &mut StreamOptions) -> Result<Self, Condition> {
        let files_max = options.number("maxFilesPerTrigger", 1)?.map(i64::unsigned_abs);
        Ok(Self { files_max, bytes_max: options.bytes("maxBytesPerTrigger")?, ..Self::default() })
    }

    pub fn has_room(&self, size: u64) -> bool {
        self.files == 0
            || (self.files_max.is_none_or(|most| self.files < most)
                && self.rows_max.is_none_or(|most| self.rows < most)
                && self.bytes_max.is_none_or(|most| self.bytes.saturating_add(size) <= most))
    }

    pub fn take(&mut self, size: u64) -> bool {
        let has_room = self.has_room(size);
        if has_room {
            (self.files, self.bytes) = (self.files + 1, self.bytes.saturating_add(size));
        }
        has_room
    }

    pub fn take_rows(&mut self, size: u64, rows: u64) -> bool {
        let has_room = self.take(size);
        self.rows = self.rows.saturating_add(if has_room { rows } else { 0 });
        has_room
    }
}
