package io.github.lamportseq.spring;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.UnaryOperator;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/**
 * Collects what the deployment check finds, under the rules of its page in the manual. A failure
 * needs evidence of a collision, a wrong result or a failing insert. Anything less is a warning.
 */
record Report(
        Set<Finding> findings,
        List<Exception> causes,
        AtomicBoolean outage,
        UnaryOperator<Finding> conversion) {
    static final String DOCS = "lamport-seq/docs/";
    static final String GUIDES = DOCS + "guides/";

    record Finding(boolean isFailure, String rule, String message) {
        @Override
        public String toString() {
            return "[" + rule + "] " + message;
        }
    }

    private static final Log LOG = LogFactory.getLog(DeploymentCheck.class);

    Report() {
        this(new LinkedHashSet<>(), new ArrayList<>(), new AtomicBoolean(), finding -> finding);
    }

    /** Quotes an argument of a suggested command. */
    static String shellQuoted(String argument) {
        return "'" + argument.replace("'", "'\\''") + "'";
    }

    /** Returns a view of this report that converts each finding before it is added. */
    Report converting(UnaryOperator<Finding> conversion) {
        return new Report(findings, causes, outage, conversion);
    }

    void fail(String rule, String message) {
        findings.add(conversion.apply(new Finding(true, rule, message)));
    }

    void fail(String rule, String message, Exception cause) {
        fail(rule, message);
        if (!hasPassed()) {
            causes.add(cause);
        }
    }

    void warn(String rule, String message) {
        findings.add(conversion.apply(new Finding(false, rule, message)));
    }

    /** Records a request that timed out, so that the check does not wait again for each table. */
    void addOutage() {
        outage.set(true);
    }

    boolean hasOutage() {
        return outage.get();
    }

    boolean hasPassed() {
        return findings.stream().noneMatch(Finding::isFailure);
    }

    /** Logs the warnings, and throws one exception with all failures. */
    void finish() {
        findings.stream().filter(finding -> !finding.isFailure()).forEach(LOG::warn);
        if (!hasPassed()) {
            List<String> failures =
                    findings.stream().filter(Finding::isFailure).map(Finding::toString).toList();
            var refusal = new IllegalStateException(
                    "the deployment check of @LseqId failed:\n  " + String.join("\n  ", failures),
                    causes.isEmpty() ? null : causes.getFirst());
            causes.stream().skip(1).forEach(refusal::addSuppressed);
            throw refusal;
        }
    }
}
