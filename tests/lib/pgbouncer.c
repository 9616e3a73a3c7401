/* SPDX-License-Identifier: MIT */
#include "pgbouncer.h"

#include <stdio.h>
#include <unistd.h>

#include "server.h"

#define DEBIAN_PROGRAM "/usr/sbin/pgbouncer" /* not in the PATH of ordinary users */

static bool accepts(void *port)
{
    int fd = server_connect(*(int *)port);

    return fd >= 0 && close(fd) == 0;
}

static bool enter(const void *folder)
{
    return chdir(folder) == 0;
}

static bool configure(const dbserver *server, int sessions, int port)
{
    char text[1024];

    snprintf(text, sizeof text,
             "[databases]\npostgres = host=127.0.0.1 port=%d dbname=postgres\n[pgbouncer]\nlisten_addr=127.0.0.1\n"
             "listen_port=%d\nunix_socket_dir=\nauth_type=trust\nauth_file=pooler.users\npool_mode=transaction\n"
             "default_pool_size=%d\nserver_login_retry=1\n",
             server->port, port, sessions);
    return server_write_file(server->folder, "pooler.ini", text) &&
           server_write_file(server->folder, "pooler.users", "\"app\" \"\"\n");
}

/* PgBouncer refuses to run as root, as PostgreSQL does. */
pid_t pgbouncer_start(const dbserver *server, int sessions, int *port)
{
    const char *argv[] = {access(DEBIAN_PROGRAM, X_OK) == 0 ? DEBIAN_PROGRAM : "pgbouncer", "-q", "pooler.ini", NULL};
    server_process process = {.argv = argv, .folder = server->folder, .prepare = enter, .arg = server->folder};
    uid_t          user;
    gid_t          group;
    pid_t          pid = 0;

    if (dbserver_owner(server, &user, &group))
        process.user = getpwuid(user);
    *port = server_port();
    if (configure(server, sessions, *port) && (pid = server_spawn(&process)) > 0 && server_await(&pid, accepts, port))
        return pid;
    fprintf(stderr, "PgBouncer did not start:\n");
    server_print_log(server->folder);
    server_kill(&pid);
    return 0;
}
