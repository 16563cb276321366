package io.github.lamportseq.spring;

import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdClient;
import org.springframework.boot.SpringBootVersion;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.util.ClassUtils;

/**
 * Configures an {@link IdClient} from the {@code lseq} properties, unless the application defines
 * one, and makes {@link io.github.lamportseq.annotation.LseqId} use it.
 */
@AutoConfiguration
@EnableConfigurationProperties(LseqProperties.class)
@Import({
    JpaConfiguration.class,
    CassandraConfiguration.class,
    CassandraConfiguration.Reactive.class,
    HealthIndicators.Boot3.class,
    HealthIndicators.Boot4.class
})
public final class LseqAutoConfiguration {
    LseqAutoConfiguration() {
        String boot = SpringBootVersion.getVersion();
        if (boot.matches("(2|3\\.[0-4])\\..*")) {
            throw new IllegalStateException("lamport-seq-spring-boot-starter does not support"
                    + " Spring Boot " + boot + "; upgrade to 3.5 or later, or use IdClient alone");
        }
    }

    @Bean
    Declarations lseqDeclarations() {
        return new Declarations();
    }

    @Bean
    DeploymentCheck lseqDeploymentCheck(
            ApplicationContext context, Declarations declarations, LseqProperties properties) {
        return new DeploymentCheck(context, declarations, properties);
    }

    @Bean
    @ConditionalOnMissingBean(IdClient.class)
    @ConditionalOnProperty(name = "lseq.fake", havingValue = "true")
    FakeIdClient lseqFakeClient(ApplicationContext context) {
        String marker = "org.springframework.test.context.TestContext";
        if (!ClassUtils.isPresent(marker, context.getClassLoader())) {
            throw new IllegalStateException("lseq.fake is set outside a test, where it would issue"
                    + " duplicates; move it to src/test/resources/config/application.properties");
        }
        return new FakeIdClient();
    }

    @Bean
    @ConditionalOnMissingBean
    @ConditionalOnProperty(name = "lseq.fake", havingValue = "false", matchIfMissing = true)
    IdClient lseqClient(LseqProperties properties) {
        return properties.client();
    }
}
