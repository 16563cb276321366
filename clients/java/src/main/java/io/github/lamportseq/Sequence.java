package io.github.lamportseq;

import java.time.LocalDate;
import java.util.UUID;
import java.util.stream.LongStream;

/**
 * A source of unique IDs, safe to share between threads.
 *
 * <p>A call that throws {@link IdException} has issued no ID, and repeating it can only leave a
 * gap. Never fall back to an ID from elsewhere.
 */
public interface Sequence {
    /**
     * Issues an ID.
     *
     * @return an ID that no other call returns
     */
    long nextId();

    /**
     * Issues the next number of one key of a per-key sequence.
     *
     * @param key the key, which is used as written
     * @return a number that no other call returns for this key
     */
    long nextId(String key);

    /**
     * Issues the next number of an integer key.
     *
     * @param key the key, which is spelled like {@code 42}
     * @return a number that no other call returns for this key
     */
    default long nextId(long key) {
        return nextId(Long.toString(key));
    }

    /**
     * Issues the next number of a one-character key, which would otherwise be widened to an integer.
     *
     * @param key the key, which is the same as the string of that character
     * @return a number that no other call returns for this key
     */
    default long nextId(char key) {
        return nextId(String.valueOf(key));
    }

    /**
     * Issues the next number of a UUID key.
     *
     * @param key the key, which is spelled in lowercase with hyphens
     * @return a number that no other call returns for this key
     */
    default long nextId(UUID key) {
        return nextId(key.toString());
    }

    /**
     * Issues the next number of a date key.
     *
     * @param key a date in the years 1 to 9999, which is spelled like {@code 2027-01-31}
     * @return a number that no other call returns for this key
     */
    default long nextId(LocalDate key) {
        if (key.getYear() < 1 || key.getYear() > 9999) {
            throw new IdException.InvalidRequest(
                    "the key " + key + " is out of range; use a date in the years 1 to 9999");
        }
        return nextId(key.toString());
    }

    /**
     * Issues several IDs with one request, or none. They need not be consecutive.
     *
     * @param count from 0 to the server's {@code --ids-per-call}, which is 10,000 by default
     * @return IDs that no other call returns, in the sequence's order
     */
    default long[] nextIds(int count) {
        return LongStream.generate(this::nextId).limit(count).toArray();
    }

    /**
     * Issues several numbers of one key with one request, or none.
     *
     * @param key the key, which is used as written
     * @param count from 0 to the server's {@code --ids-per-call}, which is 10,000 by default
     * @return numbers that no other call returns for this key, in the sequence's order
     */
    default long[] nextIds(String key, int count) {
        return LongStream.generate(() -> nextId(key)).limit(count).toArray();
    }
}
