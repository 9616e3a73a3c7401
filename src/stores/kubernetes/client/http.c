/* SPDX-License-Identifier: MIT */
/* See http.h. */
#include "stores/kubernetes/client/http.h"

#include <fcntl.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/error.h"
#include "base/io/resolve.h"
#include "base/os/files.h"
#include "base/os/poll.h"
#include "base/os/socket.h"
#include "base/threads/fork_gate.h"
#include "base/time/clock.h"
#include "base/url/tls_config.h"
#include "stores/kubernetes/client/document.h"
#include "stores/shared/openssl_exit.h"

#define BODY_MAX (256 << 20)
#define SLICE_MS 1000 /* libcurl's waits do not count a suspend */
#define MULTI_TRIES 8
#define KEEP_ALIVE_S 15
#define FORK_WAIT_MS 10000 /* a thread may hang on a certificate's file */

#define SET(http, option, value) (curl_easy_setopt((http)->easy, option, value) == CURLE_OK)

static pthread_once_t curl_once = PTHREAD_ONCE_INIT;

/* Inside libcurl, OpenSSL takes process-wide locks. A child that inherits one hangs at its first connection. No thread
 * waits for the network inside the gate. */
HF__FORK_GATE(fork_gate, .wait_ms = FORK_WAIT_MS);

/* There is no cleanup, since the program may use libcurl too. */
static void start_curl(void)
{
    hf__openssl_keep_at_exit();
    curl_global_init(CURL_GLOBAL_DEFAULT);
}

/* ---- Descriptors ---- */

static bool is_readable(int fd)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};

    return hf__poll(&p, 1, 0) > 0 && p.revents == POLLIN;
}

/*
 * Before version 8.9, a multi handle has two descriptors for wakeups that do not close on exec. No call returns them.
 * They get the lowest free numbers, unless another thread interferes, and a wakeup proves that.
 */
static CURLM *new_multi(void)
{
    int fds[2];

    if (curl_version_info(CURLVERSION_NOW)->version_num >= 0x080900)
        return curl_multi_init();
    for (int tries = 1; tries < MULTI_TRIES; tries++) {
        CURLM *multi;

        fds[0] = open("/dev/null", O_RDONLY | O_CLOEXEC);
        fds[1] = fcntl(fds[0], F_DUPFD_CLOEXEC, 0);
        close(fds[0]);
        close(fds[1]);
        if ((multi = curl_multi_init()) == NULL)
            return NULL;
        if (!is_readable(fds[0]) && curl_multi_wakeup(multi) == CURLM_OK && is_readable(fds[0])) {
            fcntl(fds[0], F_SETFD, FD_CLOEXEC);
            fcntl(fds[1], F_SETFD, FD_CLOEXEC);
            return multi;
        }
        curl_multi_cleanup(multi);
    }
    return curl_multi_init();
}

static curl_socket_t open_socket(void *arg, curlsocktype purpose, struct curl_sockaddr *address)
{
    int fd = hf__os_socket(address->family);

    (void)arg, (void)purpose;
    if (fd >= 0)
        hf__os_keep_alive(fd, KEEP_ALIVE_S, KEEP_ALIVE_S, 3);
    return fd;
}

/* ---- What libcurl reports ---- */

static int note_sending(void *arg, char *remote, char *local, int remote_port, int local_port)
{
    hf__kube_http *http = arg;

    (void)remote, (void)local, (void)remote_port, (void)local_port;
    if (http->sends++ == 0)
        http->sent_us = hf__now_us();
    return CURL_PREREQFUNC_OK;
}

/* Returns 0 for what is no date, or one after the year 9999. */
static int64_t parse_date(const char *text)
{
    int64_t date_s = curl_getdate(text, NULL);

    return date_s > 0 && date_s < INT64_C(253402300800) ? date_s : 0;
}

static size_t take_header(char *bytes, size_t one, size_t len, void *arg)
{
    hf__kube_http *http = arg;
    char           line[64];
    long           code = 0;

    (void)one;
    snprintf(line, sizeof line, "%.*s", (int)MIN(len, sizeof line - 1), bytes);
    if (strncasecmp(line, "Date:", 5) == 0)
        http->date_s = parse_date(line + 5);
    else if (strncasecmp(line, "Retry-After:", 12) == 0)
        http->retry_after_s = MAX(strtoll(line + 12, NULL, 10), 0);
    else if (len <= 2 && curl_easy_getinfo(http->easy, CURLINFO_RESPONSE_CODE, &code) == CURLE_OK && code >= 200)
        http->code = (int)code;
    return len;
}

static size_t take_body(char *bytes, size_t one, size_t len, void *arg)
{
    hf__kube_http *http = arg;

    (void)one;
    return http->body.len + len <= BODY_MAX && hf__buffer_add(&http->body, bytes, len) ? len : 0;
}

/* ---- Opening ---- */

static bool append(struct curl_slist **list, const char *text)
{
    struct curl_slist *longer = curl_slist_append(*list, text);

    if (longer != NULL)
        *list = longer;
    return longer != NULL;
}

static void add_host(hf__buffer *text, const char *before, const char *host)
{
    bool is_ipv6 = strchr(host, ':') != NULL;

    hf__buffer_add(text, before, strlen(before));
    hf__buffer_add(text, "[", is_ipv6);
    hf__buffer_add(text, host, strlen(host));
    hf__buffer_add(text, "]", is_ipv6);
}

/* libcurl's own resolver cannot be abandoned at a deadline. So it gets the addresses, under a name that no one uses. */
static bool set_addresses(hf__kube_http *http, const struct addrinfo *list)
{
    hf__buffer entry = {0};
    char       text[100];
    bool       ok;

    snprintf(text, sizeof text, "server.invalid:%s:", http->target->host->port);
    hf__buffer_add(&entry, text, strlen(text));
    for (const struct addrinfo *at = list; at != NULL; at = at->ai_next)
        if (getnameinfo(at->ai_addr, at->ai_addrlen, text, sizeof text, NULL, 0, NI_NUMERICHOST) == 0)
            add_host(&entry, at != list ? "," : "", text);
    ok = !entry.failed && append(&http->addresses, entry.bytes) && append(&http->route, "::server.invalid:") &&
         SET(http, CURLOPT_RESOLVE, http->addresses) && SET(http, CURLOPT_CONNECT_TO, http->route);
    hf__buffer_finish(&entry);
    return ok;
}

static bool set_pem(hf__kube_http *http, CURLoption option, const char *pem)
{
    struct curl_blob blob = {(void *)pem, pem != NULL ? strlen(pem) : 0, CURL_BLOB_COPY};

    return pem == NULL || SET(http, option, &blob);
}

/* A cluster's CA replaces all of the system's. A resumed session would keep a certificate that was rotated. */
static bool set_tls(hf__kube_http *http)
{
    const hf__kube_target *t = http->target;
    const char            *ca = hf__kube_text(t->cluster, "certificate-authority-data");
    const char            *ca_file = hf__kube_text(t->cluster, "certificate-authority");
    const char            *certificate = hf__kube_text(t->user, "client-certificate-data");
    const char            *key = hf__kube_text(t->user, "client-key-data");

    curl_easy_setopt(http->easy, CURLOPT_CAPATH, NULL);
    return SET(http, CURLOPT_CAINFO,
               ca != NULL        ? NULL
               : ca_file != NULL ? ca_file
                                 : hf__os_ca_bundle()) &&
           SET(http, CURLOPT_SSLCERT, certificate != NULL ? NULL : hf__kube_text(t->user, "client-certificate")) &&
           SET(http, CURLOPT_SSLKEY, key != NULL ? NULL : hf__kube_text(t->user, "client-key")) &&
           set_pem(http, CURLOPT_CAINFO_BLOB, ca) && set_pem(http, CURLOPT_SSLCERT_BLOB, certificate) &&
           set_pem(http, CURLOPT_SSLKEY_BLOB, key) && SET(http, CURLOPT_KEYPASSWD, "") &&
           SET(http, CURLOPT_SSL_VERIFYPEER, (long)(t->verify != HF__VERIFY_NONE)) &&
           SET(http, CURLOPT_SSL_VERIFYHOST, t->verify == HF__VERIFY_FULL ? 2L : 0L) &&
           SET(http, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) && SET(http, CURLOPT_SSL_SESSIONID_CACHE, 0L);
}

static bool set_options(hf__kube_http *http)
{
    return SET(http, CURLOPT_NOSIGNAL, 1L) && SET(http, CURLOPT_PROXY, "") && SET(http, CURLOPT_PATH_AS_IS, 1L) &&
           SET(http, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(http, CURLOPT_USERAGENT, "holdfast") &&
           SET(http, CURLOPT_ERRORBUFFER, http->problem) && SET(http, CURLOPT_OPENSOCKETFUNCTION, open_socket) &&
           SET(http, CURLOPT_PREREQFUNCTION, note_sending) && SET(http, CURLOPT_PREREQDATA, http) &&
           SET(http, CURLOPT_HEADERFUNCTION, take_header) && SET(http, CURLOPT_HEADERDATA, http) &&
           SET(http, CURLOPT_WRITEFUNCTION, take_body) && SET(http, CURLOPT_WRITEDATA, http) &&
           curl_multi_setopt(http->multi, CURLMOPT_MAXCONNECTS, 1L) == CURLM_OK;
}

int hf__kube_http_open(hf__kube_http **result, const hf__kube_target *target, int stop_fd, int64_t deadline_us,
                       hf_error *err)
{
    struct addrinfo *list = hf__resolve_until(target->host->name, target->host->port, stop_fd, deadline_us, err);
    hf__kube_http   *http;
    bool             ok;

    if (list == NULL)
        return HF_EUNREACHABLE;
    hf__fork_gate_enter(&fork_gate);
    pthread_once(&curl_once, start_curl);
    if ((http = calloc(1, sizeof *http)) != NULL)
        *http = (hf__kube_http){.target = target, .multi = new_multi(), .easy = curl_easy_init()};
    hf__fork_gate_leave(&fork_gate);
    ok = http != NULL && http->multi != NULL && http->easy != NULL && set_options(http) && set_addresses(http, list) &&
         set_tls(http);
    freeaddrinfo(list);
    *result = ok ? http : NULL;
    if (ok)
        return HF_OK;
    hf__kube_http_close(http);
    return hf__fail(err, HF_EEXHAUSTED, "libcurl cannot be set up: it lacks memory, descriptors or OpenSSL");
}

void hf__kube_http_close(hf__kube_http *http)
{
    if (http == NULL)
        return;
    hf__fork_gate_enter(&fork_gate);
    curl_multi_remove_handle(http->multi, http->easy);
    curl_easy_cleanup(http->easy);
    curl_multi_cleanup(http->multi);
    hf__fork_gate_leave(&fork_gate);
    curl_slist_free_all(http->addresses);
    curl_slist_free_all(http->route);
    curl_slist_free_all(http->headers);
    hf__buffer_finish(&http->body);
    free(http);
}

/* ---- An exchange ---- */

/* The URL has the name that the certificate must have. The header Host has the server's own. */
static bool set_url(hf__kube_http *http, const char *path)
{
    const hf__kube_target *t = http->target;
    const char            *name = hf__kube_text(t->cluster, "tls-server-name");
    const char *const      rest[] = {":", t->host->port, t->prefix, path};
    hf__buffer             url = {0};
    bool                   ok;

    add_host(&url, t->has_tls ? "https://" : "http://", name != NULL ? name : t->host->name);
    for (size_t i = 0; i < sizeof rest / sizeof rest[0]; i++)
        hf__buffer_add(&url, rest[i], strlen(rest[i]));
    ok = !url.failed && SET(http, CURLOPT_URL, url.bytes);
    hf__buffer_finish(&url);
    return ok;
}

/* The value is one word, and ends at any of `ends`. */
static bool add_header(hf__kube_http *http, const char *start, const char *value, const char *ends)
{
    char *line;
    bool  ok;

    if (asprintf(&line, "%s %.*s", start, (int)strcspn(value, ends), value) < 0)
        return false;
    ok = append(&http->headers, line);
    hf__password_wipe(line);
    return ok;
}

static bool set_headers(hf__kube_http *http, const char *token)
{
    curl_slist_free_all(http->headers);
    http->headers = NULL;
    return add_header(http, "Host:", strstr(http->target->server, "//") + 2, "/\r\n") &&
           append(&http->headers, "Accept: application/json") && append(&http->headers, "Expect:") &&
           append(&http->headers, "Content-Type: application/json") &&
           (token == NULL || add_header(http, "Authorization: Bearer", token, " \r\n")) &&
           SET(http, CURLOPT_HTTPHEADER, http->headers);
}

int hf__kube_http_begin(hf__kube_http *http, const char *method, const char *path, const char *body,
                        const hf__kube_credential *credential, hf_error *err)
{
    hf__fork_gate_enter(&fork_gate);
    curl_multi_remove_handle(http->multi, http->easy);
    hf__fork_gate_leave(&fork_gate);
    hf__buffer_finish(&http->body);
    http->body = (hf__buffer){0};
    http->code = http->sends = 0;
    http->is_done = false;
    http->sent_us = http->date_s = http->retry_after_s = 0;
    if (set_url(http, path) && set_headers(http, credential->token) &&
        set_pem(http, CURLOPT_SSLCERT_BLOB, credential->certificate) &&
        set_pem(http, CURLOPT_SSLKEY_BLOB, credential->key) &&
        (body != NULL ? SET(http, CURLOPT_POSTFIELDSIZE, (long)strlen(body)) && SET(http, CURLOPT_COPYPOSTFIELDS, body)
                      : SET(http, CURLOPT_HTTPGET, 1L)) &&
        SET(http, CURLOPT_CUSTOMREQUEST, method) && curl_multi_add_handle(http->multi, http->easy) == CURLM_OK)
        return HF_OK;
    return hf__kube_no_memory(err);
}

static int explain(const hf__kube_http *http, CURLcode result, hf_error *err)
{
    const hf__kube_target *t = http->target;
    const char            *problem = http->problem[0] != '\0' ? http->problem : curl_easy_strerror(result);

    switch (result) {
    case CURLE_OUT_OF_MEMORY:
    case CURLE_WRITE_ERROR:
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a reply of the API server %s", t->server);
    case CURLE_PEER_FAILED_VERIFICATION:
        return hf__fail(err, HF_EREFUSED, "the certificate of the API server %s is not trusted: %s; check the CA in %s",
                        t->server, problem, t->ca_source);
    case CURLE_SSL_CERTPROBLEM:
        return hf__fail(err, HF_EREFUSED, "the certificate or key of %s is unusable: %s", t->login_source, problem);
    case CURLE_SSL_CACERT_BADFILE:
        return hf__fail(err, HF_EREFUSED, "the CA in %s is unusable: %s", t->ca_source, problem);
    case CURLE_URL_MALFORMAT:
        return hf__fail(err, HF_EREFUSED, "the address or TLS name of the API server %s is unusable: %s", t->server,
                        problem);
    case CURLE_COULDNT_CONNECT: /* its text would name server.invalid */
        return hf__fail(err, HF_EUNREACHABLE, "cannot connect to the API server %s", t->server);
    default:
        return hf__fail(err, HF_EUNREACHABLE, "the connection to the API server %s has failed: %s", t->server, problem);
    }
}

int hf__kube_http_step(hf__kube_http *http, int stop_fd, int64_t until_us, hf_error *err)
{
    struct curl_waitfd stop = {stop_fd, CURL_WAIT_POLLIN, 0};
    int                wait_ms = (int)MIN(hf__ms_until(until_us, hf__now_us()), SLICE_MS) + 1, count;
    const CURLMsg     *message;
    CURLMcode          code;

    if (curl_multi_poll(http->multi, &stop, 1, wait_ms, NULL) != CURLM_OK)
        return hf__kube_no_memory(err);
    if (stop.revents != 0)
        return HF_CANCELLED;
    hf__fork_gate_enter(&fork_gate);
    code = curl_multi_perform(http->multi, &count);
    hf__fork_gate_leave(&fork_gate);
    if (code != CURLM_OK)
        return hf__kube_no_memory(err);
    if ((message = curl_multi_info_read(http->multi, &count)) == NULL)
        return HF_OK;
    http->is_done = message->data.result == CURLE_OK;
    return http->is_done ? HF_OK : explain(http, message->data.result, err);
}
