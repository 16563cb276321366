package keys;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import io.github.lamportseq.annotation.LseqId;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.Id;
import jakarta.persistence.MappedSuperclass;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import org.hibernate.SessionFactory;
import org.hibernate.envers.AuditReaderFactory;
import org.hibernate.envers.Audited;
import org.hibernate.envers.RevisionEntity;
import org.hibernate.envers.RevisionNumber;
import org.hibernate.envers.RevisionTimestamp;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ApplicationContext;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** Tests {@code @LseqId} on the revision numbers of Hibernate Envers. */
@ExtendWith(OutputCaptureExtension.class)
class EnversIT extends WithServer {
    @MappedSuperclass
    static class Revision {
        @Id @LseqId @RevisionNumber Long id;
        @RevisionTimestamp long stamp;
    }

    @Entity(name = "buffered_revision")
    @RevisionEntity
    static class BufferedRevision extends Revision {}

    @Entity(name = "descending_revision")
    @RevisionEntity
    static class DescendingRevision extends Revision {}

    @Entity(name = "strict_revision")
    @RevisionEntity
    static class StrictRevision extends Revision {}

    @Entity(name = "page")
    @Audited
    static class Page {
        @Id String name = "home";
        String text;
    }

    private final DriverManagerDataSource database =
            new DriverManagerDataSource("jdbc:h2:mem:" + UUID.randomUUID() + ";DB_CLOSE_DELAY=-1");

    private ApplicationContextRunner applicationWith(Class<? extends Revision> revision) {
        return Jpa.add(application(), database, "update", revision, Page.class);
    }

    private static SessionFactory sessions(ApplicationContext application) {
        return application.getBean(EntityManagerFactory.class).unwrap(SessionFactory.class);
    }

    private static void edit(ApplicationContext application, String text) {
        var page = new Page();
        page.text = text;
        sessions(application).inTransaction(session -> session.merge(page));
    }

    @Test
    void aSequenceThatIsNotStrictPreventsStartup() throws IOException {
        store.run("create", "buffered_revision");
        assertRefused(applicationWith(BufferedRevision.class), "[revisions] Envers would return");
    }

    @Test
    void aDescendingSequencePreventsStartup() throws IOException {
        store.run("create", "descending_revision", "--strict", "--increment=-1");
        assertRefused(applicationWith(DescendingRevision.class), "[revisions] Envers would return");
    }

    @Test
    void aStrictSequenceOrdersTheEditsOfTwoInstancesAndServers(CapturedOutput output)
            throws IOException {
        store.run("create", "strict_revision", "--strict");
        var application = applicationWith(StrictRevision.class);
        var withOtherServer = application.withPropertyValues("lseq.urls=" + serveAnother());

        application.run(first -> withOtherServer.run(second -> {
            edit(first, "one");
            edit(second, "two");
            edit(first, "three");
            sessions(second).inTransaction(session -> {
                var history = AuditReaderFactory.get(session);
                assertEquals(List.of(1L, 2L, 3L), history.getRevisions(Page.class, "home"));
                assertEquals("three", history.find(Page.class, "home", Long.MAX_VALUE).text);
            });
        }));
        assertThat(output).doesNotContain("[order]");
    }

    @Test
    void theFakeCausesOnlyAWarning(CapturedOutput output) {
        applicationWith(BufferedRevision.class)
                .withPropertyValues("lseq.fake=true")
                .run(context -> assertNull(context.getStartupFailure()));
        assertThat(output).contains("[order] Envers, through keys.EnversIT$BufferedRevision");
    }
}
