package io.github.lamportseq.internal;

import java.util.Locale;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A name as the catalog spells it. The schema is null if the name was not qualified. */
public record SqlName(String schema, String name) {
    private static final Pattern PART =
            Pattern.compile("(\"[^\"]*\")+|(`[^`]*`)+|(\\[[^]]*])+|(?<plain>[^.]+)");

    /** Parses a name in SQL. If {@code folded}, the parts without quotes become lowercase. */
    public static SqlName parse(String sql, boolean folded) {
        var parsed = new SqlName(null, null);
        for (Matcher part = PART.matcher(sql); part.find(); ) {
            String name = part.group();
            if (part.group("plain") == null) {
                String quote = name.substring(name.length() - 1);
                name = name.substring(1, name.length() - 1).replace(quote + quote, quote);
            } else if (folded) {
                name = name.toLowerCase(Locale.ROOT);
            }
            parsed = new SqlName(parsed.name, name);
        }
        return parsed;
    }

    /** Returns the name in SQL, with each part between the given quotes. */
    public String quoted(String quote) {
        return Stream.of(schema, name)
                .filter(Objects::nonNull)
                .map(part -> quote + part.replace(quote, quote + quote) + quote)
                .collect(Collectors.joining("."));
    }

    @Override
    public String toString() {
        return quoted("");
    }
}
