//! Schedules in the form that the usual Go parser reads (`cron.ParseStandard`), and when they come next.

use goformat::cron::{self, Field};
use jiff::civil::{DateTime, time};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Span, Timestamp, ZonedDateTime};

/// When a CronJob starts Jobs.
#[derive(Clone, Debug, PartialEq)]
pub enum Schedule {
    /// Minutes, hours, days, months and days of the week in a time zone.
    Fields(Box<Fields>),
    /// `@every 90m`: again after this time.
    Every(SignedDuration),
}

/// The five fields; a bit for each value that matches.
#[derive(Clone, Debug, PartialEq)]
pub struct Fields {
    minute: u64,
    hour: u64,
    day: Field,
    month: u64,
    weekday: Field,
    zone: TimeZone,
}

/// How many years ahead a match is looked for.
const YEARS: i16 = 5;

impl Schedule {
    /// Parses a schedule in `zone`, unless it names its own (`TZ=…`, `CRON_TZ=…`). For input that the API server
    /// rejects, the error shows where parsing stopped.
    pub fn parse(text: &str, zone: &TimeZone) -> Result<Schedule, String> {
        let (schedule, named) = cron::parse(text)?;
        let zone = match named {
            Some(name) => {
                time_zone(name).ok_or_else(|| format!("provided bad location {name}: unknown time zone {name}"))?
            }
            None => zone.clone(),
        };
        Ok(match schedule {
            cron::Schedule::Every(seconds) => Schedule::Every(SignedDuration::from_secs(seconds)),
            cron::Schedule::Fields([minute, hour, day, month, weekday]) => {
                let fields = Fields { minute: minute.bits, hour: hour.bits, day, month: month.bits, weekday, zone };
                Schedule::Fields(Box::new(fields))
            }
        })
    }

    /// The first time after `after`; nothing if there is none within five years (the 31st of February).
    pub fn next(&self, after: Timestamp) -> Option<Timestamp> {
        match self {
            Schedule::Every(delay) => {
                let whole = Timestamp::from_second(after.as_second()).ok()?;
                whole.checked_add(*delay).ok()
            }
            Schedule::Fields(fields) => fields.next(after),
        }
    }
}

/// A time zone by its name as Go loads it; the empty name and `Local` are UTC here.
pub fn time_zone(name: &str) -> Option<TimeZone> {
    match name {
        "" | "UTC" | "Local" => Some(TimeZone::UTC),
        name => TimeZone::get(name).ok(),
    }
}

impl Fields {
    fn next(&self, after: Timestamp) -> Option<Timestamp> {
        let start = Timestamp::from_second(after.as_second()).ok()?.checked_add(SignedDuration::from_secs(1)).ok()?;
        let mut at = start.to_zoned_datetime(self.zone.clone());
        // Schedules have no seconds: the first candidate is the next full minute.
        if at.second() != 0 {
            at = at.checked_add(SignedDuration::from_secs(60 - i64::from(at.second()))).ok()?;
        }
        let limit = at.year().saturating_add(YEARS);
        while at.year() <= limit {
            if !has(self.month, at.month()) {
                at = self.midnight(at.datetime().first_of_month().checked_add(Span::new().months(1)).ok()?)?;
            } else if !self.day_matches(&at) {
                at = self.midnight(at.datetime().checked_add(Span::new().days(1)).ok()?)?;
            } else if !has(self.hour, at.hour()) {
                let left = 3600 - 60 * i64::from(at.minute());
                at = at.checked_add(SignedDuration::from_secs(left)).ok()?;
            } else if !has(self.minute, at.minute()) {
                at = at.checked_add(SignedDuration::from_secs(60)).ok()?;
            } else {
                return Some(at.timestamp());
            }
        }
        None
    }

    /// Returns the first moment of a date, which is later than midnight if the clocks skip it.
    fn midnight(&self, date: DateTime) -> Option<ZonedDateTime> {
        date.date().to_datetime(time(0, 0, 0, 0)).to_zoned_datetime(self.zone.clone()).ok()
    }

    fn day_matches(&self, at: &ZonedDateTime) -> bool {
        let day = has(self.day.bits, at.day());
        let weekday = has(self.weekday.bits, at.weekday().to_sunday_zero_offset());
        if self.day.any || self.weekday.any { day && weekday } else { day || weekday }
    }
}

fn has(bits: u64, value: i8) -> bool {
    u32::try_from(value).ok().and_then(|v| 1u64.checked_shl(v)).is_some_and(|bit| bits & bit != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Timestamp {
        text.parse().unwrap()
    }

    #[test]
    fn the_next_time_is_found() {
        for (schedule, after, next) in [
            ("* * * * *", "2026-01-01T10:00:00Z", Some("2026-01-01T10:01:00Z")),
            ("* * * * *", "2026-01-01T10:00:59.5Z", Some("2026-01-01T10:01:00Z")),
            ("*/15 * * * *", "2026-01-01T10:46:00Z", Some("2026-01-01T11:00:00Z")),
            ("5/15 * * * *", "2026-01-01T10:06:00Z", Some("2026-01-01T10:20:00Z")),
            ("0 2-6/2 * * *", "2026-01-01T04:00:00Z", Some("2026-01-01T06:00:00Z")),
            ("0 0 31 2 *", "2026-01-01T00:00:00Z", None),
            ("0 0 29 2 *", "2026-01-01T00:00:00Z", Some("2028-02-29T00:00:00Z")),
            ("0 0 13 * fri", "2026-01-01T00:00:00Z", Some("2026-01-02T00:00:00Z")),
            ("0 0 * * Mon-Wed", "2026-01-01T00:00:00Z", Some("2026-01-05T00:00:00Z")),
            ("0 0 */10 * mon", "2026-01-01T00:00:00Z", Some("2026-01-05T00:00:00Z")),
            ("0 0 1 JAN ?", "2026-01-01T00:00:00Z", Some("2027-01-01T00:00:00Z")),
            ("@weekly", "2026-01-01T00:00:00Z", Some("2026-01-04T00:00:00Z")),
            ("@hourly", "2026-01-01T00:00:00Z", Some("2026-01-01T01:00:00Z")),
            ("@every 1h30m", "2026-01-01T00:00:10.7Z", Some("2026-01-01T01:30:10Z")),
            ("@every 5ms", "2026-01-01T00:00:00Z", Some("2026-01-01T00:00:01Z")),
        ] {
            let parsed = Schedule::parse(schedule, &TimeZone::UTC).unwrap();
            assert_eq!(parsed.next(at(after)), next.map(at), "{schedule} after {after}");
        }
    }

    #[test]
    fn times_are_those_of_the_zone() {
        let paris = time_zone("Europe/Paris").unwrap();
        for (schedule, after, next) in [
            ("0 9 * * *", "2026-01-01T08:30:00Z", "2026-01-02T08:00:00Z"),
            ("0 9 * * *", "2026-07-01T00:00:00Z", "2026-07-01T07:00:00Z"),
            // Clocks go from 2 to 3 on the 29th of March: the hour is not there, and is left out.
            ("30 2 * * *", "2026-03-28T12:00:00Z", "2026-03-30T00:30:00Z"),
            ("TZ=Asia/Tokyo 0 9 * * *", "2026-01-01T00:30:00Z", "2026-01-02T00:00:00Z"),
        ] {
            assert_eq!(Schedule::parse(schedule, &paris).unwrap().next(at(after)), Some(at(next)), "{schedule}");
        }
    }

    #[test]
    fn what_is_no_schedule_is_refused() {
        for bad in [
            "",
            "* * * *",
            "61 * * * *",
            "*/0 * * * *",
            "5-1 * * * *",
            "1-2-3 * * * *",
            "x * * * *",
            "@often",
            "@every x",
            "TZ=Mars/X * * * * *",
        ] {
            assert!(Schedule::parse(bad, &TimeZone::UTC).is_err(), "{bad}");
        }
    }
}
