/* SPDX-License-Identifier: MIT */
/* Each connection has its own SSL context, so the next connection picks up renewed certificates. See tls.h. */
#include "stores/net/tls.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"

struct hf__tls {
    pthread_mutex_t mutex; /* guards the fields below */
    SSL_CTX        *context;
    SSL            *ssl;
    BIO            *in, *out; /* owned by `ssl` */
    char            name[256];
};

static pthread_once_t once = PTHREAD_ONCE_INIT;

/* Library threads may still run while the process exits, so OpenSSL must not clean up at exit. */
static void init_openssl(void)
{
    OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL);
}

static const char *openssl_error(void)
{
    unsigned long code = ERR_peek_last_error();
    const char   *text = code != 0 ? ERR_reason_error_string(code) : NULL;

    return text != NULL ? text : "no reason given";
}

/* What to append if the server's alert may be about the client's certificate. */
static const char *alert_advice(void)
{
    switch (ERR_GET_REASON(ERR_peek_last_error())) {
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
        return "; the server may need a client certificate that it trusts: give one by cert= and key=";
    default:
        return "";
    }
}

static bool load_system_cas(SSL_CTX *context)
{
    const char *bundle = hf__tls_overlooked_bundle(X509_get_default_cert_file());

    /* A bundle that is empty or damaged adds nothing, like OpenSSL's own default file. */
    if (bundle != NULL)
        SSL_CTX_load_verify_file(context, bundle);
    return SSL_CTX_set_default_verify_paths(context) == 1;
}

/* OpenSSL's last error does not say why a file cannot be read. */
static int refuse_file(const char *what, const char *path, const char *advice, hf_error *err)
{
    if (faccessat(AT_FDCWD, path, R_OK, AT_EACCESS) != 0)
        return hf__fail_sys(err, HF_EINVALID, errno, "cannot load the %s %s", what, path);
    return hf__fail(err, HF_EINVALID, "cannot load the %s %s: %s; %s", what, path, openssl_error(), advice);
}

static int load_files(SSL_CTX *context, const hf__tls_config *config, hf_error *err)
{
    if (config->ca_file == NULL && config->verify != HF__VERIFY_NONE && !load_system_cas(context))
        return hf__fail(err, HF_EINVALID, "cannot load the system's CA certificates: %s", openssl_error());
    if (config->ca_file != NULL && SSL_CTX_load_verify_file(context, config->ca_file) != 1)
        return refuse_file("CA certificates of", config->ca_file, "ca= must name a PEM file", err);
    if (config->cert_file == NULL)
        return HF_OK;
    if (SSL_CTX_use_certificate_chain_file(context, config->cert_file) != 1)
        return refuse_file("client certificate", config->cert_file, "cert= must name a PEM file", err);
    if (SSL_CTX_use_PrivateKey_file(context, config->key_file, SSL_FILETYPE_PEM) != 1)
        return refuse_file(
            "client key", config->key_file,
            "set key= to the PEM file with the key of cert=, without a passphrase; name a CA by ca=", err);
    return HF_OK;
}

/* Keeps OpenSSL from prompting for a key's passphrase on the terminal. */
static int no_passphrase(char *buffer, int size, int writing, void *arg)
{
    (void)buffer, (void)size, (void)writing, (void)arg;
    return -1;
}

/* A host name is also sent to the server, whether or not its certificate must have it. */
static bool set_name(hf__tls *tls, bool verified)
{
    X509_VERIFY_PARAM *param = SSL_get0_param(tls->ssl);

    if (X509_VERIFY_PARAM_set1_ip_asc(param, tls->name) == 1)
        return verified || X509_VERIFY_PARAM_set1_ip(param, NULL, 0) == 1;
    ERR_clear_error();
    X509_VERIFY_PARAM_set_hostflags(param, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return (!verified || X509_VERIFY_PARAM_set1_host(param, tls->name, 0) == 1) &&
           SSL_set_tlsext_host_name(tls->ssl, tls->name) == 1;
}

static bool make_ssl(hf__tls *tls, const hf__tls_config *config)
{
    tls->in = BIO_new(BIO_s_mem());
    tls->out = BIO_new(BIO_s_mem());
    if (tls->in != NULL && tls->out != NULL)
        tls->ssl = SSL_new(tls->context);
    if (tls->ssl == NULL) {
        BIO_free(tls->in);
        BIO_free(tls->out);
        return false;
    }
    BIO_set_mem_eof_return(tls->in, -1);
    SSL_set_bio(tls->ssl, tls->in, tls->out);
    SSL_set_connect_state(tls->ssl);
    return set_name(tls, config->verify != HF__VERIFY_CA) &&
           (!config->http2 || SSL_set_alpn_protos(tls->ssl, (const unsigned char *)"\2h2", 3) == 0);
}

int hf__tls_new(hf__tls **result, const hf__tls_config *config, const char *host, hf_error *err)
{
    hf__tls *tls = calloc(1, sizeof *tls);
    int      status = HF_OK;

    *result = NULL;
    pthread_once(&once, init_openssl);
    if (tls == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for TLS");
    pthread_mutex_init(&tls->mutex, NULL);
    strncpy(tls->name, config->tls_name != NULL ? config->tls_name : host, sizeof tls->name - 1);
    ERR_clear_error();
    tls->context = SSL_CTX_new(TLS_client_method());
    if (tls->context == NULL) {
        status = hf__fail(err, HF_EEXHAUSTED, "out of memory for TLS");
    } else {
        SSL_CTX_set_min_proto_version(tls->context, TLS1_2_VERSION);
        SSL_CTX_set_options(tls->context, SSL_OP_NO_RENEGOTIATION);
        SSL_CTX_set_verify(tls->context, config->verify == HF__VERIFY_NONE ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
        SSL_CTX_set_default_passwd_cb(tls->context, no_passphrase);
        status = load_files(tls->context, config, err);
    }
    if (status == HF_OK && !make_ssl(tls, config))
        status = hf__fail(err, HF_EEXHAUSTED, "cannot start TLS: %s", openssl_error());
    if (status == HF_OK)
        *result = tls;
    else
        hf__tls_free(tls);
    ERR_clear_error();
    return status;
}

void hf__tls_free(hf__tls *tls)
{
    if (tls == NULL)
        return;
    SSL_free(tls->ssl);
    SSL_CTX_free(tls->context);
    pthread_mutex_destroy(&tls->mutex);
    free(tls);
}

/* Explains a failed handshake to the operator. */
static int describe_failure(const hf__tls *tls, const char *address, hf_error *err)
{
    long result = SSL_get_verify_mode(tls->ssl) != SSL_VERIFY_NONE ? SSL_get_verify_result(tls->ssl) : X509_V_OK;

    switch (result) {
    case X509_V_OK:
        return hf__fail(err, HF_EREFUSED, "TLS with %s failed: %s%s", address, openssl_error(), alert_advice());
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return hf__fail(
            err, HF_EREFUSED,
            "the certificate of %s is not for \"%s\" (hostname mismatch); set tls-name= to the certificate's name",
            address, tls->name);
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
        return hf__fail(err, HF_EREFUSED,
                        "the certificate of %s is not trusted: %s; set ca= to the file with its CA certificate, or "
                        "tls-verify=none to trust any server",
                        address, X509_verify_cert_error_string(result));
    default:
        return hf__fail(err, HF_EREFUSED, "the certificate of %s is refused: %s", address,
                        X509_verify_cert_error_string(result));
    }
}

int hf__tls_handshake(hf__tls *tls, const char *address, hf_error *err)
{
    int done, status = 0;

    pthread_mutex_lock(&tls->mutex);
    ERR_clear_error();
    done = SSL_do_handshake(tls->ssl);
    if (done == 1)
        status = 1;
    else if (SSL_get_error(tls->ssl, done) != SSL_ERROR_WANT_READ)
        status = describe_failure(tls, address, err);
    ERR_clear_error();
    pthread_mutex_unlock(&tls->mutex);
    return status;
}

bool hf__tls_feed(hf__tls *tls, const void *bytes, size_t len)
{
    bool taken;

    pthread_mutex_lock(&tls->mutex);
    taken = BIO_write(tls->in, bytes, (int)len) == (int)len;
    pthread_mutex_unlock(&tls->mutex);
    return taken;
}

int64_t hf__tls_read(hf__tls *tls, void *bytes, size_t size, const char *address, hf_error *err)
{
    int64_t got;

    pthread_mutex_lock(&tls->mutex);
    ERR_clear_error();
    got = SSL_read(tls->ssl, bytes, size < INT_MAX ? (int)size : INT_MAX);
    if (got <= 0) {
        switch (SSL_get_error(tls->ssl, (int)got)) {
        case SSL_ERROR_WANT_READ:
            got = 0;
            break;
        case SSL_ERROR_ZERO_RETURN:
            got = HF__TLS_END;
            break;
        default:
            /* With TLS 1.3, a rejected client certificate shows up here, after the handshake. */
            got = hf__fail(err, HF_EREFUSED, "TLS with %s broke: %s%s", address, openssl_error(), alert_advice());
        }
    }
    ERR_clear_error();
    pthread_mutex_unlock(&tls->mutex);
    return got;
}

bool hf__tls_write(hf__tls *tls, const void *bytes, size_t len)
{
    size_t written = 0;
    bool   ok;

    pthread_mutex_lock(&tls->mutex);
    ERR_clear_error();
    /* A memory BIO accepts everything, so there are no partial writes. */
    ok = len == 0 || (SSL_write_ex(tls->ssl, bytes, len, &written) == 1 && written == len);
    ERR_clear_error();
    pthread_mutex_unlock(&tls->mutex);
    return ok;
}

size_t hf__tls_drain(hf__tls *tls, void *bytes, size_t size)
{
    int got;

    pthread_mutex_lock(&tls->mutex);
    got = BIO_read(tls->out, bytes, size < INT_MAX ? (int)size : INT_MAX);
    pthread_mutex_unlock(&tls->mutex);
    return got > 0 ? (size_t)got : 0;
}

size_t hf__tls_to_drain(hf__tls *tls)
{
    size_t pending;

    pthread_mutex_lock(&tls->mutex);
    pending = BIO_ctrl_pending(tls->out);
    pthread_mutex_unlock(&tls->mutex);
    return pending;
}
