package keys;

import io.github.lamportseq.annotation.LseqId;
import io.github.lamportseq.spring.LseqAutoConfiguration;
import io.github.lamportseq.testing.TestStore;
import jakarta.persistence.Entity;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.GenerationType;
import jakarta.persistence.Id;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

/**
 * The base of tests that run the deployment check between the steps of a real migration. Those with
 * the tag {@code mapping} depend on Hibernate's version, so they also run with the oldest one.
 */
@Tag("migration")
@ExtendWith(OutputCaptureExtension.class)
abstract class WithMigration {
    @Entity(name = "note")
    static class Declared {
        @Id @LseqId Long id;
    }

    @Entity(name = "note")
    static class Undeclared {
        @Id @GeneratedValue(strategy = GenerationType.IDENTITY) Long id;
    }

    private static final Pattern FAILURE = Pattern.compile("(?m)^  \\[([a-z-]+)] ");
    private static final Pattern WARNING = Pattern.compile("DeploymentCheck.*?\\[([a-z-]+)] ");

    @TempDir Path directory;
    TestStore store;
    Source source;
    String url;
    ApplicationContextRunner application;
    private CapturedOutput output;

    @BeforeEach
    void serve(CapturedOutput output) throws IOException {
        this.output = output;
        store = TestStore.sqlite(directory);
        url = store.serve().url();
        application = new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(LseqAutoConfiguration.class))
                .withPropertyValues("lseq.urls=" + url, "lseq.timeout=2m");
    }

    @AfterEach
    void stop() {
        store.close();
        Optional.ofNullable(source).ifPresent(Source::close);
    }

    void createSource(String kind, String... statements) {
        source = new Source(kind, directory);
        source.execute(statements);
    }

    /** Plans and seeds a migration, with these options of {@code discover}. */
    void seed(String options) throws IOException {
        seed(options, UnaryOperator.identity());
    }

    void seed(String options, UnaryOperator<String> edit) throws IOException {
        migrate("discover --headroom 1000 " + options + " -o");
        Path plan = directory.resolve("plan.toml");
        Files.writeString(plan, edit.apply(Files.readString(plan)));
        migrate("seed --execute");
    }

    /** Runs steps that would otherwise measure the source for several seconds. */
    void steps(String... steps) throws IOException {
        for (String step : steps) {
            migrate(step + " --measure 10ms --lock-timeout 2m --execute");
        }
    }

    private void migrate(String command) throws IOException {
        List<String> arguments = new ArrayList<>(List.of(("migrate " + command).split(" ")));
        arguments.add(directory.resolve("plan.toml").toString());
        store.run(source.environment(), arguments.toArray(String[]::new));
    }

    /** Starts the application, and expects exactly these findings, as in "fails behind". */
    void assertFinds(String expected, Class<?>... entities) {
        int logged = output.getOut().length();
        Jpa.add(application, source.dataSource(), "none", entities).run(context -> {
            Throwable failure = context.getStartupFailure();
            String found = Stream.concat(
                            rules("fails ", FAILURE, String.valueOf(failure)),
                            rules("warns ", WARNING, output.getOut().substring(logged)))
                    .collect(Collectors.joining(", "));
            if (!found.equals(expected) || expected.contains("fails") != (failure != null)) {
                throw new AssertionError(
                        "expected <" + expected + ">, found <" + found + ">", failure);
            }
        });
    }

    private static Stream<String> rules(String verb, Pattern pattern, String text) {
        return pattern.matcher(text).results().map(rule -> verb + rule.group(1))
                .distinct().sorted();
    }
}
