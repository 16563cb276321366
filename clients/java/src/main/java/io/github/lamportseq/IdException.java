package io.github.lamportseq;

/**
 * A failure to get an ID. The subclass tells what to do next. This class itself is thrown for other
 * failures that a retry cannot fix, such as a store that rejects the server's request.
 */
public class IdException extends RuntimeException {
    private static final long serialVersionUID = 1;

    /**
     * Creates the exception.
     *
     * @param message what was wrong and what to do next
     */
    public IdException(String message) {
        super(message);
    }

    /** No server gave a valid answer in time. This is the only failure that is worth retrying. */
    public static class Unavailable extends IdException {
        private static final long serialVersionUID = 1;

        /**
         * Creates the exception.
         *
         * @param message what was wrong and what to do next
         */
        public Unavailable(String message) {
            super(message);
        }
    }

    /** No server has a certificate that the client trusts. Retries fail until that is fixed. */
    public static final class UntrustedCertificate extends Unavailable {
        private static final long serialVersionUID = 1;

        /**
         * Creates the exception.
         *
         * @param message what was wrong and what to do next
         */
        public UntrustedCertificate(String message) {
            super(message);
        }
    }

    /** The sequence was dropped, or has stopped to prevent duplicates. An operator must act. */
    public static final class Stopped extends IdException {
        private static final long serialVersionUID = 1;

        /**
         * Creates the exception.
         *
         * @param message what was wrong and what to do next
         */
        public Stopped(String message) {
            super(message);
        }
    }

    /** The sequence has no IDs left within its bounds. */
    public static final class Exhausted extends IdException {
        private static final long serialVersionUID = 1;

        /**
         * Creates the exception.
         *
         * @param message what was wrong and what to do next
         */
        public Exhausted(String message) {
            super(message);
        }
    }

    /** The sequence does not exist, or the server does not serve it. */
    public static final class NotFound extends IdException {
        private static final long serialVersionUID = 1;

        /**
         * Creates the exception.
         *
         * @param message what was wrong and what to do next
         */
        public NotFound(String message) {
            super(message);
        }
    }

    /** The password is missing or wrong. */
    public static final class Unauthorized extends IdException {
        private static final long serialVersionUID = 1;

        /**
         * Creates the exception.
         *
         * @param message what was wrong and what to do next
         */
        public Unauthorized(String message) {
            super(message);
        }
    }

    /** The request is invalid, for example because a per-key sequence was used without a key. */
    public static final class InvalidRequest extends IdException {
        private static final long serialVersionUID = 1;

        /**
         * Creates the exception.
         *
         * @param message what was wrong and what to do next
         */
        public InvalidRequest(String message) {
            super(message);
        }
    }
}
