//! The quality-of-service class of a pod.

use crate::check::quantity;
use crate::quantity::Quantity;
use crate::read::Read;
use object::Value;
use object::internal::version::gate_enabled;

/// Returns `Guaranteed` if all containers have equal requests and limits for CPU and memory, `BestEffort` if none
/// specifies any, and `Burstable` otherwise.
pub(crate) fn qos_class(spec: &Value) -> &'static str {
    const NAMES: [&str; 2] = ["cpu", "memory"];
    let mut guaranteed = true;
    let mut totals: [[Option<Quantity>; 2]; 2] = [[None; 2]; 2];
    let containers = spec.list("containers").iter().chain(spec.list("initContainers"));
    // Pod-level resources take the place of all containers.
    let is_pod_level = if gate_enabled("PodLevelResourcesFixKubeletQOSClass") {
        super::level::is_set(spec)
    } else {
        spec.has("resources")
    };
    for container in containers.filter(|_| !is_pod_level).chain(is_pod_level.then_some(spec)) {
        let resources = container.sub("resources");
        let positive = |part: &str, name: &str| quantity(resources.sub(part).sub(name)).filter(|q| q.sign().is_gt());
        for (i, name) in NAMES.iter().enumerate() {
            for (j, part) in ["requests", "limits"].iter().enumerate() {
                if let Some(quantity) = positive(part, name) {
                    let total = &mut totals[j][i];
                    *total = Some(total.map_or(quantity, |t| t.plus(quantity)));
                }
            }
            guaranteed &= positive("limits", name).is_some();
        }
    }
    let [requests, limits] = totals;
    if requests.iter().chain(&limits).all(Option::is_none) {
        return "BestEffort";
    }
    let same = requests.iter().zip(&limits).all(|(r, l)| r.is_none_or(|r| *l == Some(r)));
    let as_many = requests.iter().flatten().count() == limits.iter().flatten().count();
    if guaranteed && same && as_many { "Guaranteed" } else { "Burstable" }
}
