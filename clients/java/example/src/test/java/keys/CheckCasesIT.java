package keys;

import io.github.lamportseq.IdClient;
import io.github.lamportseq.annotation.LseqId;
import io.github.lamportseq.testing.TestStore;
import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.OneToMany;
import jakarta.persistence.OrderBy;
import jakarta.persistence.Table;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.hibernate.annotations.Generated;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/** Runs the cases of {@code clients/check-cases.csv}, which the Django integration shares. */
class CheckCasesIT extends WithMigration {
    @Entity(name = "memo")
    static class Memo {
        @Id @LseqId("note") Long id;
    }

    @Entity(name = "note")
    static class OfEachTenant {
        @Id @LseqId("public.note") Long id;
    }

    @Entity(name = "draft")
    @Table(name = "note")
    static class Draft {
        @Id @LseqId("draft") Long id;
    }

    @Entity(name = "note")
    static class NotOnTheKey {
        @Id Long id;
        @LseqId Long number;
    }

    @Entity(name = "note")
    static class SuppliedRef {
        @Id @LseqId Long id;
        String ref;
    }

    @Entity(name = "note")
    static class GeneratedRef {
        @Id @LseqId Long id;
        @Generated String ref;
    }

    @Entity(name = "folder")
    static class Folder {
        @Id String name;
        @OneToMany @OrderBy("id desc") List<Declared> notes;
    }

    private static final Set<String> FAILURES =
            Set.of("missing", "behind", "two-sequences", "undeclared", "open-counter", "ignored");

    static Stream<Arguments> cases() throws IOException {
        return Files.readAllLines(Path.of(TestStore.variable("LSEQ_CHECK_CASES"))).stream()
                .skip(1)
                .map(line -> Arguments.of((Object[]) line.split(",", -1)));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("cases")
    void theCheckFindsExactlyTheRule(String name, String rule) throws IOException {
        createSource("POSTGRES", "CREATE TABLE note (id serial PRIMARY KEY)");
        prepare(name);
        String verb = FAILURES.contains(rule) ? "fails " : "warns ";
        assertFinds(rule.isEmpty() ? "" : verb + rule, entities(name).toArray(Class<?>[]::new));
    }

    @Test
    @Tag("mapping")
    void anotherColumnCallsAMariaDbSequence() throws IOException {
        createSource("MARIADB", "CREATE SEQUENCE ref_no", "CREATE TABLE note (id bigint"
                + " AUTO_INCREMENT PRIMARY KEY, ref bigint DEFAULT nextval(ref_no))");
        seed("--rows stay", plan -> plan.replaceFirst("\"\\w+\\.note\\.id\" =", "note ="));
        steps("fence");
        assertFinds("fails undeclared, warns fenced", Declared.class);
        steps("cutover");
        assertFinds("fails undeclared", Declared.class);
        assertFinds("", SuppliedRef.class);
    }

    private static List<Class<?>> entities(String name) {
        if (name.startsWith("other entry")) {
            return List.of(Declared.class, Memo.class);
        }
        return switch (name) {
            case "second table of a sequence is ahead" -> List.of(Declared.class, Memo.class);
            case "tenants have separate entries" -> List.of(OfEachTenant.class);
            case "sequence was created beside the entry",
                    "entry was renamed and another sequence has its name" -> List.of(Draft.class);
            case "other column is supplied" -> List.of(SuppliedRef.class);
            case "other column is mapped as generated" -> List.of(GeneratedRef.class);
            case "other column is in rows that move" -> List.of(Undeclared.class);
            case "field has two sequences" -> List.of(Declared.class, Draft.class);
            case "declaration has no effect" -> List.of(NotOnTheKey.class);
            case "sorted by a buffered key", "sorted by a strict key" ->
                    List.of(Declared.class, Folder.class);
            default -> List.of(name.startsWith("undeclared") ? Undeclared.class : Declared.class);
        };
    }

    private void prepare(String name) throws IOException {
        switch (name) {
            case "undeclared table is not fenced", "sequence does not exist",
                    "declaration has no effect" -> {}
            case "declared table is fenced", "undeclared table is fenced",
                    "sorted by a buffered key" -> migrate("fence");
            case "declared table is closed", "undeclared table is closed" ->
                    migrate("fence", "cutover");
            case "declared table was extended" ->
                    migrate("fence", "extend --only note --headroom 5000");
            case "declared table is seeded but not fenced" -> migrate();
            case "declared table has no counter" -> replaceCounter();
            case "new table has its own counter" -> store.run("create", "note");
            case "declared table has a fence of the first release" -> {
                migrate("fence");
                source.execute("COMMENT ON SEQUENCE note_id_seq IS NULL");
            }
            case "undeclared fenced table is listed as read-only" -> {
                migrate("fence");
                application = application.withPropertyValues("lseq.read-only-tables=note");
            }
            case "other column is unmapped", "other column is mapped as generated",
                    "other column is supplied" -> fenceOtherColumn("stay");
            case "other column is in rows that move" -> fenceOtherColumn("move");
            case "other column is in a read-only table" -> {
                fenceOtherColumn("stay");
                application = application.withPropertyValues("lseq.read-only-tables=note");
            }
            case "other column was rolled back" -> {
                fenceOtherColumn("stay");
                store.run(source.environment(), "migrate", "rollback", "--only=ref_no", "--execute",
                        directory.resolve("plan.toml").toString());
            }
            case "other column is a closed identity" -> {
                source.execute("ALTER TABLE note ADD ref int GENERATED BY DEFAULT AS IDENTITY");
                fenceRenamed("\"public.note.id\"", "note");
                steps("cutover");
            }
            case "rows are beyond the sequence" -> {
                migrate("fence");
                source.execute("INSERT INTO note VALUES (1000000000)");
            }
            case "rows are inside a block of the server" -> {
                replaceCounter();
                try (IdClient ids = IdClient.builder(url).timeout(Duration.ofMinutes(2)).build()) {
                    long next = ids.sequence("note").nextId() + 1;
                    ids.check("note", next);
                    source.execute("INSERT INTO note VALUES (" + next + ")");
                }
            }
            case "second table of a sequence is ahead" -> {
                migrate("fence");
                source.execute("CREATE TABLE memo AS SELECT 1000000000 AS id");
            }
            case "table of another tenant is ahead" -> {
                migrate("fence");
                source.execute(
                        "CREATE SCHEMA acme", "CREATE TABLE acme.note AS SELECT 1000000000 AS id");
            }
            case "audit table has the same name" -> {
                migrate("fence");
                source.execute("CREATE SCHEMA audit",
                        "CREATE TABLE audit.note (id serial PRIMARY KEY, note_id int)");
            }
            case "unmapped table is fenced" -> {
                source.execute("CREATE TABLE jobs (id serial PRIMARY KEY)");
                migrate("fence");
            }
            case "declared table has lost its fence" -> {
                migrate("fence");
                source.execute("ALTER SEQUENCE note_id_seq NO MAXVALUE");
            }
            case "tenants have separate entries" -> {
                source.execute("CREATE SCHEMA acme CREATE TABLE note (id serial PRIMARY KEY)");
                migrate("fence");
            }
            case "other entry is fenced" -> fenceTwoEntries("memo");
            case "other entry is exhausted" -> {
                fenceTwoEntries("memo");
                source.execute("SELECT setval('memo_id_seq', 1000)");
            }
            case "other entry was renamed" -> {
                source.execute("INSERT INTO note DEFAULT VALUES");
                fenceTwoEntries("memos");
            }
            case "other entry is the only open one" -> {
                fenceTwoEntries("memo");
                steps("cutover --only note");
            }
            case "other entry is closed" -> {
                fenceTwoEntries("memo");
                steps("cutover --only memo");
            }
            case "other entry was closed by an earlier release" -> {
                fenceTwoEntries("memo");
                source.execute(
                        "ALTER SEQUENCE memo_id_seq MAXVALUE 2", "SELECT setval('memo_id_seq', 2)");
            }
            case "sequence was created beside the entry" -> {
                migrate("fence");
                store.run("create", "draft", "--start=5000");
            }
            case "entry was renamed and another sequence has its name" -> {
                fenceRenamed("note", "draft");
                store.run("create", "note", "--start=1001");
            }
            case "field has two sequences" -> {
                replaceCounter();
                store.run("create", "draft");
            }
            case "sorted by a strict key" -> {
                seed("--rows stay --strict note");
                steps("fence");
            }
            case "column was widened" -> {
                migrate("fence");
                source.execute("ALTER TABLE note ALTER id TYPE bigint");
            }
            default -> throw new AssertionError("unknown case: " + name);
        }
    }

    private void migrate(String... steps) throws IOException {
        source.execute("INSERT INTO note DEFAULT VALUES");
        seed("--rows stay");
        steps(steps);
    }

    private void fenceOtherColumn(String rows) throws IOException {
        source.execute("CREATE SEQUENCE ref_no",
                "ALTER TABLE note ADD ref text DEFAULT 'EV-' || nextval('ref_no')");
        seed("--independent ref_no --rows " + rows);
        steps("fence");
    }

    private void fenceTwoEntries(String other) throws IOException {
        source.execute("CREATE TABLE memo (id serial PRIMARY KEY)");
        fenceRenamed("memo", other);
    }

    private void fenceRenamed(String entry, String name) throws IOException {
        seed("--rows stay", plan -> plan.replace(entry + " =", name + " ="));
        steps("fence");
    }

    private void replaceCounter() throws IOException {
        source.execute("ALTER TABLE note ALTER id DROP DEFAULT");
        store.run("create", "note");
    }
}
