package io.github.lamportseq;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.lamportseq.Allocation.Range;
import java.net.ProtocolException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class AllocationTest {
    private final Random random = new Random(40);

    static String range(Object first, Object last, Object increment) {
        return "{\"first\":\"" + first + "\",\"last\":\"" + last + "\",\"increment\":\"" + increment
                + "\"}";
    }

    private static String range(Range range) {
        long last = range.first() + (range.size() - 1) * range.increment();
        return range(range.first(), last, range.increment());
    }

    static String body(String ranges) {
        return "{\"ranges\":[" + ranges + "],\"strict\":false,\"max_count\":10000}";
    }

    private static String body(List<Range> ranges) {
        return body(ranges.stream().map(AllocationTest::range).collect(Collectors.joining(",")));
    }

    private static long count(List<Range> ranges) {
        return ranges.stream().mapToLong(Range::size).sum();
    }

    private List<Range> randomRanges() {
        long increment = random.nextLong(1, 10) * (random.nextBoolean() ? 1 : -1);
        long next = random.nextLong() >> random.nextInt(1, 64);
        List<Range> ranges = new ArrayList<>();
        for (int left = random.nextInt(1, 4); left > 0; left--) {
            long size = random.nextLong(1, 20);
            ranges.add(new Range(next, increment, size));
            next += (size + random.nextInt(3)) * increment;
        }
        return ranges;
    }

    @Test
    void validResponsesRoundTripOnlyWithTheRequestedCount() throws ProtocolException {
        for (int i = 0; i < 1000; i++) {
            List<Range> ranges = randomRanges();
            String body = body(ranges);
            long count = count(ranges);
            assertEquals(new Allocation(ranges, false, 10000), Allocation.parse(body, count));
            assertThrows(ProtocolException.class, () -> Allocation.parse(body, count + 1));
            assertThrows(ProtocolException.class, () -> Allocation.parse(body, count - 1));
        }
    }

    @Test
    void everyTruncationIsRejected() {
        for (int i = 0; i < 100; i++) {
            List<Range> ranges = randomRanges();
            String body = body(ranges);
            long count = count(ranges);
            for (int length = 0; length < body.length(); length++) {
                String prefix = body.substring(0, length);
                assertThrows(ProtocolException.class, () -> Allocation.parse(prefix, count));
            }
        }
    }

    /** Changing one character leaves either an invalid response or the same IDs. */
    @Test
    void aCorruptedResponseNeverYieldsOtherIds() {
        String alphabet = "0123456789-+.eE\"\\,:[]{} \0\u0661tfn";
        int rejected = 0;
        for (int i = 0; i < 20_000; i++) {
            List<Range> ranges = randomRanges();
            StringBuilder body = new StringBuilder(body(ranges));
            int at = random.nextInt(body.length());
            char character = alphabet.charAt(random.nextInt(alphabet.length()));
            switch (random.nextInt(3)) {
                case 0 -> body.insert(at, character);
                case 1 -> body.setCharAt(at, character);
                default -> body.deleteCharAt(at);
            }
            try {
                Allocation parsed = Allocation.parse(body.toString(), count(ranges));
                assertEquals(ids(ranges), ids(parsed.ranges()), body::toString);
            } catch (ProtocolException expected) {
                rejected++;
            }
        }
        assertTrue(rejected > 15_000, "only " + rejected + " were rejected");
    }

    private static List<Long> ids(List<Range> ranges) {
        return ranges.stream()
                .map(Block::new)
                .flatMap(block -> LongStream.range(0, block.size()).mapToObj(block::id))
                .toList();
    }

    @ParameterizedTest
    @CsvSource({
        "1,2,0", "2,1,1", "1,2,-1", "1,4,2", "+1,2,1", "01,2,1", "1.0,2,1", "\u0661,2,1", ",2,1",
        "9223372036854775807,9223372036854775808,1", "-9223372036854775808,9223372036854775807,1",
        "9223372036854775807,-9223372036854775808,1",
    })
    void inconsistentRangesAreRejected(String first, String last, String increment) {
        String body = body(range(first, last, increment));
        assertThrows(ProtocolException.class, () -> Allocation.parse(body, 2));
    }

    @Test
    void overlappingRangesAreRejected() {
        for (String second : List.of(range(2, 3, 1), range(0, 1, 1), range(1, 0, -1))) {
            String body = body(range(1, 2, 1) + "," + second);
            assertThrows(ProtocolException.class, () -> Allocation.parse(body, 4));
        }
    }

    @Test
    void aRangeCanSpanMoreThanHalfOfAllIntegers() throws ProtocolException {
        String body = body(range(Long.MIN_VALUE, Long.MAX_VALUE - 1, Long.MAX_VALUE));
        assertEquals(
                List.of(Long.MIN_VALUE, -1L, Long.MAX_VALUE - 1),
                ids(Allocation.parse(body, 3).ranges()));
    }

    @Test
    void unknownMembersAreIgnored() throws ProtocolException {
        String body = "{ \"new\": [null, -1.5e3, {}],\n" + body(range(7, 7, 1)).substring(1);
        assertEquals(7, Allocation.parse(body, 1).first());
    }

    @Test
    void escapesAreDecoded() throws ProtocolException {
        assertEquals(Map.of("a", "\"\\/\n\u00e9"), Json.parse("{\"a\":\"\\\"\\\\\\/\\n\\u00e9\"}"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"{\"a\":1,\"a\":2}", "[1,]", "[,1]", "{,}", "[1 2]", "{}{}", "\"\\x\""})
    void malformedJsonIsRejected(String text) {
        assertThrows(ProtocolException.class, () -> Json.parse(text));
    }

    @Test
    void deepNestingDoesNotOverflowTheStack() {
        assertThrows(ProtocolException.class, () -> Json.parse("[".repeat(100_000)));
    }
}
