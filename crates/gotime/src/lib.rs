//! Times and durations as Go formats them, for Go templates and CUE.

mod layout;

pub use layout::{format, parse, zone_name};

/// Formats nanoseconds as `time.Duration` does: `1h2m3.5s`.
pub fn duration_string(nanos: i64) -> String {
    let total = nanos.unsigned_abs();
    let sign = if nanos < 0 { "-" } else { "" };
    if total == 0 {
        return "0s".to_owned();
    }
    let decimal = |unit: u64| {
        let (whole, rest) = (total / unit, total % unit);
        if rest == 0 {
            return whole.to_string();
        }
        let width = unit.ilog10() as usize;
        format!("{whole}.{}", format!("{rest:0width$}").trim_end_matches('0'))
    };
    match total {
        0..1_000 => format!("{sign}{total}ns"),
        1_000..1_000_000 => format!("{sign}{}µs", decimal(1_000)),
        1_000_000..1_000_000_000 => format!("{sign}{}ms", decimal(1_000_000)),
        _ => {
            let minutes = total / 60_000_000_000;
            let rest = total % 60_000_000_000;
            let fraction = rest % 1_000_000_000;
            let fraction = if fraction == 0 {
                String::new()
            } else {
                format!(".{}", format!("{fraction:09}").trim_end_matches('0'))
            };
            let seconds = format!("{}{fraction}s", rest / 1_000_000_000);
            match (minutes / 60, minutes % 60) {
                (0, 0) => format!("{sign}{seconds}"),
                (0, m) => format!("{sign}{m}m{seconds}"),
                (h, m) => format!("{sign}{h}h{m}m{seconds}"),
            }
        }
    }
}
