// SPDX-License-Identifier: MIT
package holdfast.spring;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.springframework.util.StringUtils.hasLength;

import java.net.URI;
import java.net.URISyntaxException;
import java.net.URLEncoder;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.util.Assert;

/** The application's way to its Redis, in the form of Spring Boot's properties. A part that is not set is null. */
record RedisSettings(
        @DefaultValue("localhost") String host,
        @DefaultValue("6379") int port,
        int database,
        String username,
        String password,
        Sentinel sentinel,
        Cluster cluster) {
    record Sentinel(String master, @DefaultValue List<String> nodes, String username, String password) {}

    record Cluster(@DefaultValue List<String> nodes) {}

    /** Applies spring.data.redis.url, in which a login without a colon is a password. */
    RedisSettings withUrl(String url) {
        URI uri = parse(url);
        String login = uri.getUserInfo() == null ? "" : uri.getUserInfo();
        int colon = login.indexOf(':');
        return new RedisSettings(
                uri.getHost(),
                uri.getPort(),
                uri.getPath().length() > 1 ? Integer.parseInt(uri.getPath().substring(1)) : database,
                login.substring(0, Math.max(colon, 0)),
                login.substring(colon + 1),
                sentinel,
                cluster);
    }

    /** The parser's own error would show the password. */
    private static URI parse(String url) {
        String problem = "spring.data.redis.url is no URL such as redis://user:password@cache:6379/0";
        try {
            URI uri = new URI(url);
            Assert.state(
                    url.matches("rediss?://.*")
                            && uri.getHost() != null
                            && uri.getPath().matches("/?\\d*"),
                    problem);
            return uri;
        } catch (URISyntaxException e) {
            throw new IllegalStateException(problem);
        }
    }

    /** Returns the store's URL, with these further options. */
    String toUrl(Map<String, String> further) {
        Map<String, String> options = new TreeMap<>(further);
        String login = hasLength(password) ? encode(username) + ":" + encode(password) + "@" : "";
        if (sentinel != null && !sentinel.nodes.isEmpty()) {
            options.put("db", Integer.toString(database));
            options.put("sentinel-password", sentinel.password);
            if (hasLength(sentinel.password)) options.put("sentinel-user", sentinel.username);
            String servers = String.join(",", sentinel.nodes);
            return "redis-sentinel://" + login + servers + "/" + encode(sentinel.master) + query(options);
        }
        if (cluster != null && !cluster.nodes.isEmpty()) {
            return "redis-cluster://" + login + String.join(",", cluster.nodes) + query(options);
        }
        return "redis://" + login + address(host, port) + "/" + database + query(options);
    }

    static String address(String host, int port) {
        boolean needsBrackets = host.contains(":") && !host.startsWith("[");
        return (needsBrackets ? "[" + host + "]" : host) + (port < 0 ? "" : ":" + port);
    }

    private static String query(Map<String, String> options) {
        String query = options.entrySet().stream()
                .filter(option -> hasLength(option.getValue()))
                .map(option -> option.getKey() + "=" + encode(option.getValue()))
                .collect(Collectors.joining("&"));
        return query.isEmpty() ? "" : "?" + query;
    }

    private static String encode(String text) {
        return text == null ? "" : URLEncoder.encode(text, UTF_8).replace("+", "%20");
    }
}
