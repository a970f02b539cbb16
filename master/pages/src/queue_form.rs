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
use maud::html;
use std::collections::BTreeMap;
use tonic::Status;

const PATH: &str = "/queues/edit";

type Fields = BTreeMap<String, String>;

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
            label { code { "name" } input name="name" value=(name) required readonly[exists]; span { "a dot puts it within another queue, as in etl.nightly" } }
            @for (key, expected) in QueueSpec::keys() {
                label { code { (key) } input name=(key) value=[settings.get(key)]; span { (expected) } }
            }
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
