//! Recognizes typing errors.

/// Returns whether at most `edits` insertions, deletions, substitutions and transpositions turn `a`
/// into `b`.
pub(crate) fn is_within(a: &[char], b: &[char], edits: usize) -> bool {
    if a.len().abs_diff(b.len()) > edits {
        return false;
    }

    let common = a.iter().zip(b).take_while(|(a, b)| a == b).count();
    let a = &a[common..];
    let b = &b[common..];
    if a.is_empty() || b.is_empty() {
        return true;
    }

    let is_swapped = a.get(1) == b.first() && a.first() == b.get(1);
    let rest_is_within = |i: usize, j: usize| is_within(&a[i..], &b[j..], edits - 1);
    edits > 0
        && (rest_is_within(1, 1)
            || rest_is_within(1, 0)
            || rest_is_within(0, 1)
            || is_swapped && rest_is_within(2, 2))
}
