//! The form that creates a sync. Each of its buttons sends it whole, so it needs no script.

use super::{Fields, path_of, source};
use crate::actions::{before, cluster, error_text};
use crate::format::plural;
use crate::layout::{Live, Page, Section, cell, head};
use crate::{Answer, View, console};
use axum::body::Bytes;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use firesteel_common::sync::{
    self, COLUMNS_MAX, ColumnMapping, ColumnType, InvalidSync, JsonPath, LEVELS_MAX, MessageFormat,
    SyncDefinition, TableFormat,
};
use firesteel_master_node::access::Access;
use firesteel_master_node::audit::By;
use firesteel_master_node::cluster::Cluster;
use firesteel_master_node::syncs::{self, SyncAction};
use firesteel_proto::v1::SourceSample;
use maud::{Html, html};
use tonic::Status;

pub const PATH: &str = "/syncs/new";
const DECIMALS: [&str; 3] = ["DECIMAL(18,2)", "DECIMAL(38,0)", "DECIMAL(38,10)"];
const MESSAGES_SHOWN: usize = 3;

/// A line of the field mapping, as the reader has written it.
#[derive(Clone, Default)]
struct Row {
    path: String,
    name: String,
    data_type: String,
    is_kept: bool,
}

struct Form {
    fields: Fields,
    rows: Vec<Row>,
    sample: Option<SourceSample>,
}

impl Form {
    fn of(mut fields: Fields) -> Self {
        let usual = SyncDefinition::default();
        let source = fields.get("source").replace('-', "_");
        for (name, value) in [
            ("name", source.clone()),
            ("table", source),
            ("levels", usual.levels.to_string()),
            ("every", usual.every()),
            ("cores", usual.cores.to_string()),
            ("using", usual.using.as_str().to_owned()),
            ("format", usual.format.as_str().to_owned()),
        ] {
            if fields.get(name).is_empty() {
                fields.set(name, value);
            }
        }
        let row = |at: usize| {
            let [path, name, data_type, keep] =
                ["path", "column", "type", "keep"].map(|name| fields.get(&format!("{name}.{at}")).to_owned());
            Row { path, name, data_type, is_kept: !keep.is_empty() }
        };
        let rows = (0..=COLUMNS_MAX).map(row).filter(|row| !row.path.is_empty()).collect();
        Self { fields, rows, sample: None }
    }

    /// What the sample's columns depend on.
    fn layout(&self) -> SyncDefinition {
        let (levels, format) =
            (self.fields.get("levels").parse().unwrap_or(1), self.fields.get("format").parse());
        SyncDefinition { levels, format: format.unwrap_or_default(), ..SyncDefinition::default() }
    }

    /// Fields that stay keep what the reader has made of them.
    fn remap(&mut self) {
        let columns = self.sample.iter().flat_map(|sample| syncs::columns(sample, &self.layout()));
        let row = |(column, _): (ColumnMapping, String)| {
            let path = column.path.to_string();
            let edited = self.rows.iter().find(|row| row.path == path).cloned();
            edited.unwrap_or(Row {
                path,
                name: column.name,
                data_type: column.data_type.to_string(),
                is_kept: true,
            })
        };
        let is_sampled = |row: &&Row| {
            self.sample.iter().flat_map(|sample| &sample.fields).any(|field| field.path == row.path)
        };
        self.rows =
            columns.map(row).chain(self.rows.iter().filter(|row| !is_sampled(row)).cloned()).collect();
    }

    fn definition(&self) -> Result<SyncDefinition, InvalidSync> {
        let (get, layout) = (|name| self.fields.get(name), self.layout());
        let (mut columns, mut except) = (Vec::new(), Vec::new());
        for row in &self.rows {
            let path: JsonPath = row.path.parse()?;
            if row.is_kept {
                let name = if row.name.is_empty() { path.0.join("_") } else { row.name.clone() };
                columns.push(ColumnMapping::new(name, row.data_type.parse()?, path));
            } else if path.0.len() <= layout.levels.into() {
                except.push(path);
            }
        }
        // The sample is of the first table only.
        if get("table").ends_with(".*") {
            columns.clear();
        }

        let definition = SyncDefinition {
            name: get("name").to_owned(),
            source: get("source").to_owned(),
            table: get("table").to_owned(),
            into_existing: !get("existing").is_empty(),
            using: get("using").parse()?,
            location: get("location").to_owned(),
            start_at: match (get("start"), get("time")) {
                ("latest", "") => "latest".to_owned(),
                ("earliest" | "", "") => "earliest".to_owned(),
                ("a time", time) => time.to_owned(),
                _ => {
                    return Err(InvalidSync(
                        "a time is given; choose to start at a time, or clear it".to_owned(),
                    ));
                }
            },
            keys: get("keys")
                .split(',')
                .map(str::trim)
                .filter(|key| !key.is_empty())
                .map(str::to_owned)
                .collect(),
            columns,
            except,
            partitioned_by: sync::parse_partition_keys(get("partitions"))?,
            every_ms: sync::parse_interval_ms(get("every"))?,
            queue: get("queue").to_owned(),
            cores: get("cores").parse().unwrap_or(0),
            stops_on_loss: get("continues").is_empty(),
            ..layout
        };
        definition.validate().map(|()| definition)
    }

    /// The name of the sync, once there is one.
    async fn act(&mut self, cluster: &Cluster, by: &By) -> Result<Option<String>, Status> {
        let (act, source, conf) = (
            self.fields.get("act").to_owned(),
            self.fields.get("source").to_owned(),
            self.fields.properties("settings")?,
        );
        self.sample = syncs::earlier_sample(cluster, by, self.fields.get("sample"), &source).await;
        // An empty act comes from a source's page, or from a button of the levels.
        if act == "sample" || (act.is_empty() && self.sample.is_none()) {
            let (id, sample) = syncs::sample(cluster, by, &source, &conf).await?;
            self.fields.set("sample", id);
            self.sample = Some(sample);
        }
        let has_other_format =
            self.fields.get("mapped") != self.fields.get("format") && self.sample.is_some();
        if has_other_format || matches!(act.as_str(), "sample" | "") {
            self.remap();
            return Ok(None);
        }
        let definition = self.definition().map_err(syncs::invalid)?;
        let name = definition.name.clone();
        if matches!(act.as_str(), "create" | "start") {
            syncs::create_sync(cluster, by, definition, &conf).await?;
            if act == "start" {
                syncs::change_sync(cluster, by, &name, SyncAction::Start).await?;
            }
            return Ok(Some(name));
        }
        Ok(None)
    }

    fn sample(&self) -> Html {
        html! { @if let Some(sample) = &self.sample { div #sample {
            @if sample.count == 0 { p.notice { "The source is empty. New fields become columns as they come." } }
            @else { p.note { "Of " (plural(sample.count, "message")) ":" } }
            @for message in sample.messages.iter().take(MESSAGES_SHOWN) { pre.sql tabindex="0" { (message) } }
        } } }
    }

    fn mapping(&self) -> Html {
        let (layout, added) = (self.layout(), Row { is_kept: true, ..Row::default() });
        let example = |row: &Row| {
            let fields = self.sample.iter().flat_map(|sample| &sample.fields);
            fields
                .into_iter()
                .find(|field| field.path == row.path)
                .map(|field| field.example.clone())
                .unwrap_or_default()
        };
        let types = || ColumnType::NAMED.into_iter().map(|(name, _)| name).chain(DECIMALS);
        html! {
            input type="hidden" name="levels" value=(layout.levels);
            input type="hidden" name="mapped" value=(layout.format.as_str());
            div.actions role="group" aria-label="Levels of JSON" {
                @for levels in 0..=LEVELS_MAX {
                    button.button.primary[levels == layout.levels] type="submit" name="levels" value=(levels) aria-pressed=(levels == layout.levels) { "Level " (levels) }
                }
            }
            p.note {
                @if layout.levels == 0 { "The whole message is the column " code { (sync::VALUE_COLUMN) } "." }
                @else { "Keys down to depth " (layout.levels) " are columns, also those that come later. Deeper objects and arrays stay JSON text." }
            }
            table #mapping {
                (head("Field mapping", &["Keep", "JSON path", "Example", "Column", "Type"]))
                tbody { @for (at, row) in self.rows.iter().chain([&added]).enumerate() { tr {
                    @let label = |what: &str| format!("{what} of {}", if row.path.is_empty() { "a new field" } else { &row.path });
                    (cell("Keep", html! { input type="checkbox" name=(format!("keep.{at}")) checked[row.is_kept] aria-label=(label("Keep the values")); }))
                    (cell("JSON path", html! { input name=(format!("path.{at}")) value=(row.path) placeholder="add $.a.b" aria-label=(label("Path")); }))
                    (cell("Example", html! { code { (example(row)) } }))
                    (cell("Column", html! { input name=(format!("column.{at}")) value=(row.name) aria-label=(label("Column")); }))
                    (cell("Type", html! { select name=(format!("type.{at}")) aria-label=(label("Type")) {
                        @if !row.data_type.is_empty() && !types().any(|name| name == row.data_type) { option selected { (row.data_type) } }
                        @for name in types() { option selected[name == row.data_type] { (name) } }
                    } }))
                } } }
            }
        }
    }

    fn page(&self, view: &View, error: Option<&Status>) -> Response {
        let (fields, state) = (&self.fields, &view.published.state);
        let tick = |label: &str, name: &str| html! { label.tick { input type="checkbox" name=(name) checked[!fields.get(name).is_empty()]; (label) } };
        let body = html! {
            h1 { "New sync" }
            @if let Some(error) = error { section.card.bad role="alert" { (error_text(error)) } }
            @if state.sources().next().is_none() {
                section.card { p { "A sync reads a source, and there is none yet." } a.button.primary href=(source::NEW) { "New source" } }
            } @else { form.card.queue.sync method="post" action=(PATH) {
                // The first button is the one that the Enter key presses.
                button.hidden type="submit" name="act" value="check" tabindex="-1" { "Check" }
                input type="hidden" name="sample" value=(fields.get("sample"));
                fieldset {
                    legend { "Source" }
                    (fields.input("Name of the sync", "name", ""))
                    (fields.select("Source", "source", state.sources().map(|source| source.definition.name.as_str())))
                    (fields.select("Messages", "format", MessageFormat::ALL.iter().map(|format| format.as_str())))
                    (fields.input("Keys, for debezium", "keys", "like id"))
                }
                p.actions { button.button type="submit" name="act" value="sample" { "Read a sample" } a href=(source::NEW) { "New source" } }
                (self.sample())
                h2 { "Field mapping" }
                (self.mapping())
                fieldset {
                    legend { "Destination" }
                    (fields.input("Table", "table", "like sales.orders"))
                    (fields.select("Format", "using", TableFormat::ALL.iter().map(|format| format.as_str())))
                    (fields.input("Location", "location", "the warehouse"))
                    (fields.input("Partition keys", "partitions", "like day(__timestamp__)"))
                }
                (tick("Add to the table if it exists", "existing"))
                fieldset {
                    legend { "Running" }
                    (fields.select("Start at", "start", ["earliest", "latest", "a time"]))
                    (fields.input("Time, in UTC", "time", "like 2026-12-01 08:00"))
                    (fields.input("Commit every", "every", ""))
                    (fields.select("Queue", "queue", [""].into_iter().chain(state.queue_names())))
                    (fields.input("Cores", "cores", ""))
                }
                (tick("Go on if messages have expired unread", "continues"))
                details open[!fields.get("settings").is_empty()] {
                    summary { "Settings" }
                    label { "One a line, like firesteel.executor.memory=2g" textarea name="settings" rows="2" spellcheck="false" { (fields.get("settings")) } }
                }
                @if let Ok(definition) = self.definition() { h2 { "Statement" } pre.sql #statement tabindex="0" { (definition.to_string()) } }
                p.actions {
                    button.button.primary type="submit" name="act" value="start" { "Create and start" }
                    button.button type="submit" name="act" value="create" { "Create" }
                    button.button type="submit" name="act" value="check" { "Update the statement" }
                    a.button href=(super::PATH) { "Cancel" }
                }
            } }
        };
        let status = if error.is_some() { StatusCode::BAD_REQUEST } else { StatusCode::OK };
        (status, view.page(Page::new("New sync", Section::Streams, Live::Never).part("form", &body)))
            .into_response()
    }
}

pub async fn page(view: View) -> Answer {
    before(&view, Access::Operate, PATH)?;
    Ok(Form::of(Fields::default()).page(&view, None))
}

pub async fn submit(view: View, headers: HeaderMap, body: Bytes) -> Answer {
    before(&view, Access::Operate, PATH)?;
    let (mut form, by) =
        (Form::of(Fields::of(&body)), view.by.clone().called(&console::user(&view, &headers)));
    Ok(match form.act(cluster(&view)?, &by).await {
        Ok(Some(name)) => Redirect::to(&path_of("sync", &name)).into_response(),
        Ok(None) => form.page(&view, None),
        Err(error) => form.page(&view, Some(&error)),
    })
}
