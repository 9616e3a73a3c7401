/* SPDX-License-Identifier: MIT */
/* See connect.h. */
#include "stores/sql/mysql/connect.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/error.h"
#include "base/os/socket.h"
#include "base/threads/blocking.h"
#include "base/threads/fork_gate.h"
#include "base/time/clock.h"
#include "stores/shared/openssl_exit.h"
#include "stores/sql/mysql/dialect.h"
#include "stores/sql/mysql/errors.h"
#include "stores/sql/mysql/freeze.h"
#include "stores/sql/mysql/io.h"
#include "stores/sql/server/driver/failover.h"
#include "stores/sql/server/driver/system_cas.h"

/* The stack of the client library's non-blocking calls. TLS needs more than the default. */
#define STACK_SIZE ((size_t)256 << 10)

#define HOST_SIZE 1025

#define WRITE_TIMEOUT_MOST_S 60 /* the server's default */

#define KEEP_IDLE_S 15 /* as on Redis */
#define KEEP_INTERVAL_S 5
#define KEEP_COUNT 3

#define LENIENT_TLS_VERSION 30400                /* the client library's version: see check_tls() */
#define TLS_VERIFY_STATUS (enum mariadb_value)37 /* MARIADB_TLS_VERIFY_STATUS, which older headers do not have */

#define FORK_WAIT_MS 1000 /* a step that is older than this waits in a login plugin */

/* During a step of connecting, the library may have a socket without close-on-exec. The steps also take turns, since
 * two threads cannot load a plugin at once. */
HF__FORK_GATE(fork_gate, .wait_ms = FORK_WAIT_MS, .counts_from_entry = true);

static pthread_once_t init_once = PTHREAD_ONCE_INIT;

static void init_process(void)
{
    hf__openssl_keep_at_exit();
    mysql_library_init(0, NULL, NULL);
}

/* ---- The socket -------------------------------------------------------------------------------------------------- */

/* The library makes its socket blocking once it is connected, and then reads TLS without a time limit. It may do both
 * in one step, so the socket also gets the shortest timeout, which has the effect of O_NONBLOCK. */
static void set_up_socket(const hf__my_conn *conn)
{
    const struct timeval at_once = {.tv_usec = 1};
    my_socket            fd = mysql_get_socket(conn->mysql);

    if (fd < 0)
        return;
    fcntl(fd, F_SETFD, FD_CLOEXEC);
    if (!conn->target->tls.on && !conn->target->prefers_tls)
        return;
    fcntl(fd, F_SETFL, O_NONBLOCK);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &at_once, sizeof at_once);
}

/* The login that this thread runs. The library passes no argument to its callback. */
typedef struct handshake {
    const hf__my_conn *conn;
    hf__patience      *patience;
    unsigned           turn; /* at the fork gate */
    bool               timed_out;
} handshake;

static _Thread_local handshake *this_handshake;

static void note_reply(hf__patience *patience)
{
    hf__patience_note_reply(patience);
    hf__blocking_set_deadline(patience->deadline_us);
}

/* The library does not return during the TLS handshake, but calls this to wait. The result is that of poll(). */
static int wait_in_handshake(my_socket fd, my_bool reads, int timeout_ms)
{
    handshake *self = this_handshake;

    (void)fd;
    (void)timeout_ms;
    if (self == NULL)
        return 0;
    set_up_socket(self->conn);
    hf__fork_gate_end_turn(&fork_gate, self->turn);
    self->timed_out =
        hf__my_wait(self->conn, reads ? MYSQL_WAIT_READ : MYSQL_WAIT_WRITE, self->patience->deadline_us) == 0;
    if (reads && !self->timed_out)
        note_reply(self->patience);
    self->turn = hf__fork_gate_take_turn(&fork_gate);
    return !self->timed_out;
}

/* ---- Connecting -------------------------------------------------------------------------------------------------- */

/*
 * Overrides the server's defaults and init_connect. A lock wait times out after a second and is retried, so a
 * statement overruns its deadline by a second at most. Idle connections do not time out.
 *
 * The server sends each result at once, and keeps its row locks while a stopped client has no room for one. It gives up
 * (net_write_timeout) when the client itself would have.
 *
 * The last statement makes a Galera node apply the cluster's earlier commits before each transaction. A server
 * without Galera may refuse it.
 */
static const char set_up[] =
    "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED;"
    "SET SESSION TRANSACTION READ WRITE;"
    "SET SESSION autocommit=1,completion_type=0,time_zone='+00:00',sql_mode='STRICT_ALL_TABLES',sql_safe_updates=0,"
    "sql_select_limit=18446744073709551615,innodb_lock_wait_timeout=1,lock_wait_timeout=1,"
    "net_write_timeout=%d,wait_timeout=" HF__MY_IDLE_S ",interactive_timeout=" HF__MY_IDLE_S
    " /*M!100300 ,idle_transaction_timeout=" HF__MY_IDLE_IN_TRANSACTION_S " */;"
    "SELECT @@autocommit," HF__MY_SAYS_TX ",0 /*M!100300 +1 */;"
    "SET SESSION wsrep_sync_wait=7";

typedef struct session {
    bool autocommit, says_tx, ends_idle_transactions;
} session;

static bool on_session_row(void *arg, const hf__sql_value *columns, int count)
{
    if (count == 3)
        *(session *)arg = (session){.autocommit = columns[0].number == 1,
                                    .says_tx = columns[1].number == 1,
                                    .ends_idle_transactions = columns[2].number == 1};
    return true;
}

static int start_session(hf__my_conn *conn, const hf__patience *patience, hf_error *err)
{
    session   found = {.autocommit = false};
    hf__reply reply = {.row = on_session_row, .arg = &found};
    hf_error  failure;
    char      sql[sizeof set_up + sizeof "-2147483648"];
    int       status;

    snprintf(sql, sizeof sql, set_up, (int)MIN(patience->timeout_ms / 1000 + 1, WRITE_TIMEOUT_MOST_S));
    status = hf__my_exchange_plain(conn, sql, patience->deadline_us, &reply, &failure);
    conn->says_tx = found.says_tx;
    conn->ends_idle_transactions = found.ends_idle_transactions;
    if (found.autocommit && (status == HF_OK || reply.error_class == HF__ERROR_REFUSED))
        return HF_OK;
    if (status == HF_OK)
        return hf__fail(err, HF_EREFUSED, "the lock database %s does not allow autocommit in this session",
                        conn->target->url);
    if (err != NULL)
        *err = failure;
    return status;
}

/* A bundle replaces all of OpenSSL's defaults, so its folder of CAs is named too. */
static void set_cas(MYSQL *mysql, const hf__my_target *target)
{
    bool        needs_cas = target->tls.ca_file == NULL && target->tls.verify != HF__VERIFY_NONE && !target->local;
    const char *bundle = needs_cas ? hf__db_overlooked_bundle() : NULL;

    mysql_options(mysql, MYSQL_OPT_SSL_CA, bundle != NULL ? bundle : target->tls.ca_file);
    if (bundle != NULL)
        mysql_options(mysql, MYSQL_OPT_SSL_CAPATH, X509_get_default_cert_dir());
}

static void set_options(hf__my_conn *conn)
{
    const hf__my_target *target = conn->target;
    MYSQL               *mysql = conn->mysql;
    size_t               stack = STACK_SIZE;
    unsigned long        packet = 16ul << 20;
    unsigned             no = 0, one_second = 1, tcp = MYSQL_PROTOCOL_TCP;
    my_bool              verifies = target->tls.on, tls = verifies || target->prefers_tls;

    mysql_options(mysql, MYSQL_OPT_NONBLOCK, &stack);
    mysql_options(mysql, MYSQL_SET_CHARSET_NAME, "utf8mb4");
    mysql_options(mysql, MYSQL_OPT_LOCAL_INFILE, &no);
    mysql_options(mysql, MYSQL_OPT_MAX_ALLOWED_PACKET, &packet);
    mysql_options4(mysql, MYSQL_OPT_CONNECT_ATTR_ADD, "program_name", "holdfast");
    /* A bundled client library passes this to dlopen(), which replaces $ORIGIN with that library's folder. */
    if (HF_MYSQL_PLUGINS[0] != '\0' && getenv("MARIADB_PLUGIN_DIR") == NULL)
        mysql_options(mysql, MYSQL_PLUGIN_DIR, "$ORIGIN/" HF_MYSQL_PLUGINS);
    if (target->tcp)
        mysql_options(mysql, MYSQL_OPT_PROTOCOL, &tcp);
    /* The defaults of both differ from version to version. Only verifying enforces TLS: see stop_verifying(). */
    mysql_options(mysql, MYSQL_OPT_SSL_ENFORCE, &tls);
    mysql_options(mysql, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verifies);
    if (tls)
        mysql_optionsv(mysql, MARIADB_OPT_IO_WAIT, wait_in_handshake);
    if (!target->tls.on)
        return;
    /* On a Unix socket, the first step may reach the handshake before set_up_socket(). This ends its blocking read. */
    if (target->local)
        mysql_options(mysql, MYSQL_OPT_CONNECT_TIMEOUT, &one_second);
    set_cas(mysql, target);
    mysql_options(mysql, MYSQL_OPT_SSL_CERT, target->tls.cert_file);
    mysql_options(mysql, MYSQL_OPT_SSL_KEY, target->tls.key_file);
}

/* With tls=yes, checks that the session is encrypted and the certificate was verified. If no CA is named, library
 * versions from 3.4 on accept an unknown CA from a server that is local or knows the password. */
static int check_tls(const hf__my_conn *conn, hf_error *err)
{
    const hf__my_target *target = conn->target;
    unsigned             faults = ~0u;

    if (!target->tls.on)
        return HF_OK;
    if (mysql_get_ssl_cipher(conn->mysql) == NULL)
        return hf__fail(err, HF_EREFUSED,
                        "the lock database %s: the session is not encrypted, and the URL asks for TLS", target->url);
    if (target->local || target->tls.verify == HF__VERIFY_NONE || target->tls.ca_file != NULL ||
        mysql_get_client_version() < LENIENT_TLS_VERSION ||
        (mariadb_get_infov(conn->mysql, TLS_VERIFY_STATUS, &faults) == 0 && faults == 0))
        return HF_OK;
    return hf__fail(err, HF_EREFUSED,
                    "the lock database %s: no CA that this system trusts has signed the server's certificate; name its "
                    "CA by ca=",
                    target->url);
}

/* A greeting has a header of 4 bytes, the protocol's version 10, a text, 13 more bytes, and then the capabilities. */
static bool offers_tls(const unsigned char *greeting, size_t len)
{
    const unsigned char *end = len > 5 && greeting[4] == 10 ? memchr(greeting + 5, '\0', len - 5) : NULL;
    size_t               at = end != NULL ? (size_t)(end - greeting) + 1 + 13 : len;

    if (at + 2 > len || at + 2 > 4 + (size_t)(greeting[0] | greeting[1] << 8 | greeting[2] << 16))
        return false;
    return ((greeting[at] | greeting[at + 1] << 8) & CLIENT_SSL) != 0;
}

/*
 * Unless the library verifies, it logs in in plaintext to a server that offers no TLS. So verification stays on until
 * the greeting has offered TLS. The library waits for its TCP connection here, and has read nothing yet.
 */
static void stop_verifying(hf__my_conn *conn, int64_t deadline_us)
{
    my_socket               fd = mysql_get_socket(conn->mysql);
    struct sockaddr_storage peer;
    socklen_t               size = sizeof peer;
    unsigned char           greeting[512];
    ssize_t                 len;
    my_bool                 no = false;

    /* If connecting has failed, recv() would take the error away from the library. */
    if (hf__my_wait(conn, MYSQL_WAIT_READ, deadline_us) == 0 || getpeername(fd, (struct sockaddr *)&peer, &size) != 0)
        return;
    len = recv(fd, greeting, sizeof greeting, MSG_PEEK | MSG_DONTWAIT);
    if (len > 0 && offers_tls(greeting, (size_t)len))
        mysql_options(conn->mysql, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &no);
}

/* Any step of connecting may create a socket, so each step passes the fork gate. */
static int connect_start(hf__my_conn *conn, const char *host, const char *password, MYSQL **made)
{
    const hf__my_target *t = conn->target;
    int                  wait;

    this_handshake->turn = hf__fork_gate_take_turn(&fork_gate);
    wait = mysql_real_connect_start(made, conn->mysql, host, t->login.user, password, t->database, t->port, t->socket,
                                    CLIENT_FOUND_ROWS | CLIENT_MULTI_STATEMENTS);
    set_up_socket(conn);
    hf__fork_gate_end_turn(&fork_gate, this_handshake->turn);
    return wait;
}

static int connect_resume(hf__my_conn *conn, hf__patience *patience, MYSQL **made, int ready)
{
    int wait;

    if (ready & MYSQL_WAIT_READ)
        note_reply(patience);
    this_handshake->turn = hf__fork_gate_take_turn(&fork_gate);
    wait = mysql_real_connect_cont(made, conn->mysql, ready);
    set_up_socket(conn);
    hf__fork_gate_end_turn(&fork_gate, this_handshake->turn);
    return wait;
}

/* The server logs each connection that ends without COM_QUIT. An idle socket has room for that, so sending it cannot
 * block. */
static void conn_close(void *arg)
{
    hf__my_conn *conn = arg;
    my_socket    fd = conn->mysql != NULL ? mysql_get_socket(conn->mysql) : -1;
    hf__my_io    guard;

    if (conn->mysql == NULL)
        return;
    hf__my_io_begin(&guard);
    if (fd >= 0) /* so that the library cannot wait for the server */
        shutdown(fd, conn->in_step && !conn->has_unread ? SHUT_RD : SHUT_RDWR);
    mysql_close(conn->mysql);
    hf__my_io_end(&guard);
    conn->mysql = NULL;
    conn->in_step = conn->has_unread = false;
}

/* Firewalls drop connections that are idle for minutes. */
static void keep_alive(const hf__my_conn *conn)
{
    if (!conn->target->local)
        hf__os_keep_alive(mysql_get_socket(conn->mysql), KEEP_IDLE_S, KEEP_INTERVAL_S, KEEP_COUNT);
}

/*
 * Connects to `address`, but verifies the certificate against the URL's host name. The library takes one string for
 * both. It connects before its first wait and copies the name only after the server's greeting, so the buffer is
 * rewritten in between.
 */
static int log_in(hf__my_conn *conn, const char *password, const char *address, hf__patience *patience, hf_error *err)
{
    char      host[HOST_SIZE];
    MYSQL    *made = NULL;
    handshake shake = {.conn = conn, .patience = patience};
    int       status, wait;

    conn->mysql = mysql_init(NULL);
    if (conn->mysql == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection");
    set_options(conn);
    snprintf(host, sizeof host, "%s", address);
    this_handshake = &shake;
    wait = connect_start(conn, host, password, &made);
    snprintf(host, sizeof host, "%s", conn->target->host);
    if (wait != 0 && conn->target->tls.on && conn->target->tls.verify == HF__VERIFY_NONE)
        stop_verifying(conn, patience->deadline_us);
    bool finished = HF__MY_FINISHED(conn, wait, patience->deadline_us, connect_resume(conn, patience, &made, ready_));
    this_handshake = NULL;
    if (!finished || shake.timed_out)
        status = hf__my_timed_out(conn, NULL, err);
    else if (made == NULL)
        status =
            hf__my_not_connected(conn, conn->target->login.file_name != NULL ? hf__password_hint(password) : NULL, err);
    else
        status = check_tls(conn, err);
    conn->in_step = status == HF_OK;
    if (status == HF_OK)
        keep_alive(conn);
    return status == HF_OK ? start_session(conn, patience, err) : status;
}

/* Whether the library may have verified the certificate against the address, by copying the buffer too early. */
static bool verified_wrong_name(const hf__my_conn *conn, int status, const hf_error *err)
{
    if (!conn->target->tls.on || conn->target->tls.verify == HF__VERIFY_NONE)
        return false;
    return status == HF_OK ? strcmp(conn->mysql->host, conn->target->host) != 0 : err->sys == HF__MY_TLS_FAILED;
}

/* ---- The login's thread ------------------------------------------------------------------------------------------ */

/*
 * A login plugin may block, for Kerberos or to ask on the terminal. So a login runs on a thread that can be abandoned,
 * and owns all that it uses. One thread makes all steps, since the library's coroutine may keep the address of errno.
 */
typedef struct login {
    hf__my_target target;
    char          address[HOST_SIZE];
    hf__patience  patience; /* with a duplicate of the caller's stop_fd */
    hf__my_conn   conn;
    int           status;
    hf_error      err;
} login;

static void login_free(void *arg)
{
    login *self = arg;

    conn_close(&self->conn);
    if (self->patience.stop_fd > 0)
        close(self->patience.stop_fd);
    hf__my_target_close(&self->target);
    free(self);
}

/* Returns NULL, with errno set, if there is no memory or no descriptor. */
static login *login_new(const hf__my_target *target, const char *address, const hf__patience *patience)
{
    login *self = calloc(1, sizeof *self);

    if (self == NULL)
        return NULL;
    snprintf(self->address, sizeof self->address, "%s", address != NULL ? address : target->host);
    self->patience = *patience;
    self->patience.stop_fd = patience->stop_fd > 0 ? fcntl(patience->stop_fd, F_DUPFD_CLOEXEC, 1) : 0;
    self->conn = (hf__my_conn){.target = &self->target, .stop_fd = self->patience.stop_fd};
    if (self->patience.stop_fd >= 0 && hf__my_target_copy(&self->target, target))
        return self;
    int error = errno;
    login_free(self);
    errno = error;
    return NULL;
}

static void login_run(void *arg)
{
    login       *self = arg;
    hf__my_conn *conn = &self->conn;
    const char  *name = self->target.host, *password = self->target.login.password;
    hf__my_io    guard;

    hf__fork_gate_enter(&fork_gate); /* the library looks up its default port, under locks of the C library */
    pthread_once(&init_once, init_process);
    hf__fork_gate_leave(&fork_gate);
    hf__my_io_begin(&guard);
    self->status = log_in(conn, password, self->address, &self->patience, &self->err);
    if (strcmp(self->address, name) != 0 && verified_wrong_name(conn, self->status, &self->err)) {
        conn_close(conn);
        self->status = log_in(conn, password, name, &self->patience, &self->err);
    }
    hf__my_io_end(&guard);
}

/* Moves the connection or the error to the caller, and frees the login. */
static int login_finish(login *self, const hf__my_target *target, hf__my_conn *conn, hf_error *err)
{
    int status = self->status;

    if (status == HF_OK) {
        *conn = self->conn;
        conn->target = target;
        conn->stop_fd = 0;
        self->conn.mysql = NULL;
    } else {
        *err = self->err;
    }
    login_free(self);
    return status;
}

static int connect_to(void *conn, void *arg, int host, const char *address, hf__patience *patience, hf_error *err)
{
    const hf__my_target *target = arg;

    (void)host; /* a MySQL URL has one host */
    hf__patience_limit(patience, target->connect_timeout_ms);
    login *self = login_new(target, address, patience);
    if (self == NULL)
        return hf__fail_sys(err, HF_EEXHAUSTED, errno, "cannot begin a connection to the lock database %s",
                            target->url);
    if (hf__blocking_call(&(hf__blocking){login_run, login_free, self}, patience->stop_fd, patience->deadline_us))
        return login_finish(self, target, conn, err);
    return hf__fail(err, HF_EUNREACHABLE,
                    "the lock database %s: the client library did not finish the login in time; the account's login "
                    "plugin may be waiting for a Kerberos server, or for an answer on the terminal",
                    target->url);
}

static void cancel_by(void *conn, int stop_fd)
{
    ((hf__my_conn *)conn)->stop_fd = stop_fd;
}

static int conn_open(void *conn, void *target, const hf__patience *patience, hf_error *err)
{
    hf__my_target     *t = target;
    const hf__host     host = {.name = t->host, .resolve = !t->local};
    const hf__failover failover = {&host, 1, &t->last, sizeof(hf__my_conn), connect_to, conn_close, t};
    int                status = hf__failover_connect(&failover, conn, patience, err);

    cancel_by(conn, patience->stop_fd);
    return status;
}

const hf__driver hf__mysql_driver = {
    .name = "MySQL",
    .size = sizeof(hf__my_conn),
    .dialect = &hf__mysql_dialect,
    .connect = conn_open,
    .cancel_by = cancel_by,
    .close = conn_close,
    .ended = hf__my_ended,
    .exchange = hf__my_exchange,
    .read_only_query = hf__my_read_only_query,
};
