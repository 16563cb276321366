package io.github.lamportseq.spring;

import io.github.lamportseq.annotation.LseqId;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.springframework.boot.autoconfigure.AutoConfigurationPackages;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.ClassPathScanningCandidateComponentProvider;
import org.springframework.data.mapping.context.MappingContext;
import org.springframework.util.ClassUtils;

/** Reports each {@link LseqId} that neither JPA nor Spring Data Cassandra fills. */
record AnnotationCheck(ApplicationContext context, Declarations declarations, Report report) {
    private static final String JPA = "jakarta.persistence.";
    private static final String SPRING_DATA = "org.springframework.data.";
    private static final String CASSANDRA = SPRING_DATA + "cassandra.";

    void run() {
        Set<Class<?>> unsupported = unsupportedEntities();
        Set<Class<?>> types = new LinkedHashSet<>(declarations.mapped());
        types.addAll(unsupported);
        types.addAll(scan());
        for (Class<?> type : types) {
            for (String property : Members.annotated(type, LseqId.class.getName())) {
                if (declarations.isFilled(type, property)
                        || mayBeFilledElsewhere(type, property, unsupported)) {
                    continue;
                }
                String message = "@LseqId has no effect on " + type.getName() + "." + property
                        + ", because it fills only JPA keys and Spring Data Cassandra columns; in"
                        + " JPA, put it beside @Id, or else remove it and assign the value from"
                        + " IdClient: " + Report.GUIDES + "java.md#other-spring-data-modules";
                if (isStoredWithoutId(type, property, unsupported)) {
                    report.fail("ignored", message);
                } else {
                    report.warn("no-effect", message);
                }
            }
        }
    }

    /** Any other class may only carry a copy of an ID that an entity has received. */
    private boolean isStoredWithoutId(Class<?> type, String property, Set<Class<?>> unsupported) {
        if (declarations.mapped().contains(type)) {
            return !Members.has(type, JPA + "Embeddable");
        }
        // A JDBC or R2DBC template maps a class on first use, so its context may not list it yet.
        boolean isRelational = isPresent(SPRING_DATA + "relational.core.mapping.Table")
                && Members.annotated(type, SPRING_DATA + "annotation.Id").contains(property);
        return (unsupported.contains(type) || isRelational) && !Members.has(type, JPA);
    }

    /** A test slice omits frameworks, and a Cassandra template maps any class on first use. */
    private boolean mayBeFilledElsewhere(
            Class<?> type, String property, Set<Class<?>> unsupported) {
        if (Members.has(type, CASSANDRA)) {
            return !Members.annotated(type, SPRING_DATA + "annotation.Transient")
                    .contains(property);
        }
        return !declarations.mapped().contains(type)
                && !unsupported.contains(type)
                && (Members.has(type, JPA)
                        || isPresent(CASSANDRA + "core.CassandraOperations"));
    }

    /** Returns the entities of the other Spring Data modules, such as JDBC. */
    private Set<Class<?>> unsupportedEntities() {
        Set<Class<?>> types = new LinkedHashSet<>();
        if (isPresent(SPRING_DATA + "mapping.context.MappingContext")) {
            for (MappingContext<?, ?> mapping : context.getBeanProvider(MappingContext.class)) {
                for (var entity : mapping.getPersistentEntities()) {
                    String module = entity.getClass().getName();
                    if (!module.startsWith(CASSANDRA) && !module.startsWith(SPRING_DATA + "jpa.")) {
                        types.add(entity.getType());
                    }
                }
            }
        }
        return types;
    }

    /** Returns the application's classes that mention the annotation, without loading others. */
    private List<Class<?>> scan() {
        var beans = context.getAutowireCapableBeanFactory();
        if (!AutoConfigurationPackages.has(beans)) {
            return List.of();
        }
        var scanner =
                new ClassPathScanningCandidateComponentProvider(false, context.getEnvironment());
        scanner.setResourceLoader(context);
        scanner.addIncludeFilter((file, files) -> file.getResource()
                .getContentAsString(StandardCharsets.ISO_8859_1)
                .contains(LseqId.class.descriptorString()));
        return AutoConfigurationPackages.get(beans).stream()
                .flatMap(name -> scanner.findCandidateComponents(name).stream())
                .<Class<?>>map(found -> ClassUtils.resolveClassName(
                        found.getBeanClassName(), context.getClassLoader()))
                .toList();
    }

    private boolean isPresent(String className) {
        return ClassUtils.isPresent(className, context.getClassLoader());
    }
}
