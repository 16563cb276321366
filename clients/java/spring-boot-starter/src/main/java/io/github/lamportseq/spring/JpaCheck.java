package io.github.lamportseq.spring;

import io.github.lamportseq.Definition;
import io.github.lamportseq.FakeIdClient;
import io.github.lamportseq.IdClient;
import io.github.lamportseq.internal.HibernateGenerator;
import io.github.lamportseq.internal.Key;
import io.github.lamportseq.internal.KeyColumn;
import io.github.lamportseq.internal.Sql;
import io.github.lamportseq.internal.SqlName;
import io.github.lamportseq.spring.Report.Finding;
import io.github.lamportseq.spring.SequenceCheck.State;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.hibernate.Session;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.jdbc.ReturningWork;
import org.hibernate.persister.entity.EntityPersister;
import org.springframework.context.ApplicationContext;

/** Checks the entities of one persistence unit. */
final class JpaCheck {
    /**
     * A table that an entity may write to.
     *
     * @param sql its name in SQL
     * @param isGuess whether only its name suggests that it belongs to the entity
     * @param report receives the findings about it
     */
    private record Table(KeyColumn column, String sql, boolean isGuess, Report report) {
        CounterCheck counters(IdClient ids, Catalog catalog) {
            return new CounterCheck(ids, catalog, report, column, sql);
        }
    }

    private interface Reader {
        void read(Catalog catalog) throws SQLException;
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

    void run(UnreplacedCheck unreplaced) {
        EntityManagerFactory managers = factory;
        managers.getMetamodel().getEmbeddables()
                .forEach(type -> declarations.addMapped(type.getJavaType()));
        factory.getMappingMetamodel().forEachEntityDescriptor(entity -> {
            declarations.addMapped(entity.getMappedClass());
            columns.addAll(KeyColumn.of(entity));
        });
        Map<KeyColumn, Key> keys = new LinkedHashMap<>();
        columns.forEach(column -> declare(column).ifPresent(key -> keys.put(column, key)));
        Object client = factory.getProperties().get(HibernateGenerator.CLIENT);
        if (!keys.isEmpty() && settings.needsInMemoryDatabase(client)
                && !withConnection(JpaCheck::isInMemory)) {
            throw keys.values().iterator().next().fakeRefused();
        }
        if (!settings.check() || !(client instanceof IdClient ids)) {
            return;
        }
        keys.forEach((column, key) -> checkDeclared(ids, column, key));
        if (ids instanceof FakeIdClient) {
            return;
        }
        entries.values().forEach(EntryCheck::run);
        // If the database is down, wait for it only once.
        if (readCatalog(report, catalog -> {})) {
            for (KeyColumn column : columns) {
                readCatalog(report, catalog -> checkUndeclared(ids, catalog, column, unreplaced));
            }
        }
        if (!keys.isEmpty()) {
            readCatalog(report, unreplaced::addFenced);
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
            report.fail("key-type", wrongType.getMessage());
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
        Optional<State> state = checkTable(ids, ownTable(column), key);
        new OrderCheck(context, report, column, key.sequence()).run(state.map(State::definition));
        List<Table> others = new ArrayList<>();
        if (state.isPresent()) {
            readCatalog(report, catalog -> others.addAll(otherTables(ids, catalog, column)));
        }
        for (Table other : others) {
            if (!other.isGuess || !report.hasOutage()) {
                checkTable(ids, other, key);
            }
        }
    }

    private Optional<State> checkTable(IdClient ids, Table table, Key key) {
        Optional<State> state = checkRows(ids, table, key.sequence());
        state.ifPresent(known -> {
            if (!table.isGuess) {
                key.stored().add(known.storedAhead());
            }
            readCatalog(table.report,
                    catalog -> checkColumn(ids, catalog, table, key.sequence(), known));
        });
        return state;
    }

    private Optional<State> checkRows(IdClient ids, Table table, String sequence) {
        String name = SqlName.parse(table.sql, false).toString();
        try {
            return withConnection(connection -> {
                var rows = new SqlRows(new Sql(connection), table.sql, table.column.name());
                return new SequenceCheck(ids, table.report).check(name, sequence, rows);
            });
        } catch (RuntimeException unreadable) {
            if (!(ids instanceof FakeIdClient)) {
                table.report.fail("unreadable", "table `" + name + "` cannot be checked; fix the"
                        + " cause, or check it yourself and set lseq.check=false", unreadable);
            }
            return Optional.empty();
        }
    }

    private void checkColumn(
            IdClient ids, Catalog catalog, Table table, String sequence, State state)
            throws SQLException {
        KeyColumn column = table.column;
        SqlName name = catalog.resolve(table.sql);
        Definition definition = state.definition();
        boolean endsWithInt = state.ascends()
                ? definition.max() == Integer.MAX_VALUE
                : definition.min() == Integer.MIN_VALUE;
        if (endsWithInt && column.type() == Long.class
                && catalog.isBigint(table.sql, column.name())) {
            table.report.warn("narrow", "table `" + name + "` has a 64-bit key, but `" + sequence
                    + "` has only 32-bit IDs; when every column that stores them is a bigint, run"
                    + " `lseq alter --type bigint -- " + Report.shellQuoted(sequence) + "`");
        }
        // A database in memory cannot be fenced, and keeps no rows.
        if (isInMemory(catalog.sql.connection()) || !isWritten(catalog, name)) {
            return;
        }
        boolean isCounterUsed = columns.stream()
                .anyMatch(each -> each.table().equals(column.table()) && each.usesCounter());
        var counters = table.counters(ids, catalog).declared(sequence, state, isCounterUsed);
        if (!table.isGuess) {
            entries.putIfAbsent(sequence, new EntryCheck(ids, report, sequence, definition));
            counters.forEach(counter -> entries.get(sequence).add(catalog, name, counter));
            rowsStay |= catalog.rejectsTargetIds(name);
        }
    }

    /** Assigned keys and custom generators may take their IDs from a sequence, so they pass. */
    private void checkUndeclared(
            IdClient ids, Catalog catalog, KeyColumn column, UnreplacedCheck unreplaced)
            throws SQLException {
        // The table of an entity with @Subselect is a query.
        if (catalog instanceof JdbcCatalog || column.table().startsWith("(")) {
            return;
        }
        List<Table> tables = new ArrayList<>(List.of(ownTable(column)));
        tables.addAll(otherTables(ids, catalog, column));
        tables.removeIf(Table::isGuess);
        for (Table table : tables) {
            CounterCheck counters = table.counters(ids, catalog);
            if (column.entity().isMutable() && isWritten(catalog, catalog.resolve(table.sql))) {
                if (column.usesCounter()) {
                    counters.undeclared(rowsStay);
                }
                if (!column.entity().isAbstract()) {
                    counters.defaults(rowsStay);
                }
            }
            unreplaced.addMapped(counters.names());
        }
    }

    private Table ownTable(KeyColumn column) {
        return new Table(column, column.table(), false, report);
    }

    /** Returns the tables of the same name in other schemas, which may belong to tenants. */
    private List<Table> otherTables(IdClient ids, Catalog catalog, KeyColumn column)
            throws SQLException {
        if (SqlName.parse(column.table(), false).schema() != null) {
            return List.of();
        }
        List<Table> tables = new ArrayList<>();
        boolean multiTenant = factory.getSessionFactoryOptions().isMultiTenancyEnabled();
        SqlName own = catalog.resolve(column.table());
        for (SqlName other : catalog.inOtherSchemas(own, column.name(), multiTenant)) {
            boolean hasOwnEntity = columns.stream()
                    .anyMatch(each -> SqlName.parse(each.table(), true).equals(other));
            if (!hasOwnEntity && isWritten(catalog, other)) {
                String sql = catalog.quote(other);
                var counters = new CounterCheck(ids, catalog, report, column, sql);
                boolean isTenant =
                        (multiTenant || counters.isFenced()) && catalog.isCopy(other, own);
                Report findings = report.converting(found -> inOtherSchema(found, other, isTenant));
                tables.add(new Table(column, sql, !isTenant, findings));
            }
        }
        return tables;
    }

    private static Finding inOtherSchema(Finding found, SqlName table, boolean isTenant) {
        String exemption = "; if no entity writes to `" + table + "`, leave that table as it is,"
                + " and add it to lseq.read-only-tables";
        return isTenant
                ? new Finding(found.isFailure(), found.rule(), found.message() + exemption)
                : new Finding(false, "other-schema", "table `" + table + "` has the name of an"
                        + " entity's table, but may not be safe to fill from its sequence; if it"
                        + " belongs to a tenant, follow " + Report.GUIDES + "java.md#tenants"
                        + exemption);
    }

    private boolean isWritten(Catalog catalog, SqlName table) throws SQLException {
        return !settings.isReadOnly(table) && catalog.isWritable(table);
    }

    /** Returns whether the reader succeeded. An error is no evidence against the application. */
    private boolean readCatalog(Report findings, Reader reader) {
        try {
            return withConnection(connection -> {
                reader.read(Catalog.of(connection));
                return true;
            });
        } catch (RuntimeException unreadable) {
            findings.warn("unseen", "the catalog cannot be read, so some counters were not checked;"
                    + " fix the cause before cutover: " + unreadable);
            return false;
        }
    }

    /** Each use has its own session, because an error aborts a PostgreSQL transaction. */
    private <T> T withConnection(ReturningWork<T> work) {
        EntityManagerFactory managers = factory;
        try (EntityManager entities = managers.createEntityManager()) {
            return entities.unwrap(Session.class).doReturningWork(work);
        }
    }

    private static boolean isInMemory(Connection connection) throws SQLException {
        String url = connection.getMetaData().getURL();
        return url != null && IN_MEMORY.matcher(url).lookingAt();
    }
}
