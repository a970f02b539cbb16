//! The form that makes, changes or removes a queue.

use super::actions::{before, cluster, error_text};
use super::layout::{Live, Page, Section};
use super::{Answer, View};
use axum::body::Bytes;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use firesteel_common::queues::QueueSpec;
use firesteel_master_node::access::Access;
use firesteel_master_node::queues;
use maud::{Html, html};
use std::collections::BTreeMap;
use tonic::Status;

const PATH: &str = "/queues/edit";

type Fields = BTreeMap<String, String>;

/// The groups of the form, with the key and the label of each setting.
const GROUPS: [(&str, &[(&str, &str)]); 4] = [
    (
        "Share",
        &[
            ("weight", "Weight"),
            ("priority", "Priority"),
            ("guaranteed-cores", "Guaranteed cores"),
            ("guaranteed-memory", "Guaranteed memory"),
            ("order", "Order"),
            ("placement", "Placement"),
        ],
    ),
    (
        "Limits",
        &[
            ("max-cores", "Cores"),
            ("max-memory", "Memory"),
            ("user-max-cores", "Cores for each user"),
            ("user-max-memory", "Memory for each user"),
            ("max-running", "Running at a time"),
            ("max-waiting", "Waiting at a time"),
            ("max-minutes", "Minutes for each run"),
        ],
    ),
    ("People", &[("users", "Users"), ("admins", "Administrators")]),
    ("History", &[("keep-days", "Days kept"), ("keep-applications", "Applications kept")]),
];

pub fn label(key: &str) -> &str {
    GROUPS
        .iter()
        .flat_map(|(_, settings)| *settings)
        .find(|(known, _)| *known == key)
        .map_or(key, |(_, label)| label)
}

/// The control follows from the words for what the setting may be.
fn control(key: &str, value: Option<&str>) -> Html {
    let expected = QueueSpec::keys().find(|(known, _)| *known == key).map_or("", |(_, expected)| expected);
    html! {
        @if expected.starts_with("a whole number") { input type="number" name=(key) value=[value] title=(expected); }
        @else if expected.starts_with("a size") { input name=(key) value=[value] placeholder="like 8g"; }
        @else if expected.starts_with("names") { input name=(key) value=[value] placeholder="like ana,bo"; }
        @else { select name=(key) { @for word in expected.split(" or ") { option selected[value == Some(word)] { (word) } } } }
    }
}

pub async fn page(view: View, Query(mut query): Query<Fields>) -> Answer {
    before(&view, Access::Admin, &view.path)?;
    let name = query.remove("name").unwrap_or_default();
    let settings =
        view.published.state.queue(&name).settings().map(|(key, value)| (key.to_owned(), value)).collect();
    Ok(form(&view, &name, &settings, None))
}

pub async fn save(view: View, body: Bytes) -> Answer {
    before(&view, Access::Admin, PATH)?;
    let mut settings: Fields = url::form_urlencoded::parse(&body)
        .map(|(key, value)| (key.into(), value.trim().to_owned()))
        .collect();
    let name = settings.remove("name").unwrap_or_default();
    let done = match settings.remove("remove") {
        Some(_) => queues::remove(cluster(&view)?, &view.by, &name).await,
        None => queues::set(cluster(&view)?, &view.by, &name, &settings).await,
    };
    Ok(match done {
        Ok(()) => Redirect::to("/queues").into_response(),
        Err(error) => (StatusCode::BAD_REQUEST, form(&view, &name, &settings, Some(&error))).into_response(),
    })
}

fn form(view: &View, name: &str, settings: &Fields, error: Option<&Status>) -> Response {
    let exists = view.published.state.queue_names().contains(&name);
    let title = if exists { format!("Queue {name}") } else { "New queue".to_owned() };
    let body = html! {
        h1 { (title) }
        @if let Some(error) = error { section.card.bad { (error_text(error)) } }
        form.card.queue method="post" action=(PATH) {
            label { "Name" input name="name" value=(name) required readonly[exists]; span.id { "A dot puts it within another queue, as in etl.nightly." } }
            @for (group, keys) in GROUPS { fieldset {
                legend { (group) }
                @for (key, label) in keys { label { (label) (control(key, settings.get(*key).map(String::as_str))) code.id { (key) } } }
            } }
            p.note { "An empty field means the default: no limit, no guarantee, weight 1, everybody." }
            p.actions {
                button.button.primary type="submit" { "Save" }
                a.button href="/queues" { "Cancel" }
                @if exists { button.button.danger type="submit" name="remove" { "Remove it" } }
            }
        }
    };
    view.page(Page::new(&title, Section::Queues, Live::Never).part("form", &body))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_setting_of_a_queue_has_a_field() {
        for (key, _) in QueueSpec::keys() {
            assert_ne!(label(key), key);
        }
    }
}
