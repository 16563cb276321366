package io.github.lamportseq;

import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.SSLSocketFactory;
import javax.net.ssl.TrustManagerFactory;

/** TLS connections and their certificate authorities. */
final class Tls {
    private Tls() {}

    /** Starts TLS and verifies the server's name. A null context is the JVM's default. */
    static Socket connect(Socket socket, Address server, SSLContext context) throws IOException {
        SSLSocketFactory factory = context == null
                ? (SSLSocketFactory) SSLSocketFactory.getDefault()
                : context.getSocketFactory();
        var tls = (SSLSocket) factory.createSocket(socket, server.host(), server.port(), true);
        SSLParameters parameters = tls.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        tls.setSSLParameters(parameters);
        tls.startHandshake();
        return tls;
    }

    static boolean isCertificateError(Throwable failure) {
        return failure instanceof CertificateException
                || failure != null && isCertificateError(failure.getCause());
    }

    /** Returns a context that trusts only the certificates in a PEM file. */
    static SSLContext trusting(Path caFile) {
        try (InputStream pem = Files.newInputStream(caFile)) {
            KeyStore authorities = KeyStore.getInstance(KeyStore.getDefaultType());
            authorities.load(null, null);
            var certificates = CertificateFactory.getInstance("X.509").generateCertificates(pem);
            for (var authority : certificates) {
                authorities.setCertificateEntry("ca" + authorities.size(), authority);
            }
            if (authorities.size() == 0) {
                throw new CertificateException("the file is empty");
            }
            var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
            trust.init(authorities);
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, trust.getTrustManagers(), null);
            return context;
        } catch (IOException | GeneralSecurityException failure) {
            throw new IllegalArgumentException(
                    "cannot read PEM certificates from " + caFile + ": " + failure, failure);
        }
    }
}
