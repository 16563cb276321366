//! The self-contained HTML report.

use std::fmt::Write as _;

use clap::ValueEnum as _;

use super::caveat;
use super::metric::{amount, count, duration};
use super::plot::{Line, Plot};
use super::row::{Case, Row, size_text};
use super::table::{self, Column};
use crate::environment::Fact;
use crate::mode::Mode;

/// The start of the document, including its styles.
const HEAD: &str = include_str!("page.html");

/// The latency plot ends at five nines, the 99.999th percentile.
const NINES: f64 = 5.0;

/// Renders an HTML report of `rows`, with the `command` and environment that produced them.
pub fn page(rows: &[Row], command: &str, facts: &[Fact]) -> String {
    let mut page = HEAD.to_owned();
    page += "<h1>ID throughput and latency</h1>\n";
    page += "<p>Medians over all rounds. No duplicate IDs were found.</p>\n";
    let _ = writeln!(page, "<code>{}</code>", escaped(command));

    let columns = table::columns(rows);
    let caveat = caveat::sentences(rows).join(" ");
    section(&mut page, "Results", &caveat, &(tables(&columns) + &legend(rows, &columns)));

    // Plot latency and block size for the last client count, which is usually the largest.
    let last = rows.last().map_or_default(|row| (row.case.clients, row.case.callers));
    let is_last = |row: &&Row| (row.case.clients, row.case.callers) == last;
    let size = size_text(last);
    // The throughput plot compares client or caller counts, so it needs more than one.
    if rows.iter().any(|row| !is_last(&row)) {
        let caption = "Total IDs per second, on a logarithmic scale.";
        section(&mut page, Varied::of(rows).title(), caption, &throughput(rows).svg());
    }

    let rows: Vec<&Row> = rows.iter().filter(is_last).collect();
    let caption = format!("Latency percentiles with {size}.");
    section(&mut page, "Latency", &caption, &latency(&rows).svg());
    let blocks = blocks(&rows);
    if !blocks.lines.is_empty() {
        let caption =
            format!("The busiest client's block size during its last trial, with {size}.");
        section(&mut page, "Block size", &caption, &blocks.svg());
    }

    let no_caption = "";
    section(&mut page, "Environment", no_caption, &list(facts));
    page + "</main>\n</body>\n</html>\n"
}

fn section(page: &mut String, title: &str, what: &str, body: &str) {
    // Writing to a string does not fail.
    let _ = write!(page, "<section>\n<h2>{title}</h2>\n");
    if !what.is_empty() {
        let _ = writeln!(page, "<p>{what}</p>");
    }
    let _ = write!(page, "{body}\n</section>\n");
}

/// Renders throughput and latency as two tables, because one would be wider than the page. Both
/// begin with the columns that identify the case.
fn tables(columns: &[Column]) -> String {
    let position = |heading| columns.iter().position(|column| column[0] == heading);
    let case = &columns[..position("IDS/S").unwrap_or_default()];
    let (throughput, latency) = columns.split_at(position("WAITS").unwrap_or_default());

    let scrolled = |columns: &[Column]| format!("<div class=\"scroll\">{}</div>", cells(columns));
    scrolled(throughput) + &scrolled(&[case, latency].concat())
}

fn cells(columns: &[Column]) -> String {
    let mut table = "<table>".to_owned();
    for index in 0..columns.first().map_or(0, Vec::len) {
        table += "<tr>";
        for (number, column) in columns.iter().enumerate() {
            let _ = match (index, number) {
                (0, _) => write!(table, "<th>{}</th>", column[0]),
                (_, 0) => write!(table, "<td class=\"{0}\">{0}</td>", column[index]),
                _ => write!(table, "<td>{}</td>", column[index]),
            };
        }
        table += "</tr>";
    }
    table + "</table>"
}

/// Explains the modes and the columns that the table has.
fn legend(rows: &[Row], columns: &[Column]) -> String {
    let used =
        Mode::value_variants().iter().filter(|mode| rows.iter().any(|row| row.case.mode == **mode));
    let modes = used.filter_map(|mode| {
        let meaning = mode.to_possible_value()?.get_help()?.to_string().replace('`', "");
        Some(format!("<dt>{mode}</dt><dd>{}</dd>", escaped(&meaning)))
    });
    let entries = columns.iter().filter_map(|column| {
        let heading = &column[0];
        Some(format!("<dt>{heading}</dt><dd>{}</dd>", table::meaning(heading)?))
    });
    format!("<dl class=\"legend\">{}</dl>", modes.chain(entries).collect::<String>())
}

/// The counts that vary along the x-axis of the throughput plot.
#[derive(Clone, Copy)]
enum Varied {
    Clients,
    Callers,
    Both,
}

impl Varied {
    fn of(rows: &[Row]) -> Self {
        let varies = |number: fn(&Case) -> u64| {
            rows.windows(2).any(|pair| number(&pair[0].case) != number(&pair[1].case))
        };
        match (varies(|case| case.clients), varies(|case| case.callers)) {
            (true, true) => Self::Both,
            (false, true) => Self::Callers,
            (_, false) => Self::Clients,
        }
    }

    fn title(self) -> &'static str {
        match self {
            Self::Clients => "Throughput by number of clients",
            Self::Callers => "Throughput by number of callers",
            Self::Both => "Throughput by number of clients x callers",
        }
    }

    /// Labels a tick with numbers only, because words would overlap those of the next tick.
    fn label(self, (clients, callers): (u64, u64)) -> String {
        match self {
            Self::Clients => clients.to_string(),
            Self::Callers => callers.to_string(),
            Self::Both => format!("{clients} x {callers}"),
        }
    }
}

/// Plots each mode's throughput by client and caller count.
fn throughput(rows: &[Row]) -> Plot {
    let size = |case: &Case| (case.clients, case.callers);
    let mut sizes: Vec<_> = rows.iter().map(|row| size(&row.case)).collect();
    sizes.dedup();
    let place = |case: &Case| sizes.iter().position(|other| *other == size(case));

    let mut lines: Vec<Line> = Vec::new();
    for row in rows {
        let point = (index(place(&row.case).unwrap_or_default()), row.ids());
        match lines.iter_mut().find(|line| line.mode == row.case.mode) {
            Some(line) => line.points.push(point),
            None => lines.push(Line { mode: row.case.mode, points: vec![point] }),
        }
    }

    let varied = Varied::of(rows);
    let ticks = sizes.iter().enumerate().map(|(number, size)| (index(number), varied.label(*size)));
    Plot { ticks: ticks.collect(), lines, show: amount, dots: true }
}

/// Plots latency against percentiles. To expand the tail, the x axis counts nines: 1 is the 90th
/// percentile, 2 is the 99th, and the median is at about 0.301.
fn latency(rows: &[&Row]) -> Plot {
    let percent = |nines: f64| 100.0 - 100.0 * 10_f64.powf(-nines);
    let steps = || (0..=100).map(|step| count(step) * NINES / 100.0);
    let line = |row: &&Row| {
        // A percentile with n nines needs at least 10^n samples, so omit the higher ones.
        let max_nines = count(row.latency.calls()).log10();
        let known = steps().filter(|nines| *nines <= max_nines);
        let point = |nines| (nines, row.latency.percentile(percent(nines)));
        Line { mode: row.case.mode, points: known.map(point).collect() }
    };

    let ticks = [
        (0.301, "50 %"),
        (1.0, "90 %"),
        (2.0, "99 %"),
        (3.0, "99.9 %"),
        (4.0, "99.99 %"),
        (5.0, "99.999 %"),
    ];
    Plot {
        ticks: ticks.map(|(nines, text)| (nines, text.to_owned())).into(),
        lines: rows.iter().map(line).collect(),
        show: duration,
        dots: false,
    }
}

/// Plots block size over time for the modes that reserve more than one ID at once.
fn blocks(rows: &[&Row]) -> Plot {
    let rows = rows.iter().filter(|row| row.blocks.iter().any(|(_, ids)| *ids > 1));
    let line = |row: &&Row| Line {
        mode: row.case.mode,
        points: row.blocks.iter().map(|(seconds, ids)| (*seconds, count(*ids))).collect(),
    };
    let lines: Vec<Line> = rows.map(line).collect();
    let end =
        lines.iter().filter_map(|line| line.points.last()).map(|(x, _)| *x).fold(0.0, f64::max);
    let ticks = (0..=4).map(|quarter| count(quarter) * end / 4.0);
    let ticks = ticks.map(|seconds| (seconds, format!("{seconds:.1} s")));
    Plot { ticks: ticks.collect(), lines, show: amount, dots: false }
}

fn index(place: usize) -> f64 {
    count(place as u64)
}

fn list(facts: &[Fact]) -> String {
    let facts =
        facts.iter().map(|(name, value)| format!("<dt>{name}</dt><dd>{}</dd>", escaped(value)));
    format!("<dl>{}</dl>", facts.collect::<String>())
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_throughput_plot_names_what_varies() {
        let row = |clients, callers| Row::new(Case { mode: Mode::Strict, clients, callers });
        for (last, varied, labels) in [
            (row(4, 1), "clients", ["1", "4"]),
            (row(1, 8), "callers", ["1", "8"]),
            (row(4, 8), "clients x callers", ["1 x 1", "4 x 8"]),
        ] {
            let rows = [row(1, 1), last];
            assert_eq!(Varied::of(&rows).title(), format!("Throughput by number of {varied}"));

            let ticks = throughput(&rows).ticks;
            assert_eq!(ticks.into_iter().map(|(_, label)| label).collect::<Vec<_>>(), labels);
        }
    }
}
