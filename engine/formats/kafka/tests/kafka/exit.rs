//! The threads of idle clients still run while the process exits.

use crate::options::{ReadMode, options_of, take};
use std::ffi::c_int;
use std::net::TcpListener;

unsafe extern "C" {
    safe fn atexit(handler: extern "C" fn()) -> c_int;
}

/// What such a thread does before it reconnects.
extern "C" fn draw_random_bytes() {
    if openssl::rand::rand_bytes(&mut [0; 8]).is_err() {
        std::process::abort();
    }
}

/// Fails by the exit code of its process.
#[test]
fn openssl_still_works_at_the_end_of_a_process_that_had_a_client() {
    // Handlers run in reverse order, so this one runs after any that OpenSSL registers later.
    assert_eq!(atexit(draw_random_bytes), 0);

    let silent_broker = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent_broker.local_addr().unwrap().to_string();
    let mut options = options_of(&address, &[("kafka.default.api.timeout.ms", "1")]);
    let error = take(ReadMode::Stream, &mut options).unwrap().starting_offsets().unwrap_err();
    assert!(error.message.contains(&address), "{error}");
}
