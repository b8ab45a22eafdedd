use super::*;

#[tokio::test(start_paused = true)]
async fn a_key_is_there_once_and_comes_back_after_its_work() {
    let queue: Queue<&str> = Queue::default();
    queue.add("a");
    queue.add("a");
    queue.add("b");
    assert_eq!(queue.next().await, Some("a"));
    queue.add("a");
    assert_eq!(queue.next().await, Some("b"));
    assert!(queue.is_empty());
    queue.done(&"a");
    assert_eq!(queue.next().await, Some("a"));
    queue.close();
    assert_eq!(queue.next().await, None);
}

#[tokio::test(start_paused = true)]
async fn a_lane_full_of_keys_keeps_no_other_waiting() {
    let lane = |key: &String| Lane { name: key.split('/').next().unwrap_or_default().into(), width: 2 };
    let queue = Queue::fair(lane);
    (0..100).for_each(|i| queue.add(format!("a/{i}")));
    queue.add("b/0".to_owned());
    queue.after("c/0".to_owned(), Duration::from_secs(1));
    tokio::time::advance(Duration::from_secs(2)).await;
    let mut taken = Vec::new();
    for _ in 0..4 {
        taken.push(queue.next().await.unwrap());
    }
    assert_eq!(taken, ["a/0", "b/0", "c/0", "a/1"]);
    // The lane has as many workers as it may have, however many are free.
    assert!(tokio::time::timeout(Duration::from_secs(60), queue.next()).await.is_err());
    assert_eq!(queue.len(), 98);
    queue.add("a/0".to_owned());
    queue.done(&"a/0".to_owned());
    assert_eq!(queue.next().await.as_deref(), Some("a/2"));
    queue.add("b/1".to_owned());
    queue.done(&"a/1".to_owned());
    assert_eq!(queue.next().await.as_deref(), Some("b/1"));
    assert_eq!(queue.next().await.as_deref(), Some("a/3"));
}

#[tokio::test(start_paused = true)]
async fn all_keys_of_all_lanes_are_worked_on_once() {
    let lane = |key: &u32| Lane { name: (key % 7).to_string().into(), width: (key % 3) as usize };
    let queue = Queue::fair(lane);
    let workers: Vec<_> = (0..5)
        .map(|_| {
            let queue = queue.clone();
            tokio::spawn(async move {
                let mut done = Vec::new();
                while let Some(key) = queue.next().await {
                    tokio::time::sleep(Duration::from_millis(u64::from(key % 5))).await;
                    done.push(key);
                    queue.done(&key);
                }
                done
            })
        })
        .collect();
    (0..500).for_each(|key| queue.add(key));
    while !queue.is_empty() {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    queue.close();
    let mut all = Vec::new();
    for worker in workers {
        all.extend(worker.await.unwrap());
    }
    all.sort_unstable();
    assert_eq!(all, (0..500).collect::<Vec<_>>());
}

#[tokio::test(start_paused = true)]
async fn waits_and_work_are_measured() {
    let queue: Queue<&str> = Queue::default();
    queue.add("a");
    queue.add("a");
    queue.after("b", Duration::from_secs(60));
    tokio::time::advance(Duration::from_secs(2)).await;
    let key = queue.next().await.unwrap();
    tokio::time::advance(Duration::from_secs(3)).await;
    let running = queue.measures();
    assert_eq!((running.unfinished.as_secs(), running.longest.as_secs(), running.depth), (3, 3, 0));
    queue.done(&key);
    let measures = queue.measures();
    assert_eq!((measures.adds, measures.retries, measures.unfinished.as_secs()), (1, 1, 0));
    assert_eq!((measures.waited.sum.as_secs(), measures.worked.sum.as_secs()), (2, 3));
    assert_eq!((measures.waited.count(), measures.worked.count()), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn of_several_times_the_earliest_counts() {
    let queue: Queue<&str> = Queue::default();
    let start = Instant::now();
    queue.after("a", Duration::from_secs(5));
    queue.after("a", Duration::from_secs(2));
    queue.after("a", Duration::from_secs(9));
    queue.after("b", Duration::MAX);
    assert_eq!(queue.next().await, Some("a"));
    assert_eq!(start.elapsed().as_secs(), 2);
    queue.done(&"a");
    assert!(tokio::time::timeout(Duration::from_secs(60), queue.next()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_busy_worker_keeps_no_time_from_others() {
    let queue: Queue<&str> = Queue::default();
    let worker = || {
        let queue = queue.clone();
        tokio::spawn(async move { (queue.next().await, Instant::now()) })
    };
    let (first, second) = (worker(), worker());
    tokio::task::yield_now().await;
    let start = Instant::now();
    queue.after("later", Duration::from_secs(1));
    tokio::task::yield_now().await;
    queue.add("now");
    let mut taken = [first.await.unwrap(), second.await.unwrap()];
    taken.sort_by_key(|(_, at)| *at);
    assert_eq!(taken.map(|(key, at)| (key, (at - start).as_secs())), [(Some("now"), 0), (Some("later"), 1)]);
    queue.close();
    assert_eq!((worker().await.unwrap().0, worker().await.unwrap().0), (None, None));
}

#[tokio::test(start_paused = true)]
async fn failures_wait_longer_each_time() {
    let queue: Queue<&str> = Queue::default();
    for expected in [5, 10, 20, 40] {
        let start = Instant::now();
        queue.retry("a");
        assert_eq!(queue.next().await, Some("a"));
        queue.done(&"a");
        assert_eq!(start.elapsed().as_millis(), expected);
    }
    assert_eq!(queue.failures(&"a"), 4);
    queue.forget(&"a");
    assert_eq!(queue.failures(&"a"), 0);
}

#[tokio::test(start_paused = true)]
async fn a_burst_of_failures_does_not_cause_a_long_wait() {
    let (queue, start) = (Queue::<&str>::default(), Instant::now());
    (0..30).for_each(|_| queue.retry("a"));
    for expected in [5, 15, 35, 75] {
        assert_eq!(queue.next().await, Some("a"));
        assert_eq!(start.elapsed().as_millis(), expected);
        queue.retry("a");
        queue.done(&"a");
    }
}

/// Processes the keys that are ready, and returns them in order.
async fn drain(queue: &Queue<u32>) -> Vec<u32> {
    let mut order = Vec::new();
    while !queue.is_empty() {
        let key = queue.next().await.unwrap();
        queue.done(&key);
        order.push(key);
    }
    order
}

#[tokio::test(start_paused = true)]
async fn urgent_keys_go_first_without_starving_background_keys() {
    let queue = Queue::default();
    (100..104).for_each(|key| queue.add(key));
    queue.demote(|key| *key >= 100);
    queue.add(102);
    (1..10).for_each(|key| queue.add(key));
    queue.add_with(1, Priority::Background);
    assert_eq!(drain(&queue).await, [102, 1, 2, 3, 4, 5, 6, 100, 7, 8, 9, 101, 103]);
}

#[tokio::test(start_paused = true)]
async fn background_keys_leave_a_worker_free_and_become_urgent_while_they_run() {
    let queue = Queue::default();
    queue.limit_background(1);
    (1..3).for_each(|key| queue.add_with(key, Priority::Background));
    assert_eq!(queue.next().await, Some(1));
    assert!(tokio::time::timeout(Duration::from_secs(60), queue.next()).await.is_err());
    let seen = queue.urgency(&1).scope(async {
        let before = Priority::current();
        queue.add(1);
        [before, Priority::current()]
    });
    assert_eq!(seen.await, [Priority::Background, Priority::Urgent]);
    queue.release_worker(&1);
    assert_eq!(queue.next().await, Some(2));
}

#[tokio::test(start_paused = true)]
async fn an_earlier_resync_does_not_replace_a_deadline() {
    let queue = Queue::default();
    queue.add_with(1, Priority::Background);
    queue.after(2, Duration::from_secs(2));
    queue.after_with(2, Duration::from_secs(1), Priority::Background);
    tokio::time::advance(Duration::from_secs(3)).await;
    assert_eq!(drain(&queue).await, [2, 1]);
}
