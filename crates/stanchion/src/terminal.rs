//! The output helpers of interactive commands: tables, colors, progress and waiting.

mod escape;

pub use escape::{escape, printable};

use crate::cluster::Failure;
use clap::{Args, ValueEnum};
use object::{Value, json, map};
use std::io::{IsTerminal, Write};
use std::path::Path;
use std::sync::OnceLock;
use std::time::Duration;

/// How often a waiting command looks.
pub const LOOK: Duration = Duration::from_millis(250);

/// Whether, and how long, to wait.
#[derive(Clone, Copy, Debug, Args)]
pub struct Wait {
    /// Wait for the operation to complete
    #[arg(short, long)]
    pub wait: bool,
    /// Maximum time to wait, in seconds or as a duration such as 5m
    #[arg(long, value_name = "TIME", default_value = "300", value_parser = seconds)]
    pub timeout: u64,
}

/// A number of seconds, or a time as Go writes it, in seconds.
pub fn seconds(text: &str) -> Result<u64, String> {
    text.parse().or_else(|_| object::duration::go(text).map(|time| time.as_secs()))
}

/// The form of what is printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// A table with more columns
    Wide,
    /// JSON
    Json,
    /// YAML
    Yaml,
    /// Resource and name, as kubectl accepts them
    Name,
}

/// A form for programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Document {
    /// JSON, in one line.
    Json,
    /// YAML.
    Yaml,
    /// Names of objects, one a line.
    Name,
}

impl Document {
    /// Returns the requested document format, or `None` for a human-readable table.
    pub fn of(output: Option<Output>) -> Option<Self> {
        match output? {
            Output::Wide => None,
            Output::Json => Some(Document::Json),
            Output::Yaml => Some(Document::Yaml),
            Output::Name => Some(Document::Name),
        }
    }

    /// Formats a value. An object's managed fields are omitted.
    pub fn one(self, mut value: Value) -> String {
        value.remove_at(&["metadata", "managedFields"]);
        match self {
            Document::Json => json::to_string(&value) + "\n",
            Document::Yaml => template::yaml::to_string(&value),
            Document::Name => names(&value),
        }
    }

    /// Objects as text.
    pub fn list(self, mut items: Vec<Value>) -> String {
        items.iter_mut().for_each(|item| drop(item.remove_at(&["metadata", "managedFields"])));
        let list = map! { "apiVersion" => "v1", "kind" => "List", "metadata" => map! {}, "items" => items };
        self.one(list.into())
    }
}

/// Returns `KIND.GROUP/NAME` for an object or each item of a list. For any other value, it returns its name.
fn names(value: &Value) -> String {
    if let Some(all) = value.as_array().or_else(|| value.get("items").and_then(Value::as_array)) {
        return all.iter().map(names).collect();
    }
    let text = |key| value.str_at(&[key]).unwrap_or_default();
    if value.name().is_empty() {
        return format!("{}\n", text("name"));
    }
    let group = text("apiVersion").split_once('/').map_or_else(String::new, |(group, _)| format!(".{group}"));
    format!("{}{group}/{}\n", text("kind").to_lowercase(), value.name())
}

/// The bytes of a file, or of standard input for `-`.
pub fn read_file(file: &Path) -> Result<Vec<u8>, Failure> {
    if file == Path::new("-") {
        let mut bytes = Vec::new();
        std::io::Read::read_to_end(&mut std::io::stdin(), &mut bytes)?;
        return Ok(bytes);
    }
    std::fs::read(file).map_err(|error| format!("{}: {error}", file.display()).into())
}

/// Lines of columns, as wide as they have to be.
pub fn table(head: &[&str], rows: &[Vec<String>]) -> String {
    let rows: &Vec<Vec<String>> = &rows.iter().map(|row| row.iter().map(|cell| escape(cell)).collect()).collect();
    let mut widths: Vec<usize> = head.iter().map(|cell| cell.chars().count()).collect();
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            // A longer cell overflows its column. The formatter panics at a width above 65,535.
            *width = (*width).max(cell.chars().count().min(1000));
        }
    }
    let line = |cells: &mut dyn Iterator<Item = &str>| {
        let padded: Vec<String> = cells.zip(&widths).map(|(cell, width)| format!("{cell:width$}")).collect();
        padded.join("   ").trim_end().to_owned() + "\n"
    };
    let mut out = line(&mut head.iter().copied());
    for row in rows {
        out += &line(&mut row.iter().map(String::as_str));
    }
    out
}

/// How far something has come, on standard error: on a terminal one line that changes, elsewhere a line for each change.
pub struct Progress {
    what: String,
    said: String,
    is_terminal: bool,
}

impl Progress {
    /// The progress of something.
    pub fn new(what: &str) -> Self {
        Progress { what: escape(what), said: String::new(), is_terminal: std::io::stderr().is_terminal() }
    }

    /// Reports the progress if it has changed.
    pub fn say(&mut self, text: &str) {
        if text == self.said {
            return;
        }
        text.clone_into(&mut self.said);
        let text = escape(text);
        let mut out = std::io::stderr().lock();
        // A write error loses nothing that the result does not also contain.
        let _ = if self.is_terminal {
            write!(out, "\r\x1b[K{}: {text}", self.what).and_then(|()| out.flush())
        } else {
            writeln!(out, "{}: {text}", self.what)
        };
    }

    /// Returns the last reported text.
    pub fn said(&self) -> &str {
        &self.said
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.is_terminal && !self.said.is_empty() {
            print_error("\n");
        }
    }
}

/// A colour of a terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Colour {
    /// Errors and removals.
    Red,
    /// Successes and additions.
    Green,
    /// Pending states.
    Yellow,
    /// References to something else.
    Cyan,
    /// Headings.
    Bold,
}

/// Whether texts are coloured.
#[derive(Clone, Copy, Debug)]
pub struct Style {
    coloured: bool,
}

impl Style {
    /// Coloured where standard output is a terminal and `NO_COLOR` is not set.
    pub fn of_stdout() -> Self {
        Style { coloured: std::io::stdout().is_terminal() && std::env::var_os("NO_COLOR").is_none() }
    }

    /// Without colours.
    #[cfg(test)]
    pub fn plain() -> Self {
        Style { coloured: false }
    }

    /// Returns one escaped line that [`print`] shows in a colour.
    pub fn paint(self, colour: Colour, text: &str) -> String {
        let text = escape(text);
        let code = match colour {
            _ if !self.coloured || text.is_empty() => return text,
            Colour::Red => 31,
            Colour::Green => 32,
            Colour::Yellow => 33,
            Colour::Cyan => 36,
            Colour::Bold => 1,
        };
        escape::styled(code, &text)
    }
}

/// Prints a line to standard output, as `println!` does; see [`print`].
macro_rules! say {
    ($($text:tt)*) => {
        $crate::terminal::print(&(format!($($text)*) + "\n"))
    };
}
pub(crate) use say;

/// Prints a line to standard error, escaped as by [`print`].
macro_rules! note {
    ($($text:tt)*) => {
        $crate::terminal::print_error(&(format!($($text)*) + "\n"))
    };
}
pub(crate) use note;

/// Prints to standard error, escaped as by [`print`].
pub fn print_error(text: &str) {
    let _ = std::io::stderr().write_all(escape::output(text).as_bytes());
}

/// The first failure to write to standard output.
static OUTPUT_ERROR: OnceLock<std::io::Error> = OnceLock::new();

/// Prints to standard output, escaping all control characters except newlines and tabs. [`flush`] reports a failure.
pub fn print(text: &str) {
    record_output(std::io::stdout().write_all(escape::output(text).as_bytes()));
}

/// Records the result of a write to standard output. A reader that has exited, such as `head`, is no failure.
pub fn record_output(result: std::io::Result<()>) {
    if let Some(error) = result.err().filter(|error| error.kind() != std::io::ErrorKind::BrokenPipe) {
        OUTPUT_ERROR.get_or_init(|| error);
    }
}

/// Flushes standard output, and fails if any write to it has failed.
pub fn flush() -> Result<(), &'static std::io::Error> {
    record_output(std::io::stdout().flush());
    OUTPUT_ERROR.get().map_or(Ok(()), Err)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_very_long_cell_is_printed_whole() {
        let long = "x".repeat(70_000);
        assert!(table(&["A", "B"], &[vec![long.clone(), "b".into()]]).ends_with(&format!("{long}   b\n")));
    }

    #[test]
    fn names_are_such_as_kubectl_takes() {
        let read = |text: &str| object::yaml::parse(text.as_bytes()).unwrap_or_default();
        for (value, expected) in [
            ("{apiVersion: v1, kind: Pod, metadata: {name: a}}", "pod/a\n"),
            ("{kind: List, items: [{apiVersion: g/v1, kind: A, metadata: {name: a}}]}", "a.g/a\n"),
            ("[{name: eu}, {name: us}]", "eu\nus\n"),
        ] {
            assert_eq!(Document::Name.one(read(value)), expected);
        }
    }

    #[test]
    fn a_wait_is_given_in_seconds_or_with_units() {
        for (text, expected) in [("20", Some(20)), ("20s", Some(20)), ("1m30s", Some(90)), ("soon", None), ("-1", None)]
        {
            assert_eq!(seconds(text).ok(), expected, "{text}");
        }
    }
}
