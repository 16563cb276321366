package io.github.lamportseq.internal;

import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.hibernate.boot.model.relational.QualifiedName;
import org.hibernate.generator.Generator;
import org.hibernate.generator.OnExecutionGenerator;
import org.hibernate.id.CompositeNestedGeneratedValueGenerator;
import org.hibernate.id.CompositeNestedGeneratedValueGenerator.GenerationPlan;
import org.hibernate.id.enhanced.SequenceStyleGenerator;
import org.hibernate.id.enhanced.TableGenerator;
import org.hibernate.mapping.Component.ValueGenerationPlan;
import org.hibernate.metamodel.mapping.BasicValuedModelPart;
import org.hibernate.metamodel.mapping.CompositeIdentifierMapping;
import org.hibernate.persister.entity.EntityPersister;
import org.hibernate.type.CompositeType;

/** An entity's key, or a generated part of its composite key, as Hibernate maps it. */
public record KeyColumn(
        EntityPersister entity, String property, BasicValuedModelPart part, Generator generator) {
    /** Returns the key columns of an entity. */
    public static List<KeyColumn> of(EntityPersister entity) {
        List<KeyColumn> columns = new ArrayList<>();
        Generator generator = entity.getGenerator();
        // A joined subclass only copies the root's key, perhaps into columns with other names.
        var key = entity.getRootEntityDescriptor().getIdentifierMapping();
        if (key instanceof BasicValuedModelPart id) {
            columns.add(new KeyColumn(entity, entity.getIdentifierPropertyName(), id, generator));
        } else if (key instanceof CompositeIdentifierMapping id
                && generator instanceof CompositeNestedGeneratedValueGenerator composite) {
            String[] properties = ((CompositeType) entity.getIdentifierType()).getPropertyNames();
            var type = CompositeNestedGeneratedValueGenerator.class;
            for (Object each : (List<?>) field(type, composite, "generationPlans")) {
                var plan = (GenerationPlan) each;
                String property = properties[plan.getPropertyIndex()];
                if (id.getPartMappingType().findAttributeMapping(property)
                        instanceof BasicValuedModelPart part) {
                    columns.add(new KeyColumn(entity, property, part, generatorOf(plan)));
                }
            }
        }
        return columns;
    }

    /** Returns the column's name in SQL. */
    public String name() {
        return part.getSelectionExpression();
    }

    /** Returns the table's name in SQL. An abstract entity's table may not exist. */
    public String table() {
        return entity.getIdentifierTableDetails().getTableName();
    }

    /** Returns the table, or the union of tables, with the rows of the whole hierarchy. */
    public String rows() {
        return entity.getRootEntityDescriptor().getIdentifierMapping().getSelectable(0)
                .getContainingTableExpression();
    }

    /** Returns the property's type, which is boxed if it is primitive. */
    public Class<?> type() {
        return part.getJavaType().getJavaTypeClass();
    }

    /** Returns whether the entity's inserts take the key from a counter in the database. */
    public boolean usesCounter() {
        return entity.isMutable()
                && (counter().isPresent() || generator != null && generator.generatedOnExecution());
    }

    /** Returns the name in SQL of the sequence or counter table that Hibernate calls. */
    public Optional<String> counter() {
        QualifiedName name = switch (generator) {
            case SequenceStyleGenerator sequence ->
                    sequence.getDatabaseStructure().getPhysicalName();
            case TableGenerator table ->
                    (QualifiedName) field(TableGenerator.class, table, "physicalTableName");
            case null, default -> null;
        };
        return Optional.ofNullable(name)
                .map(entity.getFactory().getSqlStringGenerationContext()::format);
    }

    /** Returns the entity's key columns, and the columns for which its inserts have a value. */
    public Set<String> suppliedColumns() {
        Set<String> names = new TreeSet<>(String.CASE_INSENSITIVE_ORDER);
        entity.getRootEntityDescriptor().getIdentifierMapping().forEachSelectable((index, column) ->
                names.add(SqlName.parse(column.getSelectionExpression(), false).name()));
        entity.forEachAttributeMapping(attribute -> attribute.forEachSelectable((index, column) -> {
            boolean isGenerated = attribute.getGenerator() instanceof OnExecutionGenerator source
                    && source.generatesOnInsert() && !source.writePropertyValue();
            if (column.isInsertable() && !isGenerated) {
                names.add(SqlName.parse(column.getSelectionExpression(), false).name());
            }
        }));
        return names;
    }

    private static Generator generatorOf(GenerationPlan plan) {
        try {
            return plan.getGenerator();
        } catch (NoSuchMethodError absent) {
            // The first releases of Hibernate 6.6 lack the accessor.
            return (Generator)
                    field(ValueGenerationPlan.class, (ValueGenerationPlan) plan, "subgenerator");
        }
    }

    /** Reads a field for which Hibernate 6.6 has no accessor. */
    private static <T> Object field(Class<T> type, T object, String name) {
        try {
            Field field = type.getDeclaredField(name);
            field.setAccessible(true);
            return field.get(object);
        } catch (ReflectiveOperationException changed) {
            throw new IllegalStateException("this version of Hibernate is not supported; upgrade"
                    + " lamport-seq-spring-boot-starter", changed);
        }
    }
}
