package io.github.lamportseq.spring;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/** Collects what the deployment check finds, under the rules of its page in the manual. */
final class Report {
    static final String DOCS = "https://github.com/lamport-seq/lamport-seq/blob/main/docs/";
    static final String GUIDES = DOCS + "guides/";

    private static final Log LOG = LogFactory.getLog(DeploymentCheck.class);

    private final Set<String> failures = new LinkedHashSet<>();
    private final Set<String> warnings = new LinkedHashSet<>();
    private final List<Exception> causes = new ArrayList<>();
    private boolean outage;

    void fail(String rule, String message) {
        failures.add("[" + rule + "] " + message);
    }

    void fail(String rule, String message, Exception cause) {
        fail(rule, message);
        causes.add(cause);
    }

    void warn(String rule, String message) {
        warnings.add("[" + rule + "] " + message);
    }

    /** Records a request that timed out, so that the check does not wait again for each table. */
    void addOutage() {
        outage = true;
    }

    boolean hasOutage() {
        return outage;
    }

    boolean hasPassed() {
        return failures.isEmpty();
    }

    /** Logs the warnings, and throws one exception with all failures. */
    void finish() {
        warnings.forEach(LOG::warn);
        if (!failures.isEmpty()) {
            var refusal = new IllegalStateException(
                    "the deployment check of @LseqId failed:\n  " + String.join("\n  ", failures),
                    causes.isEmpty() ? null : causes.get(0));
            causes.stream().skip(1).forEach(refusal::addSuppressed);
            throw refusal;
        }
    }
}
