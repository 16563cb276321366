package io.github.lamportseq;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import org.junit.jupiter.api.Test;

class FakeIdClientTest {
    private final FakeIdClient ids = new FakeIdClient();

    @Test
    void eachSequenceAndKeyCountsFromOne() {
        assertEquals(1, ids.sequence("orders").nextId());
        assertEquals(2, ids.bufferedSequence("orders").nextId());
        assertEquals(1, ids.sequence("tickets").nextId("acme"));
        assertEquals(1, ids.sequence("tickets").nextId(42));
        assertEquals(2, ids.sequence("tickets").nextId("42"));
        assertEquals(1, ids.sequence("tickets").nextId("A"));
        assertEquals(2, ids.sequence("tickets").nextId('A'));
    }

    @Test
    void aCheckMovesTheSequenceBeyondFixtures() {
        ids.check("orders", 3, 40);
        assertArrayEquals(new long[] {41, 42}, ids.sequence("orders").nextIds(2));
    }

    @Test
    void aFailureLastsUntilItIsCleared() {
        ids.failWith(new IdException.Unavailable("down"));
        assertThrows(IdException.Unavailable.class, ids.sequence("orders")::nextId);
        ids.failWith(null);
        assertEquals(1, ids.sequence("orders").nextId());
    }
}
