//! Plots how a generator's block size follows demand, using virtual time.
//!
//!     cargo run --release -p lamport-seq-simulate --bin blocks > docs/blocks.svg

#![expect(clippy::print_stdout, reason = "prints the chart")]

use std::fmt::Write as _;
use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Definition, Error, StoreHandle};
use tokio::time::sleep;

/// The load profile as pairs of IDs per second and duration in minutes.
const DEMAND: [(u32, u32); 6] = [(100, 2), (10_000, 3), (1_000, 2), (50_000, 2), (20, 3), (0, 2)];
const TICKS_PER_SECOND: u32 = 50;

/// Statistics taken at the end of each second.
struct Sample {
    demand: u32,
    block: u64,
    reservations: u64,
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() -> Result<(), Error> {
    println!("{}", draw(&run().await?));
    Ok(())
}

async fn run() -> Result<Vec<Sample>, Error> {
    let store = StoreHandle::new(MemoryStore::new());
    let sequence = open_sequence(&store, "s").create_if_missing(Definition::default()).await?;
    let mut seconds = Vec::new();
    for (demand, minutes) in DEMAND {
        for _ in 0..minutes * 60 {
            for tick in 0..TICKS_PER_SECOND {
                // Use cumulative counts so that low rates are not rounded down to zero.
                let due = |tick| u64::from(demand * tick / TICKS_PER_SECOND);
                sequence.next_ids(due(tick + 1) - due(tick)).await?;
                sleep(Duration::from_secs(1) / TICKS_PER_SECOND).await;
            }
            let statistics = sequence.statistics();
            let block = statistics.block_size;
            let reservations = statistics.reservations;
            seconds.push(Sample { demand, block, reservations });
        }
    }
    Ok(seconds)
}

const WIDTH: f64 = 720.0;
const HEIGHT: f64 = 200.0;
const LEFT: f64 = 70.0;

/// Plots demand and block size on a logarithmic scale, above the reservations per minute.
fn draw(seconds: &[Sample]) -> String {
    let mut svg = String::from(HEAD);
    draw_grid(&mut svg);
    draw_line(&mut svg, "demand", seconds, |sample| sample.demand.into());
    draw_line(&mut svg, "block", seconds, |sample| count(sample.block));
    draw_reservations(&mut svg, seconds);
    svg + FOOT
}

fn x_position(second: usize, total_seconds: usize) -> f64 {
    LEFT + WIDTH * count(second) / count(total_seconds)
}

/// Places a value on a logarithmic axis from one to a million.
fn y_position(value: f64) -> f64 {
    20.0 + HEIGHT * (1.0 - value.max(1.0).log10() / 6.0)
}

fn draw_grid(svg: &mut String) {
    for (power, label) in [(0, "1"), (2, "100"), (4, "10,000"), (6, "1,000,000")] {
        let y = y_position(10_f64.powi(power));
        let _ = writeln!(
            svg,
            "<path class='grid' d='M{LEFT} {y:.0}h{WIDTH}'/>\
             <text x='{:.0}' y='{:.0}' text-anchor='end'>{label}</text>",
            LEFT - 6.0,
            y + 4.0
        );
    }
}

fn draw_line(svg: &mut String, class: &str, seconds: &[Sample], value: fn(&Sample) -> f64) {
    let mut points = Vec::new();
    for (second, sample) in seconds.iter().enumerate().step_by(2) {
        let x = x_position(second, seconds.len());
        let y = y_position(value(sample));
        points.push(format!("{x:.0},{y:.0}"));
    }
    let _ = writeln!(svg, "<polyline class='{class}' points='{}'/>", points.join(" "));
}

/// Draws a bar for the reservations of each minute.
fn draw_reservations(svg: &mut String, seconds: &[Sample]) {
    let x = |second| x_position(second, seconds.len());
    let mut before = 0;
    for (minute, seconds) in seconds.chunks(60).enumerate() {
        let Some(last) = seconds.last() else { continue };
        let reservations = last.reservations - before;
        before = last.reservations;

        let left = x(minute * 60);
        let height = count(reservations) * 3.0;
        let width = x(60) - x(0) - 4.0;
        let _ = writeln!(
            svg,
            "<rect class='reservations' x='{left:.0}' y='{:.0}' width='{width:.0}' \
             height='{height:.0}'/>\
             <text x='{:.0}' y='{:.0}' text-anchor='middle'>{reservations}</text>",
            330.0 - height,
            left + width / 2.0,
            325.0 - height
        );
    }
}

#[expect(clippy::cast_precision_loss, reason = "chart coordinates need not be exact")]
fn count(n: impl TryInto<u64>) -> f64 {
    n.try_into().unwrap_or(u64::MAX) as f64
}

const HEAD: &str = "\
<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 800 350'
  font-family='system-ui, sans-serif' font-size='11'>
<style>
svg { background: #fff; color: #24292f } text { fill: currentColor } polyline, path { fill: none }
.grid { stroke: #8883 } .reservations { fill: #0f8a5f }
.demand { stroke: #b35900; stroke-width: 2 } .block { stroke: #0a66c2; stroke-width: 2 }
text.demand { fill: #b35900; stroke: none } text.block { fill: #0a66c2; stroke: none }
@media (prefers-color-scheme: dark) {
  svg { background: #0d1117; color: #c9d1d9 }
  .demand { stroke: #f0883e } .block { stroke: #58a6ff }
  text.demand { fill: #f0883e } text.block { fill: #58a6ff } .reservations { fill: #3fc795 }
}
</style>
<text class='demand' x='74' y='12'>IDs per second</text>
<text class='block' x='190' y='12'>Block size</text>
";

const FOOT: &str = "<text x='74' y='345'>Reservations per minute</text>\n</svg>";
