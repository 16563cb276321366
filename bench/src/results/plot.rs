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
const SIZE: (f64, f64) = (720.0, 300.0);
const LEFT: f64 = 56.0;
const RIGHT: f64 = 88.0;
const TOP: f64 = 14.0;
const BOTTOM: f64 = 30.0;
/// The minimum vertical distance between line labels.
const LABEL_SPACING: f64 = 15.0;

/// The axis ranges. The y range is in powers of ten.
struct Frame {
    x_range: (f64, f64),
    y_range: (f64, f64),
}

impl Plot {
    pub(crate) fn svg(&self) -> String {
        let frame = self.frame();
        let mut svg = format!("<svg viewBox=\"0 0 {} {}\" role=\"img\">", SIZE.0, SIZE.1);
        self.axes(&frame, &mut svg);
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

    fn axes(&self, frame: &Frame, svg: &mut String) {
        let (right, bottom) = (SIZE.0 - RIGHT, SIZE.1 - BOTTOM);
        // Writing to a string does not fail.
        let mut power = frame.y_range.0;
        while power <= frame.y_range.1 {
            let y = frame.y(10_f64.powf(power));
            // Shorten labels such as 10.0k to 10k.
            let text = (self.show)(10_f64.powf(power)).replace(".00", "").replace(".0", "");
            let _ = write!(
                svg,
                "<line class=\"grid\" x1=\"{LEFT}\" x2=\"{right}\" y1=\"{y:.1}\" y2=\"{y:.1}\"/>\
                 <text class=\"mark\" x=\"{:.1}\" y=\"{:.1}\" text-anchor=\"end\">{text}</text>",
                LEFT - 8.0,
                y + 4.0
            );
            power += ((frame.y_range.1 - frame.y_range.0) / 8.0).ceil();
        }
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
        let width = SIZE.0 - LEFT - RIGHT;
        let span = self.x_range.1 - self.x_range.0;
        let part = if span > 0.0 { (value - self.x_range.0) / span } else { 0.5 };
        LEFT + part * width
    }

    fn y(&self, value: f64) -> f64 {
        let height = SIZE.1 - TOP - BOTTOM;
        let part = (value.log10() - self.y_range.0) / (self.y_range.1 - self.y_range.0);
        SIZE.1 - BOTTOM - part * height
    }
}
