/* SPDX-License-Identifier: MIT */
/* See errors.h. */
#include "stores/sql/postgres/errors.h"

#include <errno.h>
#include <string.h>

#include "base/error.h"

hf__error_class hf__pg_classify(const char *state)
{
    static const struct {
        const char     *state; /* an SQLSTATE, or its two-character class */
        hf__error_class error_class;
    } known[] = {
        {"40", HF__ERROR_RETRY},       {"55P03", HF__ERROR_RETRY}, {"57014", HF__ERROR_RETRY},
        {"23505", HF__ERROR_RETRY},    {"42P07", HF__ERROR_RETRY}, {"42710", HF__ERROR_RETRY},
        {"42P01", HF__ERROR_NO_TABLE}, {"25006", HF__ERROR_LOST},  {"53300", HF__ERROR_LOST},
        {"57", HF__ERROR_LOST},        {"08", HF__ERROR_LOST},     {"25", HF__ERROR_LOST},
        {"42501", HF__ERROR_DENIED},
    };

    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (strncmp(state, known[i].state, strlen(known[i].state)) == 0)
            return known[i].error_class;
    return HF__ERROR_REFUSED;
}

/* A login, a database, a schema, a right or a feature is missing. libpq's own refusals have no SQLSTATE. No list of the
 * other refusals could be complete, since poolers and proxies invent their own. */
static bool is_permanent(const char *state)
{
    static const char *const classes[] = {"28", "3D", "3F", "42", "0A"};

    for (size_t i = 0; i < sizeof classes / sizeof classes[0]; i++)
        if (strncmp(state, classes[i], 2) == 0)
            return true;
    return state[0] == '\0';
}

/* libpq's own errors have no SQLSTATE. Returns NULL if the message is about neither TLS nor a password. */
static const char *login_advice(const char *message)
{
    static const char *const known[][2] = {
        {"no password supplied", "give it in the URL, by password-file=, or in $PGPASSWORD"},
        {"private key", "cert= and sslcert= name the client's certificate, which needs key=; name a CA by ca="},
        {"certificate verify failed", "set ca= to the file with the server's CA certificate"},
        {"root certificate file", "set ca= to the file with the server's CA certificate"},
        {"does not match host name", "name the host as its certificate does, and give the address by hostaddr="},
        {"SSL was required", "turn TLS on in the server, or remove the URL's TLS options"},
        {"valid client certificate", "give a certificate that the server trusts by cert= and key="},
        {"alert unknown ca", "give a certificate that the server trusts by cert= and key="},
    };

    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (strstr(message, known[i][0]) != NULL)
            return known[i][1];
    return NULL;
}

static bool lacks_resources(const char *state)
{
    return strncmp(state, "53", 2) == 0;
}

static const char *advice(hf__error_class error_class, const char *state, const char *message)
{
    if (error_class == HF__ERROR_REFUSED && state[0] == '\0' && login_advice(message) != NULL)
        return login_advice(message);
    switch (error_class) {
    case HF__ERROR_RETRY:
        return "another transaction has locked the row";
    case HF__ERROR_NO_TABLE:
        return "the tables are missing; create them with `holdfast schema postgresql`, or remove create=no";
    case HF__ERROR_LOST:
        return strcmp(state, "25006") == 0 ? "a server that takes writes is needed"
                                           : "is it running, and reachable from here?";
    default:
        return lacks_resources(state) ? "check the server's disk and memory"
                                      : "see the privileges and settings in docs/stores/databases.md";
    }
}

int hf__pg_fail(const hf__pg_conn *conn, hf__error_class error_class, const char *state, const char *message,
                hf__reply *reply, hf_error *err)
{
    int status = error_class == HF__ERROR_RETRY || error_class == HF__ERROR_LOST ? HF_EUNREACHABLE : HF_EREFUSED;
    int len;

    if (message[0] == '\0') /* libpq does not always give a message */
        message = "the connection failed without a reason";
    len = (int)strcspn(message, "\n");
    if (reply != NULL && reply->error_class == HF__ERROR_NONE)
        reply->error_class = error_class;
    if (!hf__db_report_own_error(conn->target->url, message, status, err))
        hf__fail(err, status, "the lock database %s: %.*s%s%s; %s", conn->target->url, len < 200 ? len : 200, message,
                 state[0] != '\0' ? " " : "", state, advice(error_class, state, message));
    if (err != NULL && status == HF_EREFUSED && lacks_resources(state))
        err->sys = ENOSPC; /* contract 31 */
    if (status == HF_EREFUSED && !is_permanent(state))
        hf__error_set_temporary(err);
    return status;
}

int hf__pg_lost(const hf__pg_conn *conn, hf__reply *reply, hf_error *err)
{
    return hf__pg_fail(conn, HF__ERROR_LOST, "", PQerrorMessage(conn->pg), reply, err);
}

/* Extracts the SQLSTATE from a verbose message such as "FATAL: 28P01: ...". Writes "" if there is none. */
static void find_state(const char *line, size_t len, char state[6])
{
    state[0] = '\0';
    for (size_t i = 0; i + 10 <= len && state[0] == '\0'; i++)
        if (memcmp(line + i, ":  ", 3) == 0 && memcmp(line + i + 8, ": ", 2) == 0 &&
            strspn(line + i + 3, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == 5) {
            memcpy(state, line + i + 3, 5);
            state[5] = '\0';
        }
}

/* Whether the error is about a certificate, a key, missing TLS support, a TLS alert or a missing password. These are
 * refusals without an SQLSTATE. A connection that breaks during the handshake is not one of them. */
static bool is_libpq_refusal(const char *line, size_t len)
{
    static const char *const words[] = {"certificate", "private key", "SSL was required", " alert ",
                                        "no password supplied"};

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (memmem(line, len, words[i], strlen(words[i])) != NULL)
            return true;
    return false;
}

/* Poolers have one SQLSTATE for all their own errors, so their words decide. The result is the state that PostgreSQL
 * itself would give. PgBouncer may quote its own failed login at the server, which is not the client's. */
static void translate_pooler(const char *line, size_t len, char state[6])
{
    static const char *const known[][3] = {
        {"08P01", "server login", "08006"},
        {"08P01", "authentication failed", "28P01"},
        {"08P01", "no such user", "28000"},
        {"08P01", "login rejected", "28000"},
        {"08P01", "SSL required", "28000"},
        {"08P01", "no such database", "3D000"},
        {"08P01", "unsupported startup parameter", "0A000"},
        {"XX000", "Max client connections", "53300"},
        {"XX000", "max clients", "53300"},
        {"XX000", "too many clients", "53300"},
    };

    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (strcmp(state, known[i][0]) == 0 && memmem(line, len, known[i][1], strlen(known[i][1])) != NULL) {
            memcpy(state, known[i][2], 6);
            return;
        }
}

/* If any host was unreachable, so is the store: that host may be the one that accepts the client. */
int hf__pg_not_connected(const hf__pg_conn *conn, hf_error *err)
{
    const char     *text = PQerrorMessage(conn->pg);
    hf__error_class error_class = HF__ERROR_NONE;
    char            state[6] = "";
    bool            may_pass = false;

    if (strncmp(text, "invalid ", 8) == 0) /* libpq has checked an option, and has not connected */
        return hf__fail(err, HF_EINVALID,
                        "the lock database %s: %.*s; correct that option (libpq's words are lower case)",
                        conn->target->url, (int)strcspn(text, "\n"), text);
    if (conn->target->raised_by != NULL && strstr(text, "server does not support SSL") != NULL)
        return hf__fail(err, HF_EREFUSED,
                        "the lock database %s has no TLS, for which %s= asks; remove that option, or set "
                        "sslmode=disable to connect in plaintext",
                        conn->target->url, conn->target->raised_by);
    for (const char *line = text; *line != '\0' && error_class != HF__ERROR_LOST;) {
        size_t len = strcspn(line, "\n");
        if (line == text || strncmp(line, "connection to server", 20) == 0) {
            find_state(line, len, state);
            translate_pooler(line, len, state);
            may_pass = may_pass || !is_permanent(state);
            error_class = state[0] != '\0'              ? hf__pg_classify(state)
                          : is_libpq_refusal(line, len) ? HF__ERROR_REFUSED
                                                        : HF__ERROR_LOST;
        }
        line += len + (line[len] == '\n');
    }
    int status = hf__pg_fail(conn, error_class, "", text, NULL, err);
    return status == HF_EREFUSED && may_pass ? hf__error_set_temporary(err) : status;
}

int hf__pg_timed_out(const hf__pg_conn *conn, hf__reply *reply, hf_error *err)
{
    if (reply != NULL)
        reply->error_class = HF__ERROR_LOST;
    return hf__fail(err, HF_EUNREACHABLE, "the lock database %s did not answer in time%s", conn->target->url,
                    reply != NULL ? "; it may be down or overloaded, or another session may have locked a row" : "");
}
