//! What this master is and how it was configured.

use super::View;
use super::format::{moment, utc_time};
use super::layout::{Live, Page, Section, cell, head};
use axum::response::Response;
use maud::{Html, html};

/// What a master's configuration says, for people. Nothing that is secret belongs here.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Environment {
    /// By the names of the flags.
    pub settings: Vec<(&'static str, String)>,
}

pub async fn page(view: View) -> Response {
    let page = Page::new("Environment", Section::Environment, Live::Seldom)
        .part("head", &html! { h1 { "Environment" } (view.role_notice()) })
        .part("process", &table("This master", &process(&view)))
        .part("settings", &table("Configuration", &settings(&view)));
    view.page(page)
}

fn process(view: &View) -> Vec<(String, Html)> {
    let mut lines = vec![
        ("Version".to_owned(), html! { (env!("CARGO_PKG_VERSION")) }),
        ("Master URL".to_owned(), html! { code { (view.master_url) } }),
        ("Member".to_owned(), html! { code { (format!("{:x}", view.published.member_id)) } }),
        ("Process id".to_owned(), html! { (std::process::id()) }),
        (
            "Started".to_owned(),
            html! { (utc_time(view.started_ms)) ", " (moment(view.started_ms, view.now_ms)) },
        ),
        ("Feature level".to_owned(), html! { (view.published.state.feature_level()) }),
        ("Remembered applications".to_owned(), html! { (view.published.state.applications().count()) }),
        (
            "You".to_owned(),
            html! { (view.by.principal.name) ", may " (format!("{:?}", view.by.principal.access).to_lowercase()) },
        ),
    ];
    if let Some(cluster) = &view.cluster {
        lines.push(("Cluster".to_owned(), html! { code { (cluster.cluster_id()) } }));
    }
    lines
}

fn settings(view: &View) -> Vec<(String, Html)> {
    let shown =
        |(name, value): &(&'static str, String)| ((*name).to_owned(), html! { code.value { (value) } });
    view.environment.settings.iter().map(shown).collect()
}

fn table(caption: &str, lines: &[(String, Html)]) -> Html {
    html! {
        section {
            h2 { (caption) }
            @if lines.is_empty() { p.note { "Nothing is known." } }
            @else {
                table.pairs {
                    (head(caption, &["Name", "Value"]))
                    tbody { @for (name, value) in lines { tr { (cell("Name", name)) (cell("Value", value)) } } }
                }
            }
        }
    }
}
