//! The retry of a read-modify-write.

/// How often a write is attempted while other writers keep changing the object.
pub(crate) const ATTEMPTS: usize = 5;

/// The reason that one read-modify-write attempt failed.
#[derive(Debug)]
pub enum WriteError<E> {
    /// The object was created, changed or deleted after it was read.
    Conflict(E),
    /// An immediate retry would not help.
    Other(E),
}

impl<E> From<E> for WriteError<E> {
    fn from(error: E) -> Self {
        WriteError::Other(error)
    }
}

/// Runs a read-modify-write until it ends without a conflict. `attempt` receives the number of earlier attempts.
///
/// # Errors
///
/// The first error that is not a conflict, or the fifth conflict.
pub async fn retry_on_conflict<T, E, F>(mut attempt: impl FnMut(usize) -> F) -> Result<T, E>
where
    F: Future<Output = Result<T, WriteError<E>>>,
{
    let mut earlier = 0;
    loop {
        match attempt(earlier).await {
            Ok(value) => return Ok(value),
            Err(WriteError::Conflict(_)) if earlier + 1 < ATTEMPTS => earlier += 1,
            Err(WriteError::Conflict(error) | WriteError::Other(error)) => return Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_conflicts_are_retried_and_not_forever() {
        let third = |n| async move { if n < 2 { Err(WriteError::Conflict(n)) } else { Ok(n) } };
        assert_eq!(retry_on_conflict(third).await, Ok(2));
        assert_eq!(retry_on_conflict(|n| async move { Err::<(), _>(WriteError::Conflict(n)) }).await, Err(4));
        assert_eq!(retry_on_conflict(|n| async move { Err::<(), _>(WriteError::Other(n)) }).await, Err(0));
    }
}
