//! Seeds for randomized tests.

use std::ops::Range;

/// Returns `LSEQ_TEST_SEED` alone, or else the first `LSEQ_TEST_SEEDS` or `default` seeds.
pub(crate) fn seeds(default: u64) -> Range<u64> {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    match number("LSEQ_TEST_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..number("LSEQ_TEST_SEEDS").unwrap_or(default),
    }
}

#[expect(clippy::print_stderr, reason = "long runs report their results")]
pub(crate) fn report(line: &str) {
    eprintln!("{line}");
}
