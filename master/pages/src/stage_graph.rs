//! A job's stages as a graph, with the rows and the CPU time of each.

use super::application::stage_path;
use super::figures::graph::{Graph, Node, layout};
use super::format::duration;
use super::job::{Found, short, tone};
use super::work;
use firesteel_common::words::rounded;
use firesteel_proto::progress::{scanned, stage_done};
use firesteel_proto::v1::{JobProgress, StageProgress};
use maud::{Html, html};

const NODE_WIDTH: usize = 268;
const NODE_HEIGHT: usize = 112;
const GAP: usize = 36;
const MARGIN: usize = 4;
const LINE_CHARS: usize = 36;
/// So many layers fit side by side. A deeper graph runs downwards, as pages scroll.
const LAYERS_ACROSS: usize = 4;

pub fn section(found: &Found, job: &JobProgress) -> Html {
    let Some(graph) = layout(job) else { return html! {} };
    let (across, down) =
        if runs_across(&graph) { (graph.rows, graph.columns) } else { (graph.columns, graph.rows) };
    let (width, height) =
        (across * (NODE_WIDTH + GAP) - GAP + 2 * MARGIN, down * (NODE_HEIGHT + GAP) - GAP + 2 * MARGIN);
    let whole_ms = job
        .stages
        .iter()
        .filter_map(|stage| stage.work.as_ref())
        .map(|work| work.compute_ms)
        .fold(0, u64::saturating_add);
    html! {
        section {
            h2 { "Stage graph" }
            div.drawing tabindex="0" role="group" aria-label="Graph of the stages, scrolls" {
                svg.graph.fits-wide[across <= 6] width=(width) height=(height) viewBox=(format!("0 0 {width} {height}")) role="group"
                    aria-label=(format!("{} stages, each after those that it reads; the table below has the same", job.stages.len())) {
                    @for (from, to) in &graph.edges { (edge(&graph, *from, *to)) }
                    @for node in &graph.nodes {
                        @if let Some(stage) = job.stages.iter().find(|s| s.id == node.stage) {
                            a href=(stage_path(&found.app, job.id, stage.id)) { (node_box(job, stage, corner(&graph, *node), whole_ms)) }
                        }
                    }
                }
            }
        }
    }
}

fn runs_across(graph: &Graph) -> bool {
    graph.rows <= LAYERS_ACROSS
}

fn corner(graph: &Graph, node: Node) -> (usize, usize) {
    let (across, down) = if runs_across(graph) { (node.row, node.column) } else { (node.column, node.row) };
    (across * (NODE_WIDTH + GAP) + MARGIN, down * (NODE_HEIGHT + GAP) + MARGIN)
}

fn edge(graph: &Graph, from: usize, to: usize) -> Html {
    let (Some(from), Some(to)) = (graph.nodes.get(from), graph.nodes.get(to)) else { return html! {} };
    let ((x1, y1), (x2, y2)) = (corner(graph, *from), corner(graph, *to));
    let line = if runs_across(graph) {
        let (x1, y1, y2, bend) =
            (x1 + NODE_WIDTH, y1 + NODE_HEIGHT / 2, y2 + NODE_HEIGHT / 2, x2.saturating_sub(GAP));
        format!("M{x1} {y1} H{bend} C{x2} {y1} {bend} {y2} {x2} {y2} m-6 -4 l6 4 l-6 4")
    } else {
        let (x1, y1, x2, bend) =
            (x1 + NODE_WIDTH / 2, y1 + NODE_HEIGHT, x2 + NODE_WIDTH / 2, y2.saturating_sub(GAP));
        format!("M{x1} {y1} V{bend} C{x1} {y2} {x2} {bend} {x2} {y2} m-4 -6 l4 6 l4 -6")
    };
    html! { path.edge d=(line) {} }
}

fn node_box(job: &JobProgress, stage: &StageProgress, (x, y): (usize, usize), whole_ms: u64) -> Html {
    let (done, total) = stage_done(stage);
    let (left, right, track) = (x + 10, x + NODE_WIDTH - 10, NODE_WIDTH - 20);
    let width = work::permille(stage) as f64 / 1000.0 * track as f64;
    let (first, second) = two_lines(&stage.description);
    html! {
        // This is its name for those who do not see it.
        title { "Stage " (stage.id) ", " (done) " / " (total) " tasks: " (stage.description) }
        rect.node.(tone(stage)) x=(x) y=(y) width=(NODE_WIDTH) height=(NODE_HEIGHT) rx="8" {}
        text.title x=(left) y=(y + 20) { "Stage " (stage.id) }
        @if let Some(work) = &stage.work {
            @let percent = work.compute_ms as f64 * 100.0 / whole_ms.max(1) as f64;
            text.time.most[percent >= 50.0] x=(right) y=(y + 20) text-anchor="end" { (duration(work.compute_ms)) " · " (format!("{percent:.0} %")) }
            text.tasks x=(left) y=(y + 86) {
                (rounded(scanned([work]).rows.saturating_add(work.received_rows))) " → "
                @match work::written_rows(job, stage) {
                    Some(rows) => { (rounded(rows)) " written" },
                    None => { (rounded(stage.output_rows)) " rows" },
                }
            }
        }
        text.what x=(left) y=(y + 42) { (first) }
        text.what x=(left) y=(y + 59) { (second) }
        text.tasks x=(right) y=(y + 86) text-anchor="end" { (done) " / " (total) }
        rect.track x=(left) y=(y + 96) width=(track) height="5" rx="2" {}
        rect.(tone(stage)) x=(left) y=(y + 96) width=(format!("{width:.1}")) height="5" rx="2" {}
    }
}

/// SVG does not wrap text.
fn two_lines(text: &str) -> (String, String) {
    let Some((end, _)) = text.char_indices().nth(LINE_CHARS) else { return (text.to_owned(), String::new()) };
    let (first, second) =
        text.split_at(text.get(..end).and_then(|line| line.rfind(", ")).map_or(end, |at| at + 1));
    (first.to_owned(), short(second.trim_start(), LINE_CHARS))
}
