//! Replays results recorded from Go's `time` and `net/netip`, robfig/cron 3.0.1 and k8s.io/utils.

use goformat::{cron, duration, ip};

fn schedule(text: &str) -> Result<String, String> {
    Ok(match cron::parse(text)?.0 {
        cron::Schedule::Every(seconds) => seconds.to_string(),
        cron::Schedule::Fields(fields) => fields.map(|f| format!("{:x}", f.bits | u64::from(f.any) << 63)).join(" "),
    })
}

#[test]
fn values_and_errors_match_go() {
    let cases: Vec<Vec<&str>> = include_str!("recorded.tsv").lines().map(|line| line.split('\t').collect()).collect();
    assert!(cases.len() > 400);
    for case in cases {
        let result = match (case[0], case[1]) {
            ("duration", text) => duration::parse(text).map(|nanos| nanos.to_string()),
            ("cron", text) => schedule(text),
            ("ip", text) => ip::parse_addr(text).map(|(address, _)| address.to_string()),
            ("lenient-ip", text) => Ok(ip::parse_lenient(text).is_some().to_string()),
            ("lenient-cidr", text) => Ok(ip::parse_cidr_lenient(text).is_some().to_string()),
            other => panic!("unknown case {other:?}"),
        };
        assert_eq!(result.unwrap_or_else(|message| message), case[2], "{case:?}");
    }
}

#[test]
fn printable_characters_match_go() {
    for c in ['é', '日', '😀', '\u{301}', '\u{34f}', '\u{3164}', '\u{fe0f}', '\u{e0100}'] {
        assert!(goformat::is_print(c), "{c:?}");
    }
    for c in ['\u{85}', '\u{a0}', '\u{ad}', '\u{378}', '\u{200b}', '\u{2028}', '\u{3000}', '\u{e000}', '\u{10ffff}'] {
        assert!(!goformat::is_print(c), "{c:?}");
    }
}
