//! Reproduces a miscompilation of safe code by rustc 1.95.0. See verification/README.md.

use std::hint::black_box;

fn increment(digit: &mut u8) -> bool {
    let fits = *digit != 9;
    *digit += u8::from(fits);
    fits
}

fn main() {
    let mut digit = black_box(1);
    if !increment(black_box(&mut digit)) {
        digit = 0;
    }
    assert_eq!(digit, 2);
}
