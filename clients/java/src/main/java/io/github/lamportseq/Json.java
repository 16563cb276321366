package io.github.lamportseq;

import java.math.BigInteger;
import java.net.ProtocolException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A strict JSON parser that returns maps, lists, strings, numbers, booleans and null. */
final class Json {
    record Number(String text) {}

    private static final int MAX_DEPTH = 16;
    private static final Pattern INTEGER = Pattern.compile("0|-?[1-9][0-9]{0,18}");
    private static final Pattern NUMBER =
            Pattern.compile("-?(0|[1-9][0-9]*)(\\.[0-9]+)?([eE][+-]?[0-9]+)?");
    private static final Pattern PLAIN_TEXT = Pattern.compile("[^\"\\\\\\x00-\\x1f]*");
    private static final Pattern ESCAPE = Pattern.compile("\\\\([\"\\\\/bfnrt]|u[0-9a-fA-F]{4})");

    private final String text;
    private int position;

    private Json(String text) {
        this.text = text;
    }

    static Object parse(String text) throws ProtocolException {
        Json parser = new Json(text);
        Object value = parser.value(0);
        parser.skipSpace();
        parser.require(parser.position == text.length());
        return value;
    }

    /** Returns a member of an object, which must have the given type. */
    static <T> T member(Object json, String name, Class<T> type) throws ProtocolException {
        Object value = json instanceof Map<?, ?> object ? object.get(name) : null;
        Response.require(type.isInstance(value), "`" + name + "` is missing or has the wrong type");
        return type.cast(value);
    }

    /** Returns a 64-bit member, which the server sends as a string. */
    static BigInteger integer(Object json, String name) throws ProtocolException {
        String text = member(json, name, String.class);
        Response.require(
                INTEGER.matcher(text).matches() && new BigInteger(text).bitLength() < Long.SIZE,
                "`" + name + "` is not a 64-bit integer");
        return new BigInteger(text);
    }

    private Object value(int depth) throws ProtocolException {
        require(depth < MAX_DEPTH);
        if (accept("{")) {
            return object(depth + 1);
        } else if (accept("[")) {
            return array(depth + 1);
        } else if (accept("\"")) {
            return string();
        } else if (accept("true")) {
            return true;
        } else if (accept("false")) {
            return false;
        }
        return accept("null") ? null : new Number(match(NUMBER));
    }

    private Map<String, Object> object(int depth) throws ProtocolException {
        Map<String, Object> members = new HashMap<>();
        while (!accept("}")) {
            require((members.isEmpty() || accept(",")) && accept("\""));
            String name = string();
            require(!members.containsKey(name) && accept(":"));
            members.put(name, value(depth));
        }
        return members;
    }

    private List<Object> array(int depth) throws ProtocolException {
        List<Object> elements = new ArrayList<>();
        while (!accept("]")) {
            require(elements.isEmpty() || accept(","));
            elements.add(value(depth));
        }
        return elements;
    }

    private String string() throws ProtocolException {
        StringBuilder value = new StringBuilder(match(PLAIN_TEXT));
        while (!text.startsWith("\"", position)) {
            String escape = match(ESCAPE);
            int simple = "\"\\/bfnrt".indexOf(escape.charAt(1));
            value.append(simple >= 0
                    ? "\"\\/\b\f\n\r\t".charAt(simple)
                    : (char) Integer.parseInt(escape.substring(2), 16));
            value.append(match(PLAIN_TEXT));
        }
        position++;
        return value.toString();
    }

    private boolean accept(String token) {
        skipSpace();
        boolean found = text.startsWith(token, position);
        position += found ? token.length() : 0;
        return found;
    }

    private void skipSpace() {
        while (position < text.length() && " \t\r\n".indexOf(text.charAt(position)) >= 0) {
            position++;
        }
    }

    private String match(Pattern pattern) throws ProtocolException {
        Matcher matcher = pattern.matcher(text).region(position, text.length());
        require(matcher.lookingAt());
        position = matcher.end();
        return matcher.group();
    }

    private void require(boolean condition) throws ProtocolException {
        if (!condition) {
            throw new ProtocolException("invalid response: malformed JSON at offset " + position);
        }
    }
}
