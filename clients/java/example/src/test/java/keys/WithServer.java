package keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.lamportseq.spring.LseqAutoConfiguration;
import io.github.lamportseq.testing.TestStore;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;

/** The base of tests that start small applications with the starter and a real server. */
abstract class WithServer {
    static TestStore store;
    static String url;
    private static Path password;

    @BeforeAll
    static void serve(@TempDir Path directory) throws IOException {
        store = TestStore.sqlite(directory);
        password = Files.writeString(directory.resolve("password"), "secret");
        url = serveAnother();
    }

    /** Starts a server of the same store, and returns its URL. */
    static String serveAnother() throws IOException {
        return store.serve("--password-file", password.toString()).url();
    }

    @AfterAll
    static void stop() {
        store.close();
    }

    static ApplicationContextRunner application() {
        return new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(LseqAutoConfiguration.class))
                .withPropertyValues(
                        "lseq.urls=" + url + "," + url, "lseq.password=secret", "lseq.timeout=2m");
    }

    static void assertRefused(ApplicationContextRunner application, String reason) {
        application.run(context ->
                assertThat(context).getFailure().hasStackTraceContaining(reason));
    }
}
