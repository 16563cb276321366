//! Human-readable identification of the current process.

use std::sync::LazyLock;

/// Returns the host name.
#[cfg(unix)]
pub(crate) fn host() -> String {
    rustix::system::uname().nodename().to_string_lossy().escape_debug().to_string()
}

/// Returns the host name.
#[cfg(not(unix))]
pub(crate) fn host() -> String {
    std::env::var("COMPUTERNAME").unwrap_or_else(|_| "a host".to_owned())
}

/// Returns the host, process ID and program name, as in `web-1 (process 4711, shop)`.
pub(crate) fn client() -> String {
    static HOST: LazyLock<String> = LazyLock::new(host);
    static PROGRAM: LazyLock<String> = LazyLock::new(|| {
        let program = std::env::current_exe().ok();
        let program = program.as_deref().and_then(std::path::Path::file_stem);
        let program = program.map(|name| format!(", {}", name.to_string_lossy().escape_debug()));
        program.unwrap_or_default()
    });
    // The process ID is not cached, because a fork changes it.
    format!("{} (process {}{})", *HOST, std::process::id(), *PROGRAM)
}

/// Like [`client`], for the writes of an automatic recovery.
pub(crate) fn recovering_client() -> String {
    format!("{}, automatic recovery)", client().trim_end_matches(')'))
}
