//! The `.helmignore` of a chart. Helm reads only that of the chart which it renders or packages.

use crate::input::files;
use crate::repository::wildcard;
use std::path::{Path, PathBuf};

/// The rules of one chart. The default has none.
#[derive(Default)]
pub(super) struct Rules {
    chart: PathBuf,
    lines: Vec<String>,
}

impl Rules {
    pub fn of(chart: &Path) -> Rules {
        let text = std::fs::read_to_string(chart.join(".helmignore")).unwrap_or_default();
        let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
        let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
        Rules { chart: chart.to_owned(), lines: lines.map(str::to_owned).collect() }
    }

    pub fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    /// Returns whether a path in the chart is left out. Unlike in Git, `!` leaves out all that its pattern does not match.
    pub fn leave_out(&self, path: &Path) -> bool {
        self.match_path(path, path.is_dir())
    }

    /// Like [`Self::leave_out`], for an entry of `charts/` that need not exist yet.
    pub fn leave_out_subchart(&self, name: &str) -> bool {
        let subcharts = self.chart.join("charts");
        self.match_path(&subcharts, true) || self.leave_out(&subcharts.join(name))
    }

    /// Returns whether Helm cannot load the chart with these rules.
    pub fn are_invalid(&self) -> bool {
        self.lines.iter().any(|line| line.contains("**")) || self.leave_out(&self.chart.join("Chart.yaml"))
    }

    fn match_path(&self, path: &Path, is_directory: bool) -> bool {
        let relative = path.strip_prefix(&self.chart).unwrap_or(path).to_string_lossy();
        let matches = |rule: &str| {
            let pattern = rule.strip_suffix('/').unwrap_or(rule);
            let subject = if pattern.contains('/') { &*relative } else { files::name(path) };
            let steps = pattern.strip_prefix('/').unwrap_or(pattern).split('/');
            (pattern == rule || is_directory)
                && steps.clone().count() == subject.split('/').count()
                && steps.zip(subject.split('/')).all(|(step, name)| wildcard::matches(step, name))
        };
        self.lines.iter().any(|line| line.strip_prefix('!').map_or_else(|| matches(line), |rule| !matches(rule)))
    }
}
