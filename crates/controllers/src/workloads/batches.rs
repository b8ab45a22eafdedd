//! Slow start, for requests that are likely to fail together.

use client::Result;
use futures_util::future::join_all;

/// The size of the largest batch.
const MOST: usize = 500;

/// Runs `count` actions in batches of 1, 2, 4 and so on. Stops after the batch with the first error, and returns that.
pub(crate) async fn slow_start<F>(count: usize, mut act: impl FnMut(usize) -> F) -> Result<()>
where
    F: Future<Output = Result<()>>,
{
    let (mut next, mut size) = (0, 1.min(count));
    while size > 0 {
        join_all((next..next + size).map(&mut act)).await.into_iter().collect::<Result<()>>()?;
        next += size;
        size = (2 * size).min(MOST).min(count - next);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use client::Error;
    use std::cell::RefCell;

    #[tokio::test]
    async fn batches_grow_until_something_fails() {
        let tried = RefCell::new(Vec::new());
        let outcome = slow_start(10, |i| {
            tried.borrow_mut().push(i);
            async move { if i == 4 { Err(Error::Content("no".to_owned())) } else { Ok(()) } }
        })
        .await;
        assert!(outcome.is_err());
        assert_eq!(tried.into_inner(), [0, 1, 2, 3, 4, 5, 6]);
        assert!(slow_start(0, |_| async { Err(Error::Content("no".to_owned())) }).await.is_ok());
    }
}
