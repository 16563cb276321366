//! Password authentication, with support for rotating the password file.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use scylla::authentication::{
    AuthError, AuthenticatorProvider, AuthenticatorSession, PlainTextAuthenticator,
};
use scylla::client::session_builder::SessionBuilder;

use super::options::CqlOptions;
use super::reload::Reloading;
use crate::error::{Error, invalid};
use crate::runtime::concurrent::spawn_blocking;
use crate::text;

const MAX_FILE_BYTES: u64 = 64 * 1024;

/// Adds the credentials from `options`, if there are any.
pub(super) async fn configure(
    builder: SessionBuilder,
    options: &CqlOptions,
) -> Result<SessionBuilder, Error> {
    let Some(user) = options.user.clone() else { return Ok(builder) };
    let Some(file) = options.password_file.clone() else {
        return Ok(builder.user(user, options.password.clone().unwrap_or_default()));
    };

    let files = vec![file.clone()];
    let timeout = options.connect_timeout;
    let load = move || read_password(&file, timeout);
    let initial = match options.password.clone() {
        Some(password) => password,
        None => spawn_blocking(load.clone())
            .await
            .map_err(|error| invalid(format!("cannot read the password file: {error}")))??,
    };

    let password = Arc::new(Reloading::new("store password", initial, files, load)?);
    Ok(builder.authenticator_provider(Arc::new(FileAuthenticator { user, password })))
}

fn read_password(file: &Path, timeout: Duration) -> Result<String, Error> {
    let name = file.display();
    let content = text::read(file, MAX_FILE_BYTES, timeout)
        .map_err(|error| invalid(format!("cannot read the password file {name}: {error}")))?;
    let password = text::password(&content).map(str::to_owned);
    password.map_err(|error| invalid(format!("the password file {name} {error}")))
}

struct FileAuthenticator {
    user: String,
    password: Arc<Reloading<String>>,
}

#[async_trait]
impl AuthenticatorProvider for FileAuthenticator {
    async fn start_authentication_session(
        &self,
        authenticator_name: &str,
    ) -> Result<(Option<Vec<u8>>, Box<dyn AuthenticatorSession>), AuthError> {
        let password = self.password.clone();
        let password = spawn_blocking(move || password.current()).await;
        let password = password.map_err(|error| error.to_string())?;

        PlainTextAuthenticator::new(self.user.clone(), password)
            .start_authentication_session(authenticator_name)
            .await
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use test_support::SharedBuffer;
    use tracing::Level;

    use super::*;

    #[tokio::test]
    async fn each_login_uses_the_last_valid_content_of_the_file() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("password");
        let options = CqlOptions::new("db1", "shop").unwrap().user("app").password_file(&file);
        let error = configure(SessionBuilder::new(), &options).await.err().unwrap();
        assert!(error.to_string().contains("cannot read the password file"), "{error}");

        fs::write(&file, "one\n").unwrap();
        let builder = configure(SessionBuilder::new(), &options).await.unwrap();
        let provider = builder.config.authenticator.unwrap();
        for (content, expected) in [("", "one"), ("two\r\n", "two"), ("a\nb", "two"), ("3", "3")] {
            fs::write(&file, content).unwrap();
            let (token, _) = provider.start_authentication_session("").await.unwrap();
            assert_eq!(token.unwrap(), format!("\0app\0{expected}").as_bytes());
        }
    }

    #[test]
    fn invalid_file_is_logged_once_without_its_content() {
        let log = SharedBuffer::default();
        let _guard = log.listen_to(Level::WARN);
        let file = tempfile::NamedTempFile::new().unwrap();
        let path = file.path().to_owned();
        let load = move || read_password(&path, Duration::from_secs(10));
        let password = Reloading::new("password", "s3cret".to_owned(), Vec::new(), load).unwrap();
        let two_lines = "s3cret\ns3cret";
        for (content, warnings) in [(two_lines, 1), (two_lines, 1), ("s3cret", 1), (two_lines, 2)] {
            fs::write(&file, content).unwrap();
            assert_eq!(password.current(), "s3cret");
            assert_eq!(log.text().matches("cannot reload the password").count(), warnings);
        }
        assert!(!log.text().contains("s3cret"));
    }
}
