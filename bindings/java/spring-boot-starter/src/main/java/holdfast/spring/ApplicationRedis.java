// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.ssl.SslBundle;
import org.springframework.boot.ssl.SslBundles;
import org.springframework.boot.ssl.SslStoreBundle;
import org.springframework.core.env.Environment;
import org.springframework.util.Assert;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Finds the application's own Redis. Spring Boot's connection details come first, because {@code @ServiceConnection}
 * sets only those. An application without Spring Data Redis has only the properties.
 */
final class ApplicationRedis {
    /** The prefix of the properties, and the value of holdfast.url that refers to them. */
    static final String PROPERTIES = "spring.data.redis";

    private static final List<String> DETAILS = List.of(
            "org.springframework.boot.autoconfigure.data.redis.RedisConnectionDetails",
            "org.springframework.boot.data.redis.autoconfigure.DataRedisConnectionDetails");

    private final ConfigurableListableBeanFactory beans;
    private final Binder properties;
    /** Null if the application has none. */
    private final Object details;

    ApplicationRedis(ConfigurableListableBeanFactory beans, Environment environment) {
        this.beans = beans;
        properties = Binder.get(environment);
        ClassLoader loader = beans.getBeanClassLoader();
        details = firstOf(DETAILS.stream()
                .filter(name -> ClassUtils.isPresent(name, loader))
                .map(name -> beans.getBeanProvider(ClassUtils.resolveClassName(name, loader))
                        .getIfAvailable()));
    }

    /** Returns the store's URL, which for TLS names some of these files. */
    String url(TlsFiles files) {
        require(
                text("spring.redis.redisson.file").isEmpty()
                        && text("spring.redis.redisson.config").isEmpty(),
                "Redisson's own configuration may name another server");
        require(
                !properties
                                .bind(PROPERTIES + ".masterreplica.nodes", String[].class)
                                .isBound()
                        && get(details, "getMasterReplica") == null,
                "a list of a master and its replicas does not tell which is the master");
        RedisSettings settings = details == null ? fromProperties() : fromDetails();
        SslBundle tls = findTls();
        return settings.toUrl(tls == null ? Map.of() : files.write(tls));
    }

    private RedisSettings fromProperties() {
        String url = text(PROPERTIES + ".url");
        if (!url.isEmpty())
            return properties.bindOrCreate(PROPERTIES, RedisSettings.class).withUrl(url);
        RedisSettings settings =
                properties.bind(PROPERTIES, RedisSettings.class).orElse(null);
        require(settings != null, "the application has no such property");
        return settings;
    }

    private RedisSettings fromDetails() {
        String username = get(details, "getUsername");
        String password = get(details, "getPassword");
        Object sentinel = get(details, "getSentinel");
        if (sentinel != null) {
            var sentinels = new RedisSettings.Sentinel(
                    get(sentinel, "getMaster"),
                    nodesOf(sentinel),
                    get(sentinel, "getUsername"),
                    get(sentinel, "getPassword"));
            return new RedisSettings(null, 0, get(sentinel, "getDatabase"), username, password, sentinels, null);
        }
        Object cluster = get(details, "getCluster");
        if (cluster != null) {
            return new RedisSettings(null, 0, 0, username, password, null, new RedisSettings.Cluster(nodesOf(cluster)));
        }
        Object server = get(details, "getStandalone");
        return new RedisSettings(
                get(server, "getHost"),
                get(server, "getPort"),
                get(server, "getDatabase"),
                username,
                password,
                null,
                null);
    }

    private static List<String> nodesOf(Object servers) {
        List<?> nodes = get(servers, "getNodes");
        require(!nodes.isEmpty(), "its list of nodes is empty");
        return nodes.stream()
                .map(node -> RedisSettings.address(get(node, "host"), get(node, "port")))
                .toList();
    }

    /** Returns null without TLS. Boot 4 has the bundle in the details, 3.5 in their parts, and 3.4 in neither. */
    private SslBundle findTls() {
        Object servers =
                firstOf(Stream.of("getSentinel", "getCluster", "getStandalone").map(each -> get(details, each)));
        Object ofDetails = firstOf(Stream.of(details, servers).map(each -> get(each, "getSslBundle")));
        if (ofDetails != null) return (SslBundle) ofDetails;
        String bundle = text(PROPERTIES + ".ssl.bundle");
        boolean isEnabled =
                properties.bind(PROPERTIES + ".ssl.enabled", Boolean.class).orElse(!bundle.isEmpty());
        if (isEnabled && !bundle.isEmpty())
            return beans.getBean(SslBundles.class).getBundle(bundle);
        return isEnabled || text(PROPERTIES + ".url").startsWith("rediss:") ? SslBundle.of(SslStoreBundle.NONE) : null;
    }

    private String text(String property) {
        return properties.bind(property, String.class).orElse("");
    }

    private static Object firstOf(Stream<?> values) {
        return values.filter(Objects::nonNull).findFirst().orElse(null);
    }

    /** Calls a public getter, whose interface differs between Boot 3 and 4. Returns null without owner or getter. */
    @SuppressWarnings("unchecked")
    private static <T> T get(Object owner, String name) {
        Method getter = owner == null ? null : ClassUtils.getMethodIfAvailable(owner.getClass(), name, new Class<?>[0]);
        if (getter == null) return null;
        Method declared = ClassUtils.getInterfaceMethodIfPossible(getter, owner.getClass());
        return (T) ReflectionUtils.invokeMethod(declared, owner);
    }

    private static void require(boolean condition, String problem) {
        String remedy = "; set holdfast.url to the server's URL, such as redis://cache:6379";
        Assert.state(condition, "holdfast.url is " + PROPERTIES + ", but " + problem + remedy);
    }
}
