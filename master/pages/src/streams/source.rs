//! A source: its page, and the form that creates or edits it. A password goes in and never comes back.

use super::{Fields, PATH, may_change, path_of, sync_form};
use crate::actions::{Question, before, cluster, error_text, failure};
use crate::format::utc_time;
use crate::layout::{Live, Page, Section, fact, path};
use crate::{Answer, Refusal, View, console};
use axum::body::Bytes;
use axum::extract::{Path, RawQuery};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use firesteel_common::sync::{SourceChange, SourceDefinition, SourceType};
use firesteel_common::{property_line, redacted_value};
use firesteel_master_core::Source;
use firesteel_master_node::access::Access;
use firesteel_master_node::owners::Owned;
use firesteel_master_node::syncs;
use maud::{Html, html};
use std::collections::BTreeMap;
use std::sync::Arc;
use tonic::Status;

pub const NEW: &str = "/sources/new";
const PROTOCOL: &str = "kafka.security.protocol";
const MECHANISM: &str = "kafka.sasl.mechanism";
const JAAS: &str = "kafka.sasl.jaas.config";
const AUTHORITY: &str = "kafka.ssl.truststore.certificates";
const SSL_MODE: &str = "sslmode";

const fn title_of(source_type: SourceType) -> &'static str {
    match source_type {
        SourceType::Kafka => "Kafka",
        SourceType::Postgres => "PostgreSQL",
    }
}

fn type_in(fields: &Fields) -> SourceType {
    fields.get("type").parse().unwrap_or_default()
}

fn find(view: &View, name: &str) -> Result<Arc<Source>, Refusal> {
    let found = view.published.state.find_source(name).cloned();
    found.map_err(|why| failure(view, "No such source", &syncs::refused(why)).into())
}

pub async fn page(view: View, Path(name): Path<String>) -> Answer {
    let source = find(&view, &name)?;
    let (own, here) = (&source.definition, path_of("source", &name));
    let body = html! {
        (path(&[(PATH.into(), "Streams".into())], &name))
        h1 { span.name { (name) } span.sub { (title_of(own.source_type)) " source" } }
        @if !own.comment.is_empty() { p { (own.comment) } }
        div.actions {
            @if view.may(Access::Operate) && view.published.leader { form method="post" action=(sync_form::PATH) {
                button.button.primary type="submit" name="source" value=(name) { "Sample it and create a sync" }
            } }
            @if may_change(&view, Owned::source(&source)) {
                a.button href=(format!("{here}/edit")) { "Edit" }
                a.button.danger href=(format!("{here}/delete")) { "Delete …" }
            }
        }
        dl.facts {
            (fact("Servers", html! { code { (own.servers) } }))
            @for (label, name) in [("Topic", &own.topic), ("Database", &own.database), ("Table", &own.table)] {
                @if !name.is_empty() { (fact(label, html! { code { (name) } })) }
            }
            (fact("Created", format!("{} by {}", utc_time(source.created_ms), source.user)))
            (fact("Read by", html! {
                @let readers = view.published.state.syncs_of(&name);
                @if readers.is_empty() { span.quiet { "no sync" } }
                @for sync in readers { div { a href=(path_of("sync", &sync)) { (sync) } } }
            }))
            @for (option, value) in &own.options { (fact(option, html! { code { (crate::job::short(&redacted_value(option, value), 60)) } })) }
        }
    };
    Ok(view.page(Page::new(&name, Section::Streams, Live::Seldom).part("source", &body)))
}

pub async fn new_page(view: View, RawQuery(query): RawQuery) -> Answer {
    before(&view, Access::Operate, NEW)?;
    let (mut fields, digits) =
        (Fields::default(), utc_time(view.now_ms).replace(|c: char| !c.is_ascii_digit(), ""));
    let source_type = type_in(&Fields::of(query.unwrap_or_default().as_bytes())).as_str();
    fields.set("type", source_type);
    fields.set("name", format!("{source_type}_{digits}"));
    Ok(form(&view, &fields, None, None))
}

/// Those that the text area shows.
fn other_options(source: &SourceDefinition) -> impl Iterator<Item = (&String, &String)> {
    let has_field = |name: &str| [PROTOCOL, MECHANISM, AUTHORITY, SSL_MODE, "user"].contains(&name);
    source
        .options
        .iter()
        .filter(move |(name, value)| !has_field(name) && redacted_value(name, value) == **value)
}

pub async fn edit_page(view: View, Path(name): Path<String>) -> Answer {
    before(&view, Access::Operate, &view.path)?;
    let (source, mut fields) = (find(&view, &name)?, Fields::default());
    let own = &source.definition;
    let option = |name: &str| own.options.get(name).cloned().unwrap_or_default();
    fields.set("name", &name);
    fields.set("comment", &own.comment);
    fields.set("type", own.source_type.as_str());
    fields.set("user", option("user"));
    fields.set(SSL_MODE, option(SSL_MODE));
    fields.set(PROTOCOL, option(PROTOCOL).to_uppercase());
    fields.set(MECHANISM, option(MECHANISM).to_uppercase());
    fields.set(AUTHORITY, option(AUTHORITY));
    fields.set(
        "options",
        other_options(own).map(|(name, value)| property_line(name, value) + "\n").collect::<String>(),
    );
    Ok(form(&view, &fields, Some(&name), None))
}

/// An empty value stands for an option that is to go.
fn options(fields: &Fields) -> Result<BTreeMap<String, String>, Status> {
    let password = fields.0.get("password").map_or("", String::as_str);
    let mut options = match type_in(fields) {
        SourceType::Kafka => kafka_login(fields, password)?,
        SourceType::Postgres => {
            let login =
                [("user", fields.get("user")), (SSL_MODE, fields.get(SSL_MODE)), ("password", password)];
            login
                .into_iter()
                .filter(|(_, value)| !value.is_empty())
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect()
        }
    };
    options.extend(fields.properties("options")?);
    Ok(options)
}

fn kafka_login(fields: &Fields, password: &str) -> Result<BTreeMap<String, String>, Status> {
    let (protocol, mechanism) = (fields.get(PROTOCOL), fields.get(MECHANISM));
    let logs_in = protocol.starts_with("SASL_");
    let mut options = BTreeMap::from([
        (PROTOCOL.to_owned(), if protocol == "PLAINTEXT" { "" } else { protocol }.to_owned()),
        (MECHANISM.to_owned(), if logs_in { mechanism } else { "" }.to_owned()),
        (AUTHORITY.to_owned(), fields.get(AUTHORITY).replace("\r\n", "\n")),
    ]);
    match (logs_in, fields.get("user"), password) {
        (false, "", "") => drop(options.insert(JAAS.to_owned(), String::new())),
        (true, "", "") => {}
        (false, ..) => {
            return Err(Status::invalid_argument("a login needs the protocol SASL_SSL or SASL_PLAINTEXT"));
        }
        (true, "", _) | (true, _, "") => {
            return Err(Status::invalid_argument("a login needs both a user and a password"));
        }
        (true, user, password) => {
            let module =
                if mechanism == "PLAIN" { "plain.PlainLoginModule" } else { "scram.ScramLoginModule" };
            let [user, password] =
                [user, password].map(|text| text.replace('\\', "\\\\").replace('"', "\\\""));
            let jaas = format!(
                r#"org.apache.kafka.common.security.{module} required username="{user}" password="{password}";"#
            );
            options.insert(JAAS.to_owned(), jaas);
        }
    }
    Ok(options)
}

pub async fn create(view: View, headers: HeaderMap, body: Bytes) -> Answer {
    before(&view, Access::Operate, NEW)?;
    let (fields, cluster) = (Fields::of(&body), cluster(&view)?);
    let creating = async {
        let [name, comment, servers, topic, database, table] =
            ["name", "comment", "servers", "topic", "database", "table"]
                .map(|name| fields.get(name).to_owned());
        let options = options(&fields)?.into_iter().filter(|(_, value)| !value.is_empty()).collect();
        let by = view.by.clone().called(&console::user(&view, &headers));
        syncs::create_source(
            cluster,
            &by,
            SourceDefinition {
                name,
                source_type: type_in(&fields),
                comment,
                servers,
                topic,
                database,
                table,
                options,
            },
        )
        .await
    };
    let done = creating.await;
    Ok(saved(&view, &fields, None, done))
}

pub async fn edit(view: View, Path(name): Path<String>, body: Bytes) -> Answer {
    before(&view, Access::Operate, &view.path)?;
    let (source, fields, cluster) = (find(&view, &name)?, Fields::of(&body), cluster(&view)?);
    let editing = async {
        let removed = other_options(&source.definition).map(|(name, _)| (name.clone(), String::new()));
        let [new_name, comment] = ["name", "comment"].map(|name| Some(fields.get(name).to_owned()));
        let change = SourceChange {
            name: new_name,
            comment,
            servers: None,
            options: removed.chain(options(&fields)?).collect(),
        };
        syncs::change_source(cluster, &view.by, &name, Some(change)).await
    };
    let done = editing.await;
    Ok(saved(&view, &fields, Some(&name), done))
}

fn saved(view: &View, fields: &Fields, edited: Option<&str>, done: Result<(), Status>) -> Response {
    match done {
        Ok(()) => Redirect::to(&path_of("source", fields.get("name"))).into_response(),
        Err(error) => (StatusCode::BAD_REQUEST, form(view, fields, edited, Some(&error))).into_response(),
    }
}

fn type_links(chosen: SourceType) -> Html {
    html! { p.actions { @for one in SourceType::ALL {
        a.button.primary[*one == chosen] href=(format!("{NEW}?type={}", one.as_str())) aria-current=(*one == chosen) { (title_of(*one)) }
    } } }
}

fn form(view: &View, fields: &Fields, edited: Option<&str>, error: Option<&Status>) -> Response {
    let title = edited.map_or("New source".to_owned(), |name| format!("Edit {name}"));
    let back = edited.map_or(PATH.to_owned(), |name| path_of("source", name));
    let (source_type, is_kafka) = (type_in(fields), type_in(fields) == SourceType::Kafka);
    // A statement may have spelt it otherwise, and saving the form must not weaken it.
    let modes = ["prefer", "require", "verify-ca", "verify-full", "disable"];
    let own_mode = Some(fields.get(SSL_MODE)).filter(|mode| !mode.is_empty() && !modes.contains(mode));
    let body = html! {
        h1 { (title) }
        @if edited.is_none() { (type_links(source_type)) }
        @if let Some(error) = error { section.card.bad role="alert" { (error_text(error)) } }
        form.card.queue.sync method="post" action=(if edited.is_some() { format!("{back}/edit") } else { NEW.to_owned() }) {
            input type="hidden" name="type" value=(source_type.as_str());
            fieldset {
                legend { (title_of(source_type)) }
                (fields.input("Name", "name", ""))
                (fields.input("Description", "comment", ""))
                @if edited.is_none() && is_kafka {
                    (fields.input("Servers", "servers", "like broker:9092"))
                    (fields.input("Topic", "topic", "like orders"))
                } @else if edited.is_none() {
                    (fields.input("Server", "servers", "like db:5432"))
                    (fields.input("Database", "database", "like shop"))
                    (fields.input("Table", "table", "like public.orders"))
                }
            }
            fieldset {
                legend { "Login" }
                @if is_kafka {
                    (fields.select("Protocol", PROTOCOL, ["PLAINTEXT", "SSL", "SASL_SSL", "SASL_PLAINTEXT"]))
                    (fields.select("Mechanism", MECHANISM, ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"]))
                } @else { (fields.select("TLS", SSL_MODE, modes.into_iter().chain(own_mode))) }
                (fields.input("User", "user", if edited.is_some() { "as before" } else { "" }))
                label { "Password" input type="password" name="password" autocomplete="new-password" placeholder=[edited.map(|_| "as before")]; }
            }
            details open[!fields.get("options").is_empty() || !fields.get(AUTHORITY).is_empty()] {
                summary { "Certificate and other options" }
                @if is_kafka { label { "The brokers' authority in PEM, unless the workers trust it" textarea name=(AUTHORITY) rows="3" spellcheck="false" { (fields.get(AUTHORITY)) } } }
                label { "One option a line, like " (if is_kafka { "kafka.client.rack=a" } else { "sslrootcert=/etc/ssl/db.pem" }) textarea name="options" rows="3" spellcheck="false" { (fields.get("options")) } }
            }
            p.actions { button.button.primary type="submit" { "Save" } a.button href=(back) { "Cancel" } }
        }
    };
    view.page(Page::new(&title, Section::Streams, Live::Never).part("form", &body))
}

pub async fn delete_page(view: View, Path(name): Path<String>) -> Answer {
    before(&view, Access::Operate, &view.path)?;
    find(&view, &name)?;
    let text =
        html! { p { strong.name { (name) } " and its login are forgotten. What it reads stays as it is." } };
    let back = path_of("source", &name);
    let question = Question {
        title: "Delete this source?",
        text,
        act: "Delete it",
        path: format!("{back}/delete"),
        back,
    };
    Ok(question.page(&view, Section::Streams))
}

pub async fn delete(view: View, Path(name): Path<String>) -> Answer {
    before(&view, Access::Operate, PATH)?;
    Ok(match syncs::change_source(cluster(&view)?, &view.by, &name, None).await {
        Ok(()) => Redirect::to(PATH).into_response(),
        Err(error) => failure(&view, "The source was not deleted", &error),
    })
}
