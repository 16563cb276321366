package io.github.lamportseq.spring;

import io.github.lamportseq.Definition;
import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.internal.HibernateGenerator;
import io.github.lamportseq.internal.Key;
import io.github.lamportseq.internal.KeyColumn;
import io.github.lamportseq.internal.Sql;
import io.github.lamportseq.internal.SqlName;
import io.github.lamportseq.spring.SequenceCheck.State;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.hibernate.Session;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.jdbc.Work;
import org.hibernate.persister.entity.EntityPersister;
import org.springframework.context.ApplicationContext;

/** Checks the entities of one persistence unit. */
final class JpaCheck {
    private record StoredIds(Sql sql, String table, String column) implements SequenceCheck.Rows {
        @Override
        public long[] sample(long lastReserved) throws SQLException {
            return sql.extremes(table, column);
        }

        @Override
        public boolean contains(long id) throws SQLException {
            return sql.exists("select 1 from " + table + " t where " + column + " = ?", id);
        }
    }

    private static final Pattern IN_MEMORY =
            Pattern.compile("jdbc:(h2:mem|hsqldb:mem|derby:memory|sqlite::memory):");

    private final ApplicationContext context;
    private final Declarations declarations;
    private final LseqProperties settings;
    private final SessionFactoryImplementor factory;
    private final Report report;
    private final List<KeyColumn> columns = new ArrayList<>();
    private final Map<String, EntryCheck> entries = new LinkedHashMap<>();
    /** Whether a declared table waits for cutover to accept target IDs. */
    private boolean rowsStay;

    JpaCheck(
            ApplicationContext context,
            Declarations declarations,
            LseqProperties settings,
            EntityManagerFactory factory,
            Report report) {
        this.context = context;
        this.declarations = declarations;
        this.settings = settings;
        this.factory = factory.unwrap(SessionFactoryImplementor.class);
        this.report = report;
    }

    void run() {
        EntityManagerFactory managers = factory;
        managers.getMetamodel().getEmbeddables()
                .forEach(type -> declarations.addMapped(type.getJavaType()));
        factory.getMappingMetamodel().forEachEntityDescriptor(entity -> {
            declarations.addMapped(entity.getMappedClass());
            columns.addAll(KeyColumn.of(entity));
        });
        Object client = factory.getProperties().get(HibernateGenerator.CLIENT);
        for (KeyColumn column : columns) {
            declare(column).ifPresent(key -> {
                if (settings.needsInMemoryDatabase(client)) {
                    withConnection(connection -> {
                        if (!isInMemory(connection)) {
                            throw key.fakeRefused();
                        }
                    });
                }
                if (settings.check() && client instanceof IdClient ids) {
                    checkDeclared(ids, column, key);
                }
            });
        }
        if (settings.check() && client instanceof IdClient ids && !(ids instanceof FakeIdClient)) {
            entries.values().forEach(EntryCheck::run);
            checkUndeclared(ids);
        }
    }

    /** Records the column's declaration, and returns its key if it has a valid one. */
    private Optional<Key> declare(KeyColumn column) {
        EntityPersister entity = column.entity();
        if (!(column.generator() instanceof HibernateGenerator generator)) {
            // An entity that copies another's key may inherit @LseqId from a common superclass.
            Class<?> type = entity.getMappedClass();
            if (!Members.annotated(type, "jakarta.persistence.MapsId").isEmpty()) {
                declarations.addFilled(type, column.property());
            }
            return Optional.empty();
        }
        declarations.addFilled(entity.getMappedClass(), column.property());
        declarations.addFilled(entity.getIdentifierType().getReturnedClass(), column.property());
        try {
            return Optional.of(generator.key(column));
        } catch (IllegalStateException wrongType) {
            report.fail("no-effect", wrongType.getMessage());
            return Optional.empty();
        }
    }

    private void checkDeclared(IdClient ids, KeyColumn column, Key key) {
        var place = List.of(factory, column.table(), column.name());
        declarations.addKey(
                column.entity().getMappedClass(), column.property(), place, key, report);
        if (column.entity().isAbstract() && !column.table().equals(column.rows())) {
            // Only its subclasses have tables.
            return;
        }
        try {
            withConnection(connection -> {
                Catalog catalog = Catalog.of(connection);
                for (String table : tables(catalog, column)) {
                    checkTable(ids, catalog, column, table, key.sequence());
                }
            });
        } catch (RuntimeException unreadable) {
            if (!(ids instanceof FakeIdClient)) {
                report.fail("unreadable", "table `" + key.table() + "` cannot be checked; fix the"
                        + " cause, or check it yourself and set lseq.check=false", unreadable);
            }
        }
    }

    private void checkTable(
            IdClient ids, Catalog catalog, KeyColumn column, String table, String sequence)
            throws SQLException {
        SqlName name = catalog.resolve(table);
        var rows = new StoredIds(catalog.sql, table, column.name());
        Optional<State> state =
                new SequenceCheck(ids, report).check(name.toString(), sequence, rows);
        if (state.isEmpty()) {
            return;
        }
        Definition definition = state.get().definition();
        if (!definition.strict() && table.equals(column.table())) {
            new OrderCheck(context, report, column, sequence).run();
        }
        boolean endsWithInt = state.get().ascends()
                ? definition.max() == Integer.MAX_VALUE
                : definition.min() == Integer.MIN_VALUE;
        if (endsWithInt && column.type() == Long.class && catalog.isBigint(table, column.name())) {
            report.warn("narrow", "table `" + name + "` has a 64-bit key, but `" + sequence + "`"
                    + " has only 32-bit IDs; when every column that stores them is a bigint, run"
                    + " `lseq alter --type bigint -- '" + sequence.replace("'", "'\\''") + "'`");
        }
        // A database in memory cannot be fenced, and keeps no rows.
        if (!isInMemory(catalog.sql.connection()) && isWritten(catalog, name)) {
            entries.putIfAbsent(sequence, new EntryCheck(ids, report, sequence, definition));
            new CounterCheck(ids, catalog, report, column, table)
                    .declared(sequence, state.get(), entries.get(sequence));
            rowsStay |= catalog.rejectsTargetIds(name);
        }
    }

    /** Assigned keys and custom generators may take their IDs from a sequence, so they pass. */
    private void checkUndeclared(IdClient ids) {
        try {
            for (KeyColumn column : columns) {
                if (column.entity().isMutable()) {
                    withConnection(
                            connection -> checkUndeclared(ids, Catalog.of(connection), column));
                }
            }
        } catch (RuntimeException unreadable) {
            String message = "the tables without @LseqId cannot be checked for fences; fix the"
                    + " cause before cutover: " + unreadable;
            // An application may start without a database that is no part of the migration.
            if (columns.stream().anyMatch(each -> each.generator() instanceof HibernateGenerator)) {
                report.fail("unreadable", message, unreadable);
            } else {
                report.warn("unseen", message);
            }
        }
    }

    private void checkUndeclared(IdClient ids, Catalog catalog, KeyColumn column)
            throws SQLException {
        if (catalog instanceof JdbcCatalog) {
            return;
        }
        boolean usesCounter = column.counter().isPresent()
                || column.generator() != null && column.generator().generatedOnExecution();
        for (String table : tables(catalog, column)) {
            if (isWritten(catalog, catalog.resolve(table))) {
                var check = new CounterCheck(ids, catalog, report, column, table);
                if (usesCounter) {
                    check.undeclared(rowsStay);
                }
                if (!column.entity().isAbstract()) {
                    check.defaults(rowsStay);
                }
            }
        }
    }

    /** Returns the names in SQL of the column's table and of the same table of other tenants. */
    private List<String> tables(Catalog catalog, KeyColumn column) throws SQLException {
        List<String> tables = new ArrayList<>(List.of(column.table()));
        if (SqlName.parse(column.table(), false).schema() == null) {
            boolean multiTenant = factory.getSessionFactoryOptions().isMultiTenancyEnabled();
            SqlName own = catalog.resolve(column.table());
            for (SqlName other : catalog.tenants(own, column.name(), multiTenant)) {
                boolean hasOwnEntity = columns.stream()
                        .anyMatch(each -> SqlName.parse(each.table(), true).equals(other));
                if (!hasOwnEntity && isWritten(catalog, other)) {
                    tables.add(catalog.quote(other));
                }
            }
        }
        return tables;
    }

    private boolean isWritten(Catalog catalog, SqlName table) throws SQLException {
        var spellings = List.of(table.name(), table.toString(), table.schema() + ".*");
        return Collections.disjoint(spellings, settings.readOnlyTables())
                && catalog.isWritable(table);
    }

    /** Each use has its own session, because an error aborts a PostgreSQL transaction. */
    private void withConnection(Work work) {
        EntityManagerFactory managers = factory;
        try (EntityManager entities = managers.createEntityManager()) {
            entities.unwrap(Session.class).doWork(work);
        }
    }

    private static boolean isInMemory(Connection connection) throws SQLException {
        String url = connection.getMetaData().getURL();
        return url != null && IN_MEMORY.matcher(url).lookingAt();
    }
}
