//! Sorting under constraints that may be incomplete or contradictory.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// Returns the numbers below `count`, with the first of each pair before the second. Where the pairs leave a choice or
/// form a cycle, smaller numbers come first. The members of a cycle stay together.
pub fn sort(count: usize, pairs: &[(usize, usize)]) -> Vec<usize> {
    let (mut successors, mut predecessors) = (vec![Vec::new(); count], vec![Vec::new(); count]);
    for &(before, after) in pairs {
        successors[before].push(after);
        predecessors[after].push(before);
    }

    // Kosaraju's algorithm finds the cycles. Each is represented by its smallest member.
    let mut seen = vec![false; count];
    let finished: Vec<_> = (0..count).flat_map(|start| post_order(start, &successors, &mut seen)).collect();
    seen.fill(false);
    let (mut leader, mut members) = (vec![0; count], vec![Vec::new(); count]);
    for &start in finished.iter().rev() {
        let mut cycle = post_order(start, &predecessors, &mut seen);
        cycle.sort_unstable();
        if let Some(&first) = cycle.first() {
            cycle.iter().for_each(|&member| leader[member] = first);
            members[first] = cycle;
        }
    }

    let mut unmet = vec![0_usize; count];
    for &(before, after) in pairs {
        unmet[leader[after]] += usize::from(leader[before] != leader[after]);
    }
    let mut ready: BinaryHeap<_> = (0..count).filter(|&first| unmet[first] == 0).map(Reverse).collect();
    let mut sorted = Vec::with_capacity(count);
    while let Some(Reverse(first)) = ready.pop() {
        sorted.extend(&members[first]);
        let following = members[first].iter().flat_map(|&member| &successors[member]).map(|&after| leader[after]);
        for next in following.filter(|&next| next != first) {
            unmet[next] -= 1;
            if unmet[next] == 0 {
                ready.push(Reverse(next));
            }
        }
    }
    sorted
}

/// Returns the unseen vertices that `start` reaches, in the order in which a depth-first search leaves them.
fn post_order(start: usize, edges: &[Vec<usize>], seen: &mut [bool]) -> Vec<usize> {
    let mut enter =
        |vertex: usize| (!std::mem::replace(&mut seen[vertex], true)).then(|| (vertex, edges[vertex].iter()));
    let (mut stack, mut order) = (Vec::from_iter(enter(start)), Vec::new());
    while let Some((vertex, remaining)) = stack.last_mut() {
        if let Some(&next) = remaining.next() {
            stack.extend(enter(next));
        } else {
            order.push(*vertex);
            stack.pop();
        }
    }
    order
}
