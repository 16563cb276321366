package io.github.lamportseq;

import java.math.BigInteger;
import java.net.ProtocolException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

/** A validated response to a request with {@code format=ranges}. */
record Allocation(List<Range> ranges, boolean strict, long maxCount) {
    record Range(long first, long increment, long size) {}

    private static final Pattern INTEGER = Pattern.compile("0|-?[1-9][0-9]{0,18}");
    private static final BigInteger LARGEST_COUNT = BigInteger.valueOf(Integer.MAX_VALUE);

    long first() {
        return ranges.get(0).first();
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
                            || increment.longValue() == ranges.get(0).increment()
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

    private static BigInteger integer(Object range, String name) throws ProtocolException {
        String text = member(range, name, String.class);
        require(
                INTEGER.matcher(text).matches() && new BigInteger(text).bitLength() < Long.SIZE,
                "`" + name + "` is not a 64-bit integer");
        return new BigInteger(text);
    }

    private static <T> T member(Object json, String name, Class<T> type) throws ProtocolException {
        Object value = json instanceof Map<?, ?> object ? object.get(name) : null;
        require(type.isInstance(value), "`" + name + "` is missing or has the wrong type");
        return type.cast(value);
    }

    private static void require(boolean condition, String problem) throws ProtocolException {
        if (!condition) {
            throw new ProtocolException("invalid response: " + problem);
        }
    }
}
