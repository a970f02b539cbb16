//! What an operation has answered, kept until its client has it for certain.
//!
//! A stream may be cut at any message. Its client comes back with the id of the last answer that it saw, and goes on behind it.

use crate::protocol::ExecutePlanResponse;
use firesteel_spark_tree::Condition;
use prost::Message;
use std::collections::VecDeque;

/// What has been read is kept this far, in bytes, should the client not have got it.
const KEPT_MAX: usize = 10 << 20;
/// Who makes answers waits once so many bytes are unread.
const AHEAD_MAX: usize = 32 << 20;

#[derive(Debug, Default)]
pub struct Answers {
    kept: VecDeque<Answer>,
    /// The position of the first that is kept.
    first: usize,
    /// The id of the answer before it. A client gives back what it has seen, and comes back with just that id.
    before_first: String,
    /// The position of the first that no stream has read.
    unread: usize,
    read_bytes: usize,
    unread_bytes: usize,
}

#[derive(Debug)]
struct Answer {
    response: ExecutePlanResponse,
    bytes: usize,
}

impl Answers {
    pub fn push(&mut self, response: ExecutePlanResponse) {
        let bytes = response.encoded_len();
        self.unread_bytes += bytes;
        self.kept.push_back(Answer { response, bytes });
    }

    /// Whether more may be made.
    pub fn has_room(&self) -> bool {
        self.unread_bytes < AHEAD_MAX
    }

    /// Where a stream goes on whose client has seen this answer last; without one from the beginning.
    pub fn behind(&self, id: Option<&str>) -> Result<usize, Condition> {
        let position = match id {
            None => Some(0),
            Some(id) if id == self.before_first => Some(self.first),
            Some(id) => self.position(id).map(|position| position + 1),
        };
        match position {
            Some(position) if position >= self.first => Ok(position),
            Some(position) => Err(invalid(
                "POSITION_NOT_AVAILABLE",
                format!("answer {position} has been given back: its client said that it has it"),
            )
            .with("index", position.to_string())
            .with("responseId", id.unwrap_or_default())),
            None => Err(invalid("POSITION_NOT_FOUND", "the operation has no such answer".to_owned())
                .with("responseId", id.unwrap_or_default())),
        }
    }

    /// The answer at a position, if it is there already.
    pub fn read(&mut self, position: usize) -> Option<ExecutePlanResponse> {
        let answer = self.kept.get(position.checked_sub(self.first)?)?;
        let response = answer.response.clone();
        if position == self.unread {
            self.unread += 1;
            self.unread_bytes -= answer.bytes;
            self.read_bytes += answer.bytes;
            while self.read_bytes > KEPT_MAX && self.first + 1 < self.unread {
                self.drop_first();
            }
        }
        Some(response)
    }

    /// The client has everything up to this answer.
    pub fn release(&mut self, id: &str) {
        if let Some(position) = self.position(id) {
            while self.first <= position && self.first < self.unread {
                self.drop_first();
            }
        }
    }

    fn position(&self, id: &str) -> Option<usize> {
        self.kept.iter().position(|answer| answer.response.response_id == id).map(|at| self.first + at)
    }

    fn drop_first(&mut self) {
        if let Some(answer) = self.kept.pop_front() {
            self.first += 1;
            self.before_first = answer.response.response_id;
            self.read_bytes -= answer.bytes;
        }
    }
}

fn invalid(kind: &str, message: String) -> Condition {
    Condition::new(format!("INVALID_CURSOR.{kind}"), "HY109", message)
}

/// Another stream has taken over: what an old one is told.
pub fn disconnected() -> Condition {
    invalid("DISCONNECTED", "the stream is read elsewhere: its client has come back".to_owned())
}
