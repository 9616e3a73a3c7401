/* SPDX-License-Identifier: MIT */
/*
 * Arbitrary text as a store URL. It is either refused with a message, or its redacted form parses to the same parts
 * and does not contain the password.
 */
#include "base/url/url.h"

#include <string.h>

#include "base/url/ignored_options.h"
#include "base/url/login.h"
#include "base/url/tls_config.h"
#include "base/url/url_paste.h"
#include "core/stores.h"
#include "core/values/url_review.h"
#include "faults/fuzz/fuzz.h"

#define SECRET "s3cretS3cret"
#define LONGEST 4096 /* URLs of this length or more are refused */

static bool same(const char *a, const char *b)
{
    return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0);
}

static void check_refusal(const hf_url *url, const hf_error *err, int status)
{
    static const hf_url nothing;

    NEED(status == HF_EINVALID && err->status == status);
    NEED(err->text[0] != '\0' && memchr(err->text, '\0', sizeof err->text) != NULL);
    NEED(memcmp(url, &nothing, sizeof nothing) == 0);
}

static void check_shown(const hf_url *url)
{
    hf_url   again;
    hf_error err;

    if (strlen(url->text) >= LONGEST) /* "***" may be longer than what it hides */
        return;
    NEED(hf__url_parse(&again, url->text, &err) == HF_OK);
    NEED(same(again.scheme, url->scheme) && same(again.user, url->user) && same(again.host, url->host));
    NEED(same(again.path, url->path) && again.param_count == url->param_count);
    NEED((again.password == NULL) == (url->password == NULL));
    NEED(same(again.text, url->text));
    hf__url_finish(&again);
}

static void check_options(const hf_url *url)
{
    hf__tls_config         tls = {0};
    hf__login              login = {0};
    hf__url_review         review = {0};
    const hf__option_group groups[] = {{hf__tls_options, &tls, NULL},
                                       {hf__login_options, &login, "sentinel"},
                                       {hf__ignored_options, NULL, NULL},
                                       {NULL}};
    hf_error               err;

    if (hf__url_options_read(url, groups, &err) != HF_OK ||
        hf__tls_config_settle(&tls, url->scheme, NULL, &err) != HF_OK)
        NEED(err.status == HF_EINVALID && err.text[0] != '\0' && url->param_count > 0);
    else
        NEED(tls.on || (tls.ca_file == NULL && tls.cert_file == NULL && tls.verify != HF__VERIFY_FULL));
    hf__tls_config_finish(&tls);
    hf__login_finish(&login);
    hf__url_review_make(&review, url);
    NEED(review.count <= HF__URL_FINDINGS_MAX);
}

static void check_parts(const hf_url *url)
{
    NEED(url->scheme != NULL && url->scheme[0] != '\0' && url->text != NULL);
    NEED(url->path == NULL || url->path[0] != '\0');
    for (size_t i = 0; i < url->param_count; i++) {
        NEED(url->params[i].key != NULL && url->params[i].value != NULL);
        NEED(hf__url_param(url, url->params[i].key) != NULL);
    }
    check_options(url);
    check_shown(url);
}

static void check_text(const char *text)
{
    hf_url   url;
    hf_error err;
    int      status = hf__url_parse(&url, text, &err);

    if (status != HF_OK) {
        check_refusal(&url, &err, status);
        return;
    }
    NEED(strlen(text) < LONGEST && strstr(text, "%00") == NULL && strchr(text, '#') == NULL);
    check_parts(&url);
    hf__url_finish(&url);
}

/* A URL of one of Holdfast's stores means the same with or without the rewriting of pasted URLs. */
static void check_pasted(const char *text)
{
    hf_url   plain, pasted;
    hf_error err;
    int      status = hf__url_parse_pasted(&pasted, text, hf__store_is_known, &err);

    if (status != HF_OK)
        check_refusal(&pasted, &err, status);
    else
        check_parts(&pasted);
    if (hf__url_parse(&plain, text, &err) == HF_OK && hf__store_is_known(plain.scheme) && plain.path != NULL &&
        (plain.path[0] == '/' || strcmp(plain.scheme, "redis") != 0) &&
        strchr(" \t\r\n", text[strlen(text) - 1]) == NULL)
        NEED(status == HF_OK && same(plain.text, pasted.text) && same(plain.password, pasted.password));
    hf__url_finish(&plain);
    hf__url_finish(&pasted);
}

/* The text stands between the host and the password of a connection string. */
static void check_connection_string(const char *text)
{
    char     full[8300];
    hf_url   url;
    hf_error err;

    if (strstr(text, SECRET) != NULL)
        return;
    snprintf(full, sizeof full, "h:6380,%s,password=" SECRET, text);
    if (hf__url_parse_pasted(&url, full, hf__store_is_known, &err) == HF_OK)
        NEED(strstr(url.text, SECRET) == NULL);
    else
        NEED(strstr(err.text, SECRET) == NULL);
    hf__url_finish(&url);
}

/* Prefixes the text with a user and a password, which must not leak. */
static void check_secret(const char *text)
{
    char     full[8300];
    hf_url   url;
    hf_error err;

    if (strstr(text, SECRET) != NULL)
        return;
    snprintf(full, sizeof full, "redis://user:" SECRET "@%s", text);
    if (hf__url_parse(&url, full, &err) == HF_OK) {
        NEED(url.password != NULL && strstr(url.text, SECRET) == NULL);
        hf__url_finish(&url);
    } else {
        NEED(strstr(err.text, SECRET) == NULL);
    }
}

/* The buffer has no room to spare. */
static void check_redaction(char *(*redact)(char *, size_t), const char *text)
{
    char *copy = strdup(text);

    NEED(copy != NULL && strlen(redact(copy, strlen(text) + 1)) <= strlen(text));
    free(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = calloc(1, size + 1);

    NEED(text != NULL);
    memcpy(text, data, size);
    check_text(text);
    check_pasted(text);
    check_redaction(hf_redact, text);
    check_redaction(hf_redact_url, text);
    if (strlen(text) < 8192) {
        check_secret(text);
        check_connection_string(text);
    }
    free(text);
    return 0;
}
