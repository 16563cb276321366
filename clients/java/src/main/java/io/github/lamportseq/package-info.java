/**
 * Unique integer IDs from {@code lseq serve}, over HTTP. Start with {@link
 * io.github.lamportseq.IdClient}.
 */
package io.github.lamportseq;
