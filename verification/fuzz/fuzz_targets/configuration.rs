//! The file that `--config` names.
#![no_main]

#[path = "../../../cli/src/config.rs"]
#[expect(dead_code, reason = "only the command reads what it says")]
mod config;
#[path = "../../../cli/src/duration.rs"]
mod duration;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Ok(text) = lamport_seq::text::saved(bytes) {
        drop(config::Config::parse(&text));
    }
});
