package io.github.lamportseq;

import java.lang.management.ManagementFactory;

/** Detects a process that may be copied, and whose copies would all issue its buffered IDs. */
final class Snapshots {
    private static final String OPTIONS = "-XX:(CRaCCheckpointTo=.*|\\+EnableCRIUSupport)";

    private Snapshots() {}

    static boolean areAnnounced() {
        return "snap-start".equals(System.getenv("AWS_LAMBDA_INITIALIZATION_TYPE"))
                || ModuleLayer.boot().findModule("java.management").isPresent()
                        && ManagementFactory.getRuntimeMXBean().getInputArguments().stream()
                                .anyMatch(option -> option.matches(OPTIONS));
    }
}
