/* SPDX-License-Identifier: MIT */
/* See tls_config.h. */
#include "base/url/tls_config.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/os/files.h"

#define UNCLEAR "does not say clearly whether TLS is needed; write tls=no, tls=yes, or tls=yes&tls-verify=none"

const hf__url_option hf__tls_options[] = {
    /* Go's MySQL driver */
    {"tls", HF__MEANS({"tls", "yes"}, {"tls-verify", "none"}), .when = "skip-verify"},
    {"tls", HF__REFUSED(UNCLEAR), .when = "preferred"},
    {"allow-fallback-to-plaintext", HF__IGNORED, .when = "no"},
    {"allow-fallback-to-plaintext", HF__REFUSED(UNCLEAR)},
    /* Lettuce */
    {"verify-peer", HF__MEANS({"tls-verify", NULL})},
    /* Node.js */
    {"ssl", HF__MEANS({"tls", "yes"}, {"tls-verify", "full"}), .when = "{\"rejectUnauthorized\":true}"},
    {"ssl", HF__MEANS({"tls", "yes"}, {"tls-verify", "none"}), .when = "{\"rejectUnauthorized\":false}"},
    /* redis-py, Celery, PyMySQL, Prisma and JDBC */
    {"ssl-cert-reqs", HF__MEANS({"tls-verify", "none"}), .when = "none cert-none"},
    {"ssl-cert-reqs", HF__MEANS({"ssl-verify", "yes"}), .when = "required cert-required optional cert-optional"},
    {"ssl-check-hostname ssl-verify-identity", HF__AS_CHOICE(hf__tls_config, skips_name, "no"), .when = "no"},
    {"ssl-check-hostname ssl-verify-identity", HF__MEANS({"tls", "yes"}, {"tls-verify", "full"}), .when = "yes"},
    {"ssl-verify ssl-verify-cert verify-server-certificate", HF__AS_CHOICE(hf__tls_config, checks_chain, "yes"),
     .when = "yes"},
    {"require-ssl", HF__MEANS({"tls", "yes"}), .when = "yes"},
    {"ssl-verify ssl-verify-cert verify-server-certificate", HF__MEANS({"tls-verify", "none"}), .when = "no"},
    {"trust-server-certificate skip-verify", HF__MEANS({"tls-verify", "none"}), .when = "yes"},
    {"trust-server-certificate skip-verify require-ssl", HF__IGNORED, .when = "no"},
    {"ssl-factory", HF__MEANS({"tls-verify", "none"}), .when = "org.postgresql.ssl.NonValidatingFactory"},
    {"ssl-disabled", HF__MEANS({"tls", "no"}), .when = "yes"},
    {"ssl-accept", HF__MEANS({"tls", "yes"}, {"tls-verify", "full"}), .when = "strict"},
    {"ssl-accept", HF__MEANS({"tls", "yes"}, {"tls-verify", "none"}), .when = "accept-invalid-certs"},
    /* MySQL, MariaDB and PostgreSQL */
    {"ssl-mode ssl", HF__MEANS({"tls", "no"}), .when = "disable disabled"},
    {"ssl-mode ssl", HF__MEANS({"tls", "yes"}, {"tls-verify", "none"}), .when = "require required trust no-verify"},
    {"ssl-mode ssl", HF__MEANS({"tls", "yes"}, {"tls-verify", "ca"}), .when = "verify-ca"},
    {"ssl-mode ssl", HF__MEANS({"tls", "yes"}, {"tls-verify", "full"}), .when = "verify-full verify-identity"},
    {"ssl-mode ssl-cert-reqs ssl-accept", HF__REFUSED(UNCLEAR)},
    {"ssl-identity ssl-password ssl-factory trust-store key-store trust-certificate-key-store-url "
     "client-certificate-key-store-url trust-store-password key-store-password "
     "trust-certificate-key-store-password client-certificate-key-store-password",
     HF__REFUSED("is for a key store, which Holdfast cannot read; give PEM files without a passphrase by ca=, cert= "
                 "and key=")},

    {"tls ssl use-ssl", HF__AS_CHOICE(hf__tls_config, asked, "no yes")},
    {"tls-verify", HF__AS_CHOICE(hf__tls_config, verify, "full ca none")},
    {"ca tls-ca ssl-ca ssl-ca-certs ssl-root-cert server-ssl-cert cacert", HF__AS_TEXT(hf__tls_config, ca_file)},
    {"cert tls-cert ssl-cert ssl-certfile", HF__AS_TEXT(hf__tls_config, cert_file)},
    {"key tls-key ssl-key ssl-keyfile", HF__AS_TEXT(hf__tls_config, key_file)},
    {"tls-name ssl-host", HF__AS_TEXT(hf__tls_config, tls_name)},
    {NULL},
};

/* An empty value is usually a variable that was not set. It asks for TLS, but names nothing. Returns whether the
 * option was given. */
static bool drop_if_empty(char **text)
{
    if (*text == NULL)
        return false;
    if (**text == '\0') {
        free(*text);
        *text = NULL;
    }
    return true;
}

static int choose(hf__tls_config *tls, const char *scheme, const char *tls_scheme, hf_error *err)
{
    char **const texts[] = {&tls->ca_file, &tls->cert_file, &tls->key_file, &tls->tls_name};
    bool         by_scheme = tls_scheme != NULL && strcmp(scheme, tls_scheme) == 0;
    bool         has_options = tls->verify != 0, needs_tls = tls->verify != 0 && tls->verify != HF__VERIFY_NONE;

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        has_options |= drop_if_empty(texts[i]);
        needs_tls |= *texts[i] != NULL;
    }
    if (tls->checks_chain && tls->asked == 0)
        tls->asked = HF__TLS_YES;
    if (tls->asked == HF__TLS_NO && by_scheme)
        return hf__fail(err, HF_EINVALID, "tls=no contradicts %s://; remove one of them", scheme);
    if (tls->asked == HF__TLS_NO && (needs_tls || tls->checks_chain))
        return hf__fail(err, HF_EINVALID, "tls=no contradicts ca=, cert=, key= and the like; remove it or them");
    if (tls->asked == 0 && has_options && tls_scheme != NULL && !by_scheme)
        return hf__fail(err, HF_EINVALID, "an option like ca=, cert= or tls-verify= requires TLS: write %s://",
                        tls_scheme);
    tls->on = tls->asked != 0 ? tls->asked == HF__TLS_YES : by_scheme || has_options;
    return HF_OK;
}

int hf__tls_config_settle(hf__tls_config *tls, const char *scheme, const char *tls_scheme, hf_error *err)
{
    bool has_empty_ca = tls->ca_file != NULL && tls->ca_file[0] == '\0';

    if (choose(tls, scheme, tls_scheme, err) != HF_OK)
        return HF_EINVALID;
    if (tls->on && has_empty_ca) /* the system's CAs would take its place */
        return hf__fail(err, HF_EINVALID, "the option \"ca\" of the store URL is empty; name a file, or leave it out");
    if (tls->verify == HF__VERIFY_NONE && tls->checks_chain) /* the stricter setting counts */
        tls->verify = 0;
    if (tls->verify == 0 && tls->skips_name)
        tls->verify = HF__VERIFY_CA;
    if (tls->verify == HF__VERIFY_NONE && tls->ca_file != NULL) /* a named CA is always honoured, as in libpq */
        tls->verify = HF__VERIFY_CA;
    if (tls->key_file != NULL && tls->cert_file == NULL)
        return hf__fail(err, HF_EINVALID, "the option \"key\" of the store URL needs \"cert\" as well");
    if (tls->cert_file != NULL && tls->key_file == NULL && (tls->key_file = strdup(tls->cert_file)) == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a store URL"); /* one file may hold both */
    return HF_OK;
}

void hf__tls_config_finish(hf__tls_config *tls)
{
    free(tls->ca_file);
    free(tls->cert_file);
    free(tls->key_file);
    free(tls->tls_name);
    memset(tls, 0, sizeof *tls);
}

const char *hf__tls_risk(enum hf__tls_verify verify)
{
    if (verify == HF__VERIFY_NONE)
        return "TLS without verification: an attacker on the network path can pose as the server, read the password, "
               "and take and break locks";
    if (verify == HF__VERIFY_CA)
        return "TLS without the server's name verified: any server with a certificate of the same CA can pose as this "
               "one";
    return NULL;
}

const char *hf__tls_overlooked_bundle(const char *default_file)
{
    if (getenv("SSL_CERT_FILE") != NULL || getenv("SSL_CERT_DIR") != NULL || access(default_file, F_OK) == 0)
        return NULL;
    return hf__os_ca_bundle();
}
