//! Memory that cannot run ahead of what is stored.

/// A value that mirrors something on the server, and changes only through a successful write.
#[derive(Clone, Debug, Default)]
pub struct Record<T>(T);

impl<T: Clone + PartialEq> Record<T> {
    /// Returns the record of a value that was read from the server or a cache.
    pub fn stored(value: T) -> Self {
        Record(value)
    }

    /// Edits a copy, and passes it to `store` if it differs. The record becomes what `store` returns, and stays as it
    /// was if `store` fails. Returns the result of `edit`, so that a caller can act on it only after the write.
    pub async fn change<R, E, F>(&mut self, edit: impl FnOnce(&mut T) -> R, store: impl FnOnce(T) -> F) -> Result<R, E>
    where
        F: Future<Output = Result<T, E>>,
    {
        let mut changed = self.0.clone();
        let result = edit(&mut changed);
        if changed != self.0 {
            self.0 = store(changed).await?;
        }
        Ok(result)
    }

    /// Returns the stored value.
    pub fn into_inner(self) -> T {
        self.0
    }
}

impl<T> std::ops::Deref for Record<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::ready;

    #[tokio::test]
    async fn a_failed_write_is_needed_again() {
        let mut record = Record::stored(1);
        assert_eq!(record.change(|it| *it = 2, |_| ready(Err("lost"))).await, Err("lost"));
        assert_eq!(*record, 1);
        assert_eq!(record.change(|it| *it = 2, |it| ready(Ok::<_, &str>(it))).await, Ok(()));
        assert_eq!(record.change(|it| *it = 2, |_| ready(Err("needless"))).await, Ok(()));
        assert_eq!(*record, 2);
    }
}
