/* SPDX-License-Identifier: MIT */
/*
 * A private MariaDB or PostgreSQL server, on a loopback port and in a folder below dbserver_base_folder(). The
 * server dies with the thread that started it, so start it on the main thread. PostgreSQL refuses to run as root, so
 * root runs it as "postgres" or "nobody".
 *
 * $HF_MYSQLD names a mysqld to use instead of MariaDB. $HF_POSTGRES names the folder of another PostgreSQL's
 * programs.
 */
#ifndef HF_TESTS_DBSERVER_H
#define HF_TESTS_DBSERVER_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

typedef struct dbserver {
    bool  postgres;
    bool  durable; /* commits reach the disk; else they only outlive the server */
    pid_t pid;     /* 0: it does not run */
    int   port;
    char  folder[PATH_MAX];
    char  url[128];
} dbserver;

/* More arguments for servers that are started from now on, ending with NULL. Without such a list, MySQL offers no TLS,
 * so that a proxy can read the statements. */
extern const char *const *dbserver_extra_args;

/* `kind` is "mysql" or "postgresql". Makes the folder and the database, and starts the server. False, with the reason
 * on standard error. */
bool dbserver_start(dbserver *server, const char *kind, bool durable);

/* The folder for the files that a server reads and writes. For PostgreSQL it is the working directory, if the server's
 * user can enter that. Otherwise, and always for MySQL, it is a temporary folder, which is removed when this process
 * ends. Returns NULL and sets errno on failure. */
const char *dbserver_base_folder(bool postgres);

/* Kills the server with SIGKILL; restarts it with the same files and port. */
void dbserver_kill(dbserver *server);
bool dbserver_restart(dbserver *server);

/* Has the server read its certificates again. */
bool dbserver_reload(const dbserver *server);

/* True if the server runs as another user than the test. That user must own the server's files. */
bool dbserver_owner(const dbserver *server, uid_t *user, gid_t *group);

/* Runs SQL with the server's command-line client. `text` (may be NULL) receives the first line of the result. */
bool dbserver_sql(const dbserver *server, const char *sql, char *text, size_t size);

/* Starts the SQL and returns the process to wait for. */
pid_t dbserver_sql_start(const dbserver *server, const char *sql);

/* Ends the connections of all clients of this library. */
bool dbserver_cut(const dbserver *server);

/* Kills the server and removes its folder. */
void dbserver_end(dbserver *server);

#endif
