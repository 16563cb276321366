package io.github.lamportseq.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdException;
import io.github.lamportseq.Sequence;
import java.util.Random;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/** Tests the starter's memory of keys at sizes that would be slow with a database. */
class StoredKeysTest {
    private final StoredKeys keys = new StoredKeys("orders");
    private final Sequence sequence = new FakeIdClient().sequence("orders");

    @Test
    void consecutiveKeysInAnyOrderAreRememberedExactly() {
        var ranges = new IdRanges();
        LongStream.range(0, 50_000).map(step -> step ^ 7).forEach(ranges::add);
        assertTrue(LongStream.range(0, 50_000).allMatch(ranges::contains));
        assertFalse(ranges.contains(-1) || ranges.contains(50_000));
        assertTrue(ranges.isExact());
    }

    @Test
    void noKeyIsForgottenWhenRangesAreJoined() {
        LongStream extremes = LongStream.of(Long.MIN_VALUE, Long.MAX_VALUE);
        long[] ids = LongStream.concat(extremes, new Random(1).longs(50_000)).toArray();
        var ranges = new IdRanges();
        LongStream.of(ids).forEach(ranges::add);
        assertFalse(ranges.isExact());
        assertTrue(LongStream.of(ids).allMatch(ranges::contains));
    }

    @Test
    void joiningKeepsTheLargestGaps() {
        keys.add(new long[] {Long.MIN_VALUE, Long.MAX_VALUE});
        keys.add(LongStream.range(0, 50_000).map(step -> 1000 + 2 * step).toArray());
        assertEquals(1, keys.nextUnused(sequence));
    }

    @Test
    void anInsertFailsInsteadOfSkippingWithoutEnd() {
        keys.add(LongStream.rangeClosed(1, 1_000_001).toArray());
        assertThrows(IdException.class, () -> keys.nextUnused(sequence));
        assertEquals(1_000_002, keys.nextUnused(sequence));
    }
}
