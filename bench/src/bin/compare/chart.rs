//! A bar chart of ratios on a logarithmic axis.

const COLORS: [&str; 2] = ["#1f5fa8", "#e69f00"];
const ROW: usize = 22;
const TOP: usize = 72;

/// Draws each row's first figure divided by each of its others.
pub fn svg(titles: &[&str], rows: &[(String, Vec<f64>)]) -> String {
    let x = |ratio: f64| 380.0 + 140.0 * ratio.log10();
    let text = |x: f64, y: usize, attributes: &str, text: &str| {
        format!(r#"<text x="{x:.0}" y="{y}" {attributes}>{text}</text>"#)
    };
    let bar = |from: f64, to: f64, y: usize, color: &str| {
        format!(r#"<path d="M{from:.0} {y}H{to:.0}" stroke="{color}" stroke-width="8"/>"#)
    };
    let height = TOP + ROW * rows.len();
    let mut out = vec![
        format!(
            r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 860 {height}" font-family="sans-serif" font-size="12">"#
        ),
        r#"<rect width="100%" height="100%" fill="white"/>"#.to_owned(),
        text(
            10.0,
            20,
            r#"font-size="15""#,
            &format!("Cost of {} divided by Stanchion's (longer is better)", titles[0]),
        ),
    ];
    for (index, (title, color)) in titles[1..].iter().zip(COLORS).enumerate() {
        out.extend([bar(10.0, 30.0, 36 + 16 * index, color), text(36.0, 40 + 16 * index, "", title)]);
    }
    for ratio in [1.0, 3.0, 10.0, 30.0, 100.0, 300.0, 1000.0] {
        out.push(format!(r#"<path d="M{:.0} {}V{height}" stroke="lightgray"/>"#, x(ratio), TOP - 8));
        out.push(text(x(ratio), TOP - 14, r#"text-anchor="middle""#, &format!("{ratio}×")));
    }
    for (row, (name, figures)) in rows.iter().enumerate() {
        let y = TOP + ROW * row;
        out.push(text(x(1.0) - 8.0, y + 8, r#"text-anchor="end""#, name));
        for (index, (figure, color)) in figures[1..].iter().zip(COLORS).enumerate() {
            out.push(bar(x(1.0), x(figures[0] / figure), y + 8 * index, color));
        }
    }
    out.join("\n") + "\n</svg>\n"
}
