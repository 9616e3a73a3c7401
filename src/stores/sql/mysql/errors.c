/* SPDX-License-Identifier: MIT */
/* See errors.h. */
#include "stores/sql/mysql/errors.h"

#include <string.h>

#include "base/error.h"

#define ACCESS_DENIED 1045

static hf__error_class classify_number(unsigned number)
{
    switch (number) {
    case 1213: /* deadlock */
    case 1205: /* lock wait timeout */
    case 3572: /* NOWAIT met a locked row (MySQL) */
    case 1020: /* the row has changed */
    case 1062: /* duplicate key: another client created the row at the same moment */
    case 1317: /* the statement was killed */
    case 1969: /* statement timeout (MariaDB) */
    case 3024: /* statement timeout (MySQL) */
        return HF__ERROR_RETRY;
    case 1048: /* NULL in a NOT NULL column */
        return HF__ERROR_UNMET;
    case 1146: /* no such table */
        return HF__ERROR_NO_TABLE;
    case 1142: /* no privilege on the table, which may not exist */
    case 1143: /* no privilege on a column */
        return HF__ERROR_DENIED;
    case 1040: /* too many connections */
    case 1203:
    case 1226:
    case 1047: /* the node is not ready in its cluster */
    case 1053: /* the server is shutting down */
    case 1927: /* the connection was killed */
    case 1290: /* the server is read-only; a new connection may reach the new primary */
    case 1792:
    case 1836:
    case 1036: /* the table is read-only */
    case 1874: /* InnoDB is read-only, as on the reader of a managed cluster */
    case 3989: /* the schema is read-only */
    case 3032: /* offline mode */
        return HF__ERROR_LOST;
    default:
        return (number >= 2000 && number < 3000) || number >= 5000 ? HF__ERROR_LOST : HF__ERROR_REFUSED;
    }
}

/* A TLS error is a refusal if a certificate, a key or missing TLS support caused it. The library shows that only in
 * its message. Any other TLS error means that the connection broke. */
static hf__error_class classify(unsigned number, const char *state, const char *text)
{
    static const char *const words[] = {"certificate",       "verification", "key",
                                        "SSL is required",   " alert ",      "No such file",
                                        "Permission denied", "unsupported",  "PEM lib"};

    for (size_t i = 0; number == HF__MY_TLS_FAILED && i < sizeof words / sizeof words[0]; i++)
        if (strcasestr(text, words[i]) != NULL)
            return HF__ERROR_REFUSED;
    if (strncmp(state, "40", 2) == 0) /* SQLSTATE class 40: rolled back, in any kind of cluster */
        return HF__ERROR_RETRY;
    return classify_number(number);
}

static bool is_read_only(unsigned number)
{
    return number == 1290 || number == 1792 || number == 1836 || number == 1036 || number == 1874 || number == 3989;
}

/* No list of the other refusals could be complete, since proxies and other engines invent their own. */
static bool is_permanent(unsigned number)
{
    switch (number) {
    case ACCESS_DENIED:
    case 1698: /* the same, without a password */
    case 1130: /* this host may not connect */
    case 1251: /* the login's plugin is missing */
    case 1524:
    case 1820: /* the password has expired */
    case 1862:
    case 3118: /* the account is locked */
    case 4151:
    case 3159: /* the server demands TLS */
    case HF__MY_TLS_FAILED:
    case 1044: /* no privilege on the database, a table, a column, a setting or a routine */
    case 1142:
    case 1143:
    case 1227:
    case 1370:
    case 1049: /* no such database, table or column */
    case 1146:
    case 1054:
    case 1231: /* a setting's value is wrong, as in the schema's check for dropped tables */
    case 1064: /* the server does not know a statement */
    case 1235:
        return true;
    default:
        return false;
    }
}

static const char *tls_advice(const char *text)
{
    if (strstr(text, "SSL is required") != NULL)
        return "turn TLS on in the server, or remove the URL's TLS options";
    if (strstr(text, "No such file") != NULL || strstr(text, "Permission denied") != NULL)
        return "check the files that ca=, cert= and key= name";
    if (strstr(text, "PEM lib") != NULL || (strstr(text, "unsupported") != NULL && strstr(text, "protocol") == NULL))
        return "cert= names the client's certificate, which needs key=, both in PEM files; name a CA by ca=";
    if (strstr(text, " alert ") != NULL)
        return "give a certificate that the server trusts by cert= and key=";
    return "the server's certificate must name the URL's host, and be signed by ca= or by a CA that this system trusts";
}

static const char *advice(const hf__my_conn *conn, unsigned number, hf__error_class error_class)
{
    if (number == HF__MY_TLS_FAILED && conn->target->prefers_tls && !conn->in_step)
        return "the server offers TLS, which has failed; if it always does, mend it there, or add tls=no to the URL";
    switch (error_class) {
    case HF__ERROR_RETRY:
        return "another transaction has locked the row, or a dump or a schema change has locked the table";
    case HF__ERROR_NO_TABLE:
        return "the tables are missing; create them with `holdfast schema mysql`, or remove create=no";
    case HF__ERROR_LOST:
        return is_read_only(number) ? "a server that takes writes is needed"
                                    : "is it running, and reachable from here?";
    default:
        if (number == HF__MY_TLS_FAILED)
            return tls_advice(mysql_error(conn->mysql));
        return "see the privileges and settings in docs/stores/databases.md";
    }
}

static int fail(hf__my_conn *conn, const char *flaw, hf__reply *reply, hf_error *err)
{
    unsigned        number = mysql_errno(conn->mysql);
    hf__error_class error_class = classify(number, mysql_sqlstate(conn->mysql), mysql_error(conn->mysql));
    int status = error_class == HF__ERROR_RETRY || error_class == HF__ERROR_LOST ? HF_EUNREACHABLE : HF_EREFUSED;

    if (reply != NULL)
        reply->error_class = error_class;
    if (!hf__db_report_own_error(conn->target->url, mysql_error(conn->mysql), status, err))
        hf__fail(err, status, "the lock database %s: %.200s (MySQL %u); %s", conn->target->url,
                 mysql_error(conn->mysql), number,
                 flaw != NULL && number == ACCESS_DENIED ? flaw : advice(conn, number, error_class));
    if (err != NULL)
        err->sys = (int)number;
    if (status == HF_EREFUSED && !is_permanent(number))
        hf__error_set_temporary(err);
    return status;
}

int hf__my_fail(hf__my_conn *conn, hf__reply *reply, hf_error *err)
{
    return fail(conn, NULL, reply, err);
}

int hf__my_not_connected(hf__my_conn *conn, const char *password_flaw, hf_error *err)
{
    return fail(conn, password_flaw, NULL, err);
}

int hf__my_timed_out(const hf__my_conn *conn, hf__reply *reply, hf_error *err)
{
    if (reply != NULL)
        reply->error_class = HF__ERROR_LOST;
    return hf__fail(err, HF_EUNREACHABLE, "the lock database %s did not answer in time%s", conn->target->url,
                    reply != NULL ? "; it may be down or overloaded, or another session may have locked a row" : "");
}
