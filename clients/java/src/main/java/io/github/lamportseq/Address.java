package io.github.lamportseq;

import java.net.URI;
import java.net.URISyntaxException;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The URL of a server or a proxy. An IPv6 host has brackets, and the path has no final slash. */
record Address(boolean tls, String host, int port, String path) {
    /** {@link URI#getHost} would reject underscores, which Docker Compose allows. */
    private static final Pattern URL = Pattern.compile(
            "(?i)http(s)?://([\\w.-]+|\\[[^]]+])(?::(\\d{1,5})?)?(/[^?#]*)?");

    /** Parses a URL. The message omits it, because it may contain a password. */
    static Address parse(String url) {
        String usage = "a URL must have the form http://HOST:PORT or https://HOST:PORT,"
                + " without a password or query";
        Matcher parts;
        try {
            parts = URL.matcher(new URI(url.strip()).toASCIIString());
        } catch (URISyntaxException invalid) {
            throw new IllegalArgumentException(usage);
        }
        if (!parts.matches()) {
            throw new IllegalArgumentException(usage);
        }
        boolean tls = parts.group(1) != null;
        int port = Integer.parseInt(Objects.requireNonNullElse(parts.group(3), tls ? "443" : "80"));
        if (port > 65535) {
            throw new IllegalArgumentException(usage);
        }
        String path = Objects.requireNonNullElse(parts.group(4), "").replaceFirst("/+$", "");
        return new Address(tls, parts.group(2), port, path);
    }

    /** Returns the value of the {@code Host} header. */
    String authority() {
        return port == (tls ? 443 : 80) ? host : host + ":" + port;
    }

    @Override
    public String toString() {
        return (tls ? "https://" : "http://") + authority() + path;
    }
}
