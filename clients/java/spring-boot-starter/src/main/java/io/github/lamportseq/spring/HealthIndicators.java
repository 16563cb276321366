package io.github.lamportseq.spring;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.health.autoconfigure.contributor.ConditionalOnEnabledHealthIndicator;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** The {@code lseq} health indicator, whose interface has another package in Spring Boot 4. */
final class HealthIndicators {
    private HealthIndicators() {}

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(HealthIndicator.class)
    static final class Boot4 {
        @Bean
        @ConditionalOnEnabledHealthIndicator("lseq")
        HealthIndicator lseqHealthIndicator(IdClient ids) {
            return () -> {
                try {
                    ids.ping();
                    return Health.up().build();
                } catch (IdException failure) {
                    return Health.down(failure).build();
                }
            };
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass({
        org.springframework.boot.actuate.health.HealthIndicator.class,
        org.springframework.boot.actuate.autoconfigure.health.HealthEndpointAutoConfiguration.class
    })
    static final class Boot3 {
        @Bean
        @org.springframework.boot.actuate.autoconfigure.health.ConditionalOnEnabledHealthIndicator(
                "lseq")
        org.springframework.boot.actuate.health.HealthIndicator lseqHealthIndicator(IdClient ids) {
            return () -> {
                try {
                    ids.ping();
                    return org.springframework.boot.actuate.health.Health.up().build();
                } catch (IdException failure) {
                    return org.springframework.boot.actuate.health.Health.down(failure).build();
                }
            };
        }
    }
}
