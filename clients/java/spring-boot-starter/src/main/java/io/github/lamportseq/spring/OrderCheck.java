package io.github.lamportseq.spring;

import io.github.lamportseq.internal.KeyColumn;
import jakarta.persistence.OrderBy;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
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

/** Finds code that relies on the order of a key whose sequence is not known to be strict. */
record OrderCheck(ApplicationContext context, Report report, KeyColumn column, String sequence) {
    private static final String GUIDE = Report.GUIDES + "java.md#order";

    void run() {
        Class<?> entity = column.entity().getMappedClass();
        if (Members.annotated(entity, "org.hibernate.envers.RevisionNumber")
                .contains(column.property())) {
            warn("Envers, through " + entity.getName() + ",");
        }
        column.entity().getFactory().getMappingMetamodel().forEachCollectionDescriptor(collection ->
                checkCollection(collection.getRole(), collection.getAttributeMapping()));
        String repository = "org.springframework.data.repository.Repository";
        if (ClassUtils.isPresent(repository, context.getClassLoader())) {
            checkRepositories(entity);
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
