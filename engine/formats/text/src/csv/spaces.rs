//! Takes away spaces before values, so that a quote behind one is a quote: `1, "a, b"`.

use super::Options;

#[derive(Debug, Clone)]
pub struct Unspaced {
    quote: u8,
    delimiter: u8,
    place: State,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Before,
    Within,
    Quoted,
}

impl Unspaced {
    pub fn new(options: &Options, delimiter: u8) -> Self {
        Self { quote: options.quote, delimiter, place: State::Before }
    }

    /// A quote that is written as two closes and opens, which comes to the same.
    pub fn push(&mut self, bytes: &[u8], out: &mut Vec<u8>) {
        for &byte in bytes {
            self.place = match self.place {
                State::Before if byte == b' ' => continue,
                State::Before | State::Quoted if byte == self.quote => match self.place {
                    State::Before => State::Quoted,
                    _ => State::Within,
                },
                State::Quoted => State::Quoted,
                State::Within if byte == self.quote && out.last() == Some(&self.quote) => State::Quoted,
                _ if byte == self.delimiter || byte == b'\n' || byte == b'\r' => State::Before,
                _ => State::Within,
            };
            out.push(byte);
        }
    }
}
