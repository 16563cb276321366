package io.github.lamportseq.spring;

import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.context.ApplicationContext;

/** Compares the code with its databases and sequences, once schema migrations have run. */
record DeploymentCheck(
        ApplicationContext context, Declarations declarations, LseqProperties settings)
        implements SmartInitializingSingleton {
    /** A framework in which the starter fills keys. */
    interface Mapper {
        /** Adds the framework's keys to the declarations, and checks their tables. */
        void check(Report report);
    }

    @Override
    public void afterSingletonsInstantiated() {
        var report = new Report();
        context.getBeanProvider(Mapper.class).forEach(mapper -> mapper.check(report));
        if (settings.check()) {
            new AnnotationCheck(context, declarations, report).run();
        }
        report.finish();
    }
}
