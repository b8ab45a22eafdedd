//! The failures that are not fixed yet, from the file `known-failures`.

const LIST: &str = include_str!("../known-failures");

/// Returns whether a workload is known to violate an invariant with this signature.
pub fn is_known(workload: &str, signature: &str) -> bool {
    let mut entries = LIST.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once(" | "));
    entries.any(|(workloads, start)| signature.starts_with(start) && workloads.split(", ").any(|name| name == workload))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_entry_names_existing_workloads_and_a_subject() {
        for line in LIST.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (workloads, start) = line.split_once(" | ").unwrap();
            assert!(workloads.split(", ").all(|name| crate::generate::workload_names().contains(&name)), "{line}");
            assert!(start.contains(": "), "{line}");
        }
    }
}
