//! The readiness check of the certificate that the listener presents.

use super::pki::{self, Certificate};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use time::OffsetDateTime;

/// The certificate in use, which differs from its file until a reload succeeds.
#[derive(Clone, Default)]
pub struct ServingCertificate(Arc<Mutex<Option<Certificate>>>);

impl ServingCertificate {
    /// Records that the listener has loaded `file`.
    pub fn loaded(&self, file: &Path) {
        // A pipe can be read only once.
        let text = if file.is_file() { pki::read(file).unwrap_or_default() } else { String::new() };
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Certificate::all(&text).into_iter().next();
    }

    /// Returns why clients reject the certificate at a time.
    pub fn invalidity(&self, now: OffsetDateTime) -> Option<String> {
        let certificate = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let Certificate { not_before, not_after, .. } = certificate.as_ref()?;
        (now < *not_before || now > *not_after).then(|| {
            format!(
                "the serving certificate is valid only from {} to {}; renew --tls-cert-file, or check the clock",
                not_before.date(),
                not_after.date()
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_check_fails_outside_the_validity_period() {
        let dir = tempfile::tempdir().unwrap();
        let pki = pki::Pki { folder: dir.path().join("pki") };
        pki.ensure(&[]).unwrap();
        let serving = ServingCertificate::default();
        serving.loaded(&pki.file("server.crt"));
        let fails = |days| serving.invalidity(OffsetDateTime::now_utc() + time::Duration::days(days)).is_some();
        assert_eq!([-40_000, 0, 400].map(fails), [true, false, true]);
    }
}
