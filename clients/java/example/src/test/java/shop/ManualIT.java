package shop;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Keeps the manual identical to the code that the other tests run. */
class ManualIT {
    private static final Pattern CODE = Pattern.compile("(?s)```(?:java|xml|properties)\n(.*?)```");

    @Test
    void everyParagraphOfCodeIsInThisApplication() throws IOException {
        StringBuilder sources = new StringBuilder(Files.readString(Path.of("pom.xml")));
        try (Stream<Path> files = Files.walk(Path.of("src"))) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                sources.append(Files.readString(file));
            }
        }
        String tested = unindented(sources.toString());
        String page = Files.readString(Path.of("../../../docs/guides/java.md"));
        List<String> paragraphs = CODE.matcher(page)
                .results()
                .flatMap(block -> Stream.of(block.group(1).split("\n\n")))
                .toList();
        assertFalse(paragraphs.isEmpty());
        for (String code : paragraphs) {
            assertTrue(tested.contains(unindented(code)), "not in the example:\n" + code);
        }
    }

    private static String unindented(String code) {
        return code.replaceAll("(?m)^ +", "");
    }
}
