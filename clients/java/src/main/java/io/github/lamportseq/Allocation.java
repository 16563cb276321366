package io.github.lamportseq;

import static io.github.lamportseq.Json.integer;
import static io.github.lamportseq.Json.member;
import static io.github.lamportseq.Response.require;

import java.math.BigInteger;
import java.net.ProtocolException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.LongStream;

/** A validated response to a request with {@code format=ranges}. */
record Allocation(List<Range> ranges, boolean strict, long maxCount) {
    record Range(long first, long increment, long size) {
        long id(long index) {
            // The product may overflow, but the sum is within the range and therefore exact.
            return first + index * increment;
        }
    }

    private static final BigInteger LARGEST_COUNT = BigInteger.valueOf(Integer.MAX_VALUE);

    long first() {
        return ranges.getFirst().first();
    }

    long[] ids() {
        return ranges.stream()
                .flatMapToLong(range -> LongStream.range(0, range.size()).map(range::id))
                .toArray();
    }

    /** Parses a response, which must hold exactly {@code count} distinct IDs in order. */
    static Allocation parse(String body, long count) throws ProtocolException {
        Object json = Json.parse(body);
        List<Range> ranges = new ArrayList<>();
        BigInteger previous = null;
        long missing = count;
        for (Object range : member(json, "ranges", List.class)) {
            BigInteger first = integer(range, "first");
            BigInteger last = integer(range, "last");
            BigInteger increment = integer(range, "increment");
            require(increment.signum() != 0, "an increment is 0");
            BigInteger[] steps = last.subtract(first).divideAndRemainder(increment);
            require(steps[0].signum() >= 0 && steps[1].signum() == 0, "a range is inconsistent");
            require(steps[0].compareTo(BigInteger.valueOf(missing)) < 0, "there are too many IDs");
            require(
                    previous == null
                            || increment.longValue() == ranges.getFirst().increment()
                                    && first.compareTo(previous) == increment.signum(),
                    "the ranges are out of order");
            long size = steps[0].longValue() + 1;
            ranges.add(new Range(first.longValue(), increment.longValue(), size));
            previous = last;
            missing -= size;
        }
        require(missing == 0, "there are too few IDs");
        String maxCount = member(json, "max_count", Json.Number.class).text();
        require(maxCount.matches("[1-9][0-9]{0,19}"), "`max_count` is not a positive integer");
        return new Allocation(
                List.copyOf(ranges),
                member(json, "strict", Boolean.class),
                new BigInteger(maxCount).min(LARGEST_COUNT).longValue());
    }
}
