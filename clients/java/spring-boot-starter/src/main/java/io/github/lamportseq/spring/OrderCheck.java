package io.github.lamportseq.spring;

import io.github.lamportseq.Definition;
import io.github.lamportseq.internal.KeyColumn;
import jakarta.persistence.OrderBy;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.hibernate.annotations.SQLOrder;
import org.hibernate.metamodel.mapping.EntityValuedModelPart;
import org.hibernate.metamodel.mapping.PluralAttributeMapping;
import org.springframework.context.ApplicationContext;
import org.springframework.core.ResolvableType;
import org.springframework.data.repository.Repository;
import org.springframework.util.ClassUtils;
import org.springframework.util.StringUtils;

/** Finds code that relies on the order of a key whose sequence may not provide it. */
record OrderCheck(ApplicationContext context, Report report, KeyColumn column, String sequence) {
    private static final String GUIDE = Report.GUIDES + "java.md#order";

    /** The definition is empty if the sequence does not exist, or if the client is a fake. */
    void run(Optional<Definition> definition) {
        Class<?> entity = column.entity().getMappedClass();
        if (Members.annotated(entity, "org.hibernate.envers.RevisionNumber")
                .contains(column.property())) {
            checkRevisions(entity, definition);
        }
        // Strictness is chosen before the sequence exists, so the fake and a missing one warn too.
        if (definition.filter(Definition::strict).isPresent()) {
            return;
        }
        column.entity().getFactory().getMappingMetamodel().forEachCollectionDescriptor(collection ->
                checkCollection(collection.getRole(), collection.getAttributeMapping()));
        String repository = "org.springframework.data.repository.Repository";
        if (ClassUtils.isPresent(repository, context.getClassLoader())) {
            checkRepositories(entity);
        }
    }

    /** Envers takes the revision with the largest number for the current state of an entity. */
    private void checkRevisions(Class<?> entity, Optional<Definition> definition) {
        if (definition.isEmpty()) {
            warn("Envers, through " + entity.getName() + ",");
        } else if (!definition.get().strict() || definition.get().increment() < 0) {
            report.fail("revisions", "Envers would return an old revision as the current one,"
                    + " because " + entity.getName() + " takes its numbers from `" + sequence
                    + "`, which is not both strict and ascending; replace that sequence: "
                    + Report.DOCS + "reference/deployment-check.md#revisions");
        }
    }

    private void checkCollection(String role, PluralAttributeMapping collection) {
        if (collection.getElementDescriptor() instanceof EntityValuedModelPart element
                && element.getEntityMappingType() == column.entity()
                && collection.getPropertyAccess().getGetter().getMember()
                        instanceof AnnotatedElement member) {
            OrderBy jpa = member.getAnnotation(OrderBy.class);
            SQLOrder sql = member.getAnnotation(SQLOrder.class);
            // An @OrderBy that names no property sorts by the key.
            String key = "(?is)\\s*((asc|desc)?\\s*|" + Pattern.quote(column.property()) + "\\b.*)";
            String name = "(?is)\\s*" + Pattern.quote(column.name()) + "(\\W.*)?";
            if (jpa != null && jpa.value().matches(key)
                    || sql != null && sql.value().matches(name)) {
                warn(role);
            }
        }
    }

    private void checkRepositories(Class<?> entity) {
        String property = Pattern.quote(StringUtils.capitalize(column.property()));
        Pattern sorted = Pattern.compile(".*OrderBy" + property + "(Asc.*|Desc.*)?");
        for (String bean : context.getBeanNamesForType(Repository.class)) {
            for (Class<?> type : ClassUtils.getAllInterfacesForClass(context.getType(bean))) {
                var repository = ResolvableType.forClass(type).as(Repository.class);
                if (repository.resolveGeneric(0) == entity) {
                    Stream.of(type.getMethods())
                            .map(Method::getName)
                            .filter(sorted.asMatchPredicate())
                            .forEach(name -> warn(type.getName() + "." + name));
                }
            }
        }
    }

    private void warn(String place) {
        report.warn("order", place + " sorts by a key from `" + sequence + "`, but a newer row can"
                + " have a smaller ID unless that sequence is strict; if you need the order of"
                + " creation, sort by a timestamp, or pass the table to `lseq migrate discover"
                + " --strict` before `seed`: " + GUIDE);
    }
}
