//! SVG line charts with a logarithmic y-axis. Colors come from the page's style sheet.

use std::fmt::Write as _;

use crate::mode::Mode;

pub(crate) struct Line {
    pub(crate) mode: Mode,
    /// Points from left to right. Values of 0 or less cannot be drawn on a logarithmic scale.
    pub(crate) points: Vec<(f64, f64)>,
}

pub(crate) struct Plot {
    /// The positions and labels of the x-axis ticks.
    pub(crate) ticks: Vec<(f64, String)>,
    pub(crate) lines: Vec<Line>,
    /// Formats a y value.
    pub(crate) show: fn(f64) -> String,
    /// Whether to draw a marker with a tooltip at each point.
    pub(crate) dots: bool,
}

/// The image size, including the margins below.
const WIDTH: f64 = 720.0;
const HEIGHT: f64 = 300.0;
const LEFT: f64 = 56.0;
const RIGHT: f64 = 88.0;
const TOP: f64 = 14.0;
const BOTTOM: f64 = 30.0;
/// The minimum vertical distance between line labels.
const LABEL_SPACING: f64 = 15.0;
const MAX_GRID_INTERVALS: f64 = 8.0;

/// The axis ranges. The y range is in powers of ten.
struct Frame {
    x_range: (f64, f64),
    y_range: (f64, f64),
}

impl Plot {
    pub(crate) fn svg(&self) -> String {
        let frame = self.frame();
        let mut svg = format!("<svg viewBox=\"0 0 {WIDTH} {HEIGHT}\" role=\"img\">");
        self.y_axis(&frame, &mut svg);
        self.x_axis(&frame, &mut svg);
        for line in &self.lines {
            self.line(&frame, line, &mut svg);
        }
        self.names(&frame, &mut svg);
        svg + "</svg>"
    }

    fn frame(&self) -> Frame {
        let points = || self.lines.iter().flat_map(|line| &line.points).filter(|(_, y)| *y > 0.0);
        let span = |values: &mut dyn Iterator<Item = f64>| {
            values.fold((f64::INFINITY, f64::NEG_INFINITY), |(a, b), v| (a.min(v), b.max(v)))
        };
        let x_range =
            span(&mut points().map(|(x, _)| *x).chain(self.ticks.iter().map(|(x, _)| *x)));
        let y_range = span(&mut points().map(|(_, y)| y.log10()));
        let y_range =
            if y_range.0 <= y_range.1 { (y_range.0.floor(), y_range.1.ceil()) } else { (0.0, 1.0) };
        Frame { x_range, y_range: (y_range.0, y_range.1.max(y_range.0 + 1.0)) }
    }

    /// Draws a labeled grid line at each power of ten, or at every few if there are many.
    fn y_axis(&self, frame: &Frame, svg: &mut String) {
        let right = WIDTH - RIGHT;
        let (min_power, max_power) = frame.y_range;
        let stride = ((max_power - min_power) / MAX_GRID_INTERVALS).ceil();

        let mut power = min_power;
        while power <= max_power {
            let y = frame.y(10_f64.powf(power));
            // Shorten labels such as 10.0k to 10k.
            let text = (self.show)(10_f64.powf(power)).replace(".00", "").replace(".0", "");
            // Writing to a string does not fail.
            let _ = write!(
                svg,
                "<line class=\"grid\" x1=\"{LEFT}\" x2=\"{right}\" y1=\"{y:.1}\" y2=\"{y:.1}\"/>\
                 <text class=\"mark\" x=\"{:.1}\" y=\"{:.1}\" text-anchor=\"end\">{text}</text>",
                LEFT - 8.0,
                y + 4.0
            );
            power += stride;
        }
    }

    fn x_axis(&self, frame: &Frame, svg: &mut String) {
        let bottom = HEIGHT - BOTTOM;
        for (x, text) in &self.ticks {
            let _ = write!(
                svg,
                "<text class=\"mark\" x=\"{:.1}\" y=\"{:.1}\" text-anchor=\"middle\">{text}</text>",
                frame.x(*x),
                bottom + 20.0
            );
        }
    }

    fn line(&self, frame: &Frame, line: &Line, svg: &mut String) {
        let places = line.points.iter().filter(|(_, y)| *y > 0.0);
        let path: Vec<String> =
            places.clone().map(|(x, y)| format!("{:.1},{:.1}", frame.x(*x), frame.y(*y))).collect();
        let _ = write!(svg, "<polyline class=\"{}\" points=\"{}\"/>", line.mode, path.join(" "));
        for (x, y) in places.filter(|_| self.dots) {
            let _ = write!(
                svg,
                "<circle class=\"{}\" cx=\"{:.1}\" cy=\"{:.1}\" r=\"4\"><title>{}: \
                 {}</title></circle>",
                line.mode,
                frame.x(*x),
                frame.y(*y),
                line.mode,
                (self.show)(*y)
            );
        }
    }

    /// Labels the end of each line, moving labels down to avoid overlaps.
    fn names(&self, frame: &Frame, svg: &mut String) {
        let end = |line: &Line| {
            let (x, y) = line.points.iter().rfind(|(_, y)| *y > 0.0)?;
            Some((frame.x(*x), frame.y(*y), line.mode))
        };
        let mut ends: Vec<_> = self.lines.iter().filter_map(end).collect();
        ends.sort_by(|one, other| one.1.total_cmp(&other.1));
        let mut free = TOP;
        for (x, y, mode) in ends {
            let y = y.max(free);
            free = y + LABEL_SPACING;
            let x = x + 10.0;
            let _ = write!(
                svg,
                "<text class=\"{mode}\" x=\"{x:.1}\" y=\"{:.1}\">{mode}</text>",
                y + 4.0
            );
        }
    }
}

impl Frame {
    fn x(&self, value: f64) -> f64 {
        let width = WIDTH - LEFT - RIGHT;
        let span = self.x_range.1 - self.x_range.0;
        let part = if span > 0.0 { (value - self.x_range.0) / span } else { 0.5 };
        LEFT + part * width
    }

    fn y(&self, value: f64) -> f64 {
        let height = HEIGHT - TOP - BOTTOM;
        let part = (value.log10() - self.y_range.0) / (self.y_range.1 - self.y_range.0);
        HEIGHT - BOTTOM - part * height
    }
}
