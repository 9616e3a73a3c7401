// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import javax.net.ssl.X509KeyManager;
import javax.net.ssl.X509TrustManager;
import org.springframework.boot.ssl.SslBundle;

/** The certificates of an SSL bundle as temporary PEM files for the agent. Only their owner can read them. */
final class TlsFiles {
    private static final String[] KEY_TYPES = {"RSA", "EC", "EdDSA"};

    private final List<Path> files = new ArrayList<>();

    /** Returns the options of the store's URL. A bundle without a trust store trusts what the JVM trusts. */
    Map<String, String> write(SslBundle bundle) {
        Map<String, String> options = new HashMap<>(Map.of("tls", "yes"));
        try {
            for (var each : bundle.getManagers().getTrustManagers()) {
                if (each instanceof X509TrustManager trust) options.put("ca", save(pem(trust.getAcceptedIssuers())));
            }
            for (var each : bundle.getManagers().getKeyManagers()) {
                if (each instanceof X509KeyManager keys)
                    addIdentity(keys, bundle.getKey().getAlias(), options);
            }
            return options;
        } catch (IOException | GeneralSecurityException e) {
            throw new IllegalStateException("cannot pass on the certificates for Redis; name them in holdfast.url", e);
        }
    }

    private void addIdentity(X509KeyManager keys, String chosenAlias, Map<String, String> options)
            throws IOException, GeneralSecurityException {
        String alias = chosenAlias != null ? chosenAlias : keys.chooseClientAlias(KEY_TYPES, null, null);
        if (alias == null) return;
        String key = pem("PRIVATE KEY", keys.getPrivateKey(alias).getEncoded());
        options.put("cert", save(pem(keys.getCertificateChain(alias)) + key));
    }

    private static String pem(X509Certificate[] certificates) throws GeneralSecurityException {
        StringBuilder text = new StringBuilder();
        for (X509Certificate each : certificates) text.append(pem("CERTIFICATE", each.getEncoded()));
        return text.toString();
    }

    private static String pem(String label, byte[] content) {
        String lines = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(content);
        return "-----BEGIN " + label + "-----\n" + lines + "\n-----END " + label + "-----\n";
    }

    private String save(String text) throws IOException {
        Path file = Files.createTempFile("holdfast-", ".pem").toAbsolutePath();
        files.add(file);
        return Files.writeString(file, text).toString();
    }

    void delete() {
        files.forEach(file -> file.toFile().delete());
    }
}
