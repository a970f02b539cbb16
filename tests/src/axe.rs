//! Looks for barriers on a page with axe-core: too little contrast, names that are missing, what a keyboard does not reach.

use crate::chromium::Browser;
use crate::{missing_tool, tools};
use serde_json::Value;
use std::path::PathBuf;

/// Names the file; else it is where `scripts/get-axe.sh` puts it.
const AXE: &str = "FIRESTEEL_TEST_AXE";

pub struct Axe {
    source: String,
}

impl Axe {
    /// `None` where there is no axe-core, with a line on standard error.
    ///
    /// # Panics
    /// Without it where it is required.
    pub fn find() -> Option<Self> {
        tools::declare_use("axe");
        let usual = || crate::programs::target_dir().join("axe-core/axe.min.js");
        let path = std::env::var_os(AXE).map_or_else(usual, PathBuf::from);
        let source = std::fs::read_to_string(&path).ok();
        if source.is_none() {
            missing_tool(&format!(
                "barriers: there is no axe-core at {} (run scripts/get-axe.sh, or set {AXE})",
                path.display()
            ));
        }
        // The value of the last statement is sent back.
        source.map(|source| Self { source: source + "\n;0" })
    }

    /// What it finds on the page that is open: impact, rule, element and explanation of each.
    pub async fn look_at(&self, browser: &mut Browser) -> Vec<String> {
        // Scripts of the page's own world are not allowed to be ours.
        let run =
            "axe.run(document, { resultTypes: ['violations'], preload: false }).then(({ violations }) =>
            violations.flatMap(({ id, impact, nodes }) => nodes.map(({ html, failureSummary }) =>
                `${impact}: ${id}: ${html.slice(0, 200)}: ${failureSummary.replaceAll('\\n', ' ')}`)))";
        let found = browser.eval_beside(&[&self.source, run]).await;
        let Value::Array(found) = found else { panic!("axe-core has not looked: {found}") };
        found.iter().map(|line| line.as_str().unwrap().to_owned()).collect()
    }
}
