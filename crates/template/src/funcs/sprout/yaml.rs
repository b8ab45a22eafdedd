//! The indentation of Sprout's `toYAML`: a chosen width, with lists indented below their key. Scalars are those of `toYaml`.

use crate::value::{Heap, Result, Val};
use crate::world::World;
use object::Value;

pub(super) fn render<'a>(w: &mut World<'a>, value: &Val<'a>, width: i64) -> Result<Val<'a>> {
    let width = match usize::try_from(width).map_err(|_| "cannot indent to a negative number of spaces")? {
        0 => 4,
        width @ 2..=9 => width,
        _ => 2,
    };
    let value = w.heap.export(value)?;
    let mut layout = Layout { heap: &mut w.heap, width, output: String::new() };
    layout.write(&value, 0)?;
    let output = layout.output;
    w.heap.string(output)
}

struct Layout<'h, 'a> {
    heap: &'h mut Heap<'a>,
    width: usize,
    output: String,
}

impl Layout<'_, '_> {
    /// Writes a value whose further lines start at `column`.
    fn write(&mut self, value: &Value, column: usize) -> Result<()> {
        match value {
            Value::Object(fields) if is_block(value) => {
                let inner = (column / self.width + 1) * self.width;
                for (i, (key, value)) in fields.iter().enumerate() {
                    self.break_if(i > 0, column)?;
                    self.output +=
                        &if key.contains('\n') { object::json::to_string(&key.into()) } else { scalar(&key.into()) };
                    self.output += if is_block(value) { ":" } else { ": " };
                    self.break_if(is_block(value), inner)?;
                    self.write(value, inner)?;
                }
            }
            Value::Array(items) if is_block(value) => {
                for (i, item) in items.iter().enumerate() {
                    self.break_if(i > 0, column)?;
                    self.output += "- ";
                    self.write(item, column + 2)?;
                }
            }
            _ => match (scalar(value).split_once('\n'), value.as_str()) {
                (Some((header @ ("|" | "|-"), _)), Some(text)) => {
                    self.output += header;
                    for line in text.lines() {
                        self.break_if(
                            true,
                            if line.is_empty() {
                                0
                            } else if column == 0 {
                                self.width
                            } else {
                                column
                            },
                        )?;
                        self.output += line;
                    }
                }
                (Some(_), _) => self.output += &object::json::to_string(value),
                (None, _) => self.output += &scalar(value),
            },
        }
        Ok(())
    }

    fn break_if(&mut self, condition: bool, column: usize) -> Result<()> {
        if condition {
            self.heap.charge(column + 1)?;
            self.output.push('\n');
            self.output.extend(std::iter::repeat_n(' ', column));
        }
        Ok(())
    }
}

fn is_block(value: &Value) -> bool {
    value.as_object().is_some_and(|fields| !fields.is_empty())
        || value.as_array().is_some_and(|items| !items.is_empty())
}

fn scalar(value: &Value) -> String {
    let text = crate::yaml::to_string(value);
    text.strip_suffix('\n').unwrap_or(&text).to_owned()
}
