package io.github.lamportseq.spring;

import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.util.ReflectionUtils;
import org.springframework.util.StringUtils;

/** Finds annotations by name, because their frameworks are optional. */
final class Members {
    private Members() {}

    /** Returns the properties whose field or getter has the annotation, with inherited ones. */
    static Set<String> annotated(Class<?> type, String annotation) {
        Set<String> properties = new LinkedHashSet<>();
        ReflectionUtils.doWithFields(
                type, field -> properties.add(field.getName()), field -> has(field, annotation));
        ReflectionUtils.doWithMethods(
                type,
                method -> properties.add(property(method)),
                method -> has(method, annotation));
        return properties;
    }

    /** Returns whether the element has an annotation whose qualified name starts with a prefix. */
    static boolean has(AnnotatedElement element, String prefix) {
        return Stream.of(element.getAnnotations())
                .anyMatch(annotation -> annotation.annotationType().getName().startsWith(prefix));
    }

    private static String property(Method accessor) {
        return StringUtils.uncapitalizeAsProperty(
                accessor.getName().replaceFirst("^[gs]et(?=\\P{Ll})", ""));
    }
}
