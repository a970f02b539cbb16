//! What a test cannot try here. `scripts/test.sh` lists it at the end of a run.

use std::io::Write;

/// Set, a missing tool fails the test. CI sets it.
const REQUIRE_TOOLS: &str = "FIRESTEEL_REQUIRE_TOOLS";

/// Reports a tool that the project's scripts install.
///
/// # Panics
/// Where tools are required.
pub fn missing_tool(why: &str) {
    let is_required = std::env::var_os(REQUIRE_TOOLS).is_some_and(|value| !value.is_empty());
    assert!(!is_required, "{why}");
    not_tested(why);
}

/// Reports what no script can provide, such as a feature of the kernel or the rights of root.
pub fn not_tested(why: &str) {
    // Not `eprintln`, which `cargo test` hides when the test passes.
    let _ = writeln!(std::io::stderr(), "NOT TESTED: {why}");
}
