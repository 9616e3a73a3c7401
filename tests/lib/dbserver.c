/* SPDX-License-Identifier: MIT */
#include "lib/dbserver.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include "lib/program.h"
#include "lib/server.h"
#include "lib/timing.h"

#define BACKENDS_EXIT_MS 10000
#define MAX_ARGS 40

const char *const *dbserver_extra_args;

/* ---- Processes -------------------------------------------------------------------------------------------------- */

/* The user that runs the server. NULL: the test's user. */
static const struct passwd *other_user(const dbserver *server)
{
    const struct passwd *user;

    if (!server->postgres || geteuid() != 0)
        return NULL;
    user = getpwnam("postgres");
    return user != NULL ? user : getpwnam("nobody");
}

static bool enter_folder(const void *folder)
{
    return chdir(folder) == 0 && setenv("TMPDIR", folder, 1) == 0;
}

static pid_t spawn(const dbserver *server, const char *const *argv)
{
    return server_spawn(&(server_process){.argv = argv,
                                          .folder = server->folder,
                                          .user = other_user(server),
                                          .prepare = enter_folder,
                                          .arg = server->folder});
}

/* Starts the server with the test's extra arguments. */
static pid_t spawn_server(const dbserver *server, const char *const *argv)
{
    const char *all[MAX_ARGS + 1] = {NULL};
    int         count = 0;

    for (; argv[count] != NULL && count < MAX_ARGS; count++)
        all[count] = argv[count];
    for (const char *const *more = dbserver_extra_args; more != NULL && *more != NULL && count < MAX_ARGS; more++)
        all[count++] = *more;
    return spawn(server, all);
}

static bool succeeds(pid_t pid)
{
    return pid > 0 && program_wait(pid) == 0;
}

/* ---- Folders ---------------------------------------------------------------------------------------------------- */

/* A helper process waits until this process has ended, however it ends, and then removes the folder. */
static bool remove_at_end(const char *path)
{
    int   fds[2];
    char  byte;
    pid_t pid;

    if (pipe2(fds, O_CLOEXEC) != 0)
        return false;
    pid = fork();
    if (pid == 0) {
        if (setsid() < 0 || fork() != 0) /* detached, so that it outlives a killed test */
            _exit(0);
        dup2(fds[0], 0);
        syscall(SYS_close_range, 1, ~0U, 0);
        while (read(0, &byte, 1) < 0 && errno == EINTR)
            continue;
        remove_tree(path);
        _exit(0);
    }
    close(fds[0]);
    return succeeds(pid); /* the write end stays open until this process ends */
}

static bool can_enter(const struct passwd *user, const char *path)
{
    pid_t pid = fork();

    if (pid == 0)
        _exit(!server_become(user) || access(path, X_OK) != 0);
    return succeeds(pid);
}

/* The AppArmor profiles of MariaDB and MySQL allow no files under a home folder, but they do allow the user's own files
 * under /tmp and /var/tmp. Of these two, /tmp is often kept in memory, where no commit would reach a disk. */
const char *dbserver_base_folder(bool postgres)
{
    static char          here[PATH_MAX - 64], elsewhere[] = "/var/tmp/holdfast-test-XXXXXX";
    static bool          made;
    const struct passwd *user = other_user(&(dbserver){.postgres = postgres});

    if (getcwd(here, sizeof here) == NULL)
        return NULL;
    if (postgres && (user == NULL || can_enter(user, here)))
        return here;
    if (!made)
        made = mkdtemp(elsewhere) != NULL && chmod(elsewhere, 0711) == 0 && remove_at_end(elsewhere);
    return made ? elsewhere : NULL;
}

/* ---- MariaDB, or MySQL ------------------------------------------------------------------------------------------ */

/* The path of a MySQL server to use instead of MariaDB, or NULL. */
static const char *other_mysqld(void)
{
    return getenv("HF_MYSQLD");
}

/* Debian keeps it off the path of ordinary users. */
static const char *mariadbd(void)
{
    return access("/usr/sbin/mariadbd", X_OK) == 0 ? "/usr/sbin/mariadbd" : "mariadbd";
}

static bool mysql_make(const dbserver *server)
{
    char        data[PATH_MAX + 32];
    const char *initialize[] = {
        other_mysqld(), "--no-defaults", "--initialize-insecure", data, geteuid() == 0 ? "--user=root" : NULL, NULL};
    const char *argv[] = {"mariadb-install-db",
                          "--no-defaults",
                          data,
                          "--auth-root-authentication-method=normal",
                          "--skip-test-db",
                          "--innodb-log-file-size=8M",
                          "--innodb-buffer-pool-size=16M",
                          NULL}; /* with --user, the script would split the folder's path at a space */

    snprintf(data, sizeof data, "--datadir=%s/data", server->folder);
    return succeeds(spawn(server, other_mysqld() != NULL ? initialize : argv));
}

static bool mysql_prepare_folder(const dbserver *server)
{
    return server_write_file(server->folder, "init.sql",
                             "CREATE DATABASE IF NOT EXISTS locks;\n"
                             "CREATE USER IF NOT EXISTS app@'%';\n"
                             "GRANT ALL ON *.* TO app@'%' WITH GRANT OPTION;\n");
}

static pid_t mysql_run(const dbserver *server)
{
    char        data[PATH_MAX + 32], init[PATH_MAX + 32], port[32];
    const char *no_tls = other_mysqld() != NULL ? "--tls-version=" : "--skip-ssl";
    const char *argv[] = {other_mysqld() != NULL ? other_mysqld() : mariadbd(),
                          "--no-defaults",
                          data,
                          init,
                          port,
                          "--bind-address=127.0.0.1",
                          "--socket=server.sock",
                          "--pid-file=server.pid",
                          "--skip-log-bin",
                          "--skip-name-resolve",
                          "--performance-schema=OFF",
                          "--max-connections=500",
                          "--innodb-buffer-pool-size=32M",
                          "--loose-innodb-log-file-size=8M", /* MySQL 9 has none */
                          "--loose-mysqlx=OFF",              /* MySQL's X plugin listens on all addresses */
                          server->durable ? "--innodb-flush-log-at-trx-commit=1" : "--innodb-flush-log-at-trx-commit=2",
                          dbserver_extra_args != NULL ? "--tls-version=TLSv1.2,TLSv1.3" : no_tls,
                          geteuid() == 0 ? "--user=root" : NULL,
                          NULL};

    snprintf(data, sizeof data, "--datadir=%s/data", server->folder);
    snprintf(init, sizeof init, "--init-file=%s/init.sql", server->folder);
    snprintf(port, sizeof port, "--port=%d", server->port);
    return spawn_server(server, argv);
}

/* A server that accepts clients sends a greeting. */
static bool mysql_is_ready(void *arg)
{
    const dbserver *server = arg;
    struct timeval  timeout = {.tv_sec = 2};
    int             fd = server_connect(server->port);
    char            byte;

    if (fd < 0)
        return false;
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    bool greets = recv(fd, &byte, 1, 0) == 1;
    close(fd);
    return greets;
}

/* ---- PostgreSQL ------------------------------------------------------------------------------------------------- */

/* Debian keeps the server's programs off the path. */
static const char *postgres_program(const char *name)
{
    static char path[PATH_MAX];
    const char *other = getenv("HF_POSTGRES");

    if (other != NULL) {
        snprintf(path, sizeof path, "%s/%s", other, name);
        return path;
    }
    for (int version = 20; version >= 12; version--) {
        snprintf(path, sizeof path, "/usr/lib/postgresql/%d/bin/%s", version, name);
        if (access(path, X_OK) == 0)
            return path;
    }
    snprintf(path, sizeof path, "%s", name);
    return path;
}

static bool postgres_make(const dbserver *server)
{
    const char *argv[] = {postgres_program("initdb"),
                          "--pgdata=data",
                          "--username=app",
                          "--auth=trust",
                          "--no-sync",
                          "--encoding=UTF8",
                          "--locale=C",
                          NULL};

    return succeeds(spawn(server, argv));
}

static bool postgres_prepare_folder(const dbserver *server)
{
    const struct passwd *user = other_user(server);

    return user == NULL || chown(server->folder, user->pw_uid, user->pw_gid) == 0;
}

static pid_t postgres_run(const dbserver *server)
{
    char        port[16], data[PATH_MAX + 8];
    const char *argv[] = {postgres_program("postgres"),
                          "-D",
                          data,
                          "-p",
                          port,
                          "-c",
                          "listen_addresses=127.0.0.1",
                          "-c",
                          "unix_socket_directories=",
                          "-c",
                          "max_connections=300",
                          "-c",
                          "shared_buffers=32MB",
                          "-c",
                          server->durable ? "fsync=on" : "fsync=off",
                          "-c",
                          server->durable ? "shared_preload_libraries=pg_stat_statements" : "shared_preload_libraries=",
                          NULL};

    snprintf(port, sizeof port, "%d", server->port);
    snprintf(data, sizeof data, "%s/data", server->folder);
    return spawn_server(server, argv);
}

static bool postgres_is_ready(void *arg)
{
    const dbserver *server = arg;
    char            port[16];
    const char     *argv[] = {postgres_program("pg_isready"), "-q", "-h", "127.0.0.1", "-p", port, NULL};

    snprintf(port, sizeof port, "%d", server->port);
    return succeeds(spawn(server, argv));
}

/* ---- Both ------------------------------------------------------------------------------------------------------- */

static bool copy_tree(const char *from, const char *to)
{
    const char *argv[] = {"cp", "-a", "--sparse=always", from, to, NULL};

    return succeeds(program_start((char *const *)argv));
}

/* MySQL keeps its UUID in auto.cnf, and a replica refuses a source with its own UUID. Without the file, each server
 * makes a new one. */
static void forget_uuid(const char *data)
{
    char path[PATH_MAX + 32];

    snprintf(path, sizeof path, "%s/auto.cnf", data);
    unlink(path);
}

/* Several tests may do this at once. The first rename wins. */
static void keep_prepared(const char *data, const char *prepared)
{
    char copy[PATH_MAX + 32];

    forget_uuid(data);
    snprintf(copy, sizeof copy, "%s-%d", prepared, (int)getpid());
    if (!copy_tree(data, copy) || rename(copy, prepared) != 0)
        remove_tree(copy);
}

/* The tests of one run share the folder $HF_PREPARED. The first new data folder of each kind is copied there, and
 * serves all later servers. */
static bool make_data(const dbserver *server)
{
    const char *shared = getenv("HF_PREPARED");
    const char *kind = server->postgres ? "postgresql" : other_mysqld() != NULL ? "mysql" : "mariadb";
    char        data[PATH_MAX + 8], prepared[PATH_MAX];

    snprintf(data, sizeof data, "%s/data", server->folder);
    snprintf(prepared, sizeof prepared, "%s/%s", shared != NULL ? shared : "", kind);
    if (shared != NULL && access(prepared, F_OK) == 0)
        return copy_tree(prepared, data);
    if (!(server->postgres ? postgres_make(server) : mysql_make(server)))
        return false;
    if (shared != NULL)
        keep_prepared(data, prepared);
    return true;
}

bool dbserver_restart(dbserver *server)
{
    server->pid = server->postgres ? postgres_run(server) : mysql_run(server);
    if (server_await(&server->pid, server->postgres ? postgres_is_ready : mysql_is_ready, server))
        return true;
    fprintf(stderr, "the database server did not start:\n");
    server_print_log(server->folder);
    return false;
}

bool dbserver_start(dbserver *server, const char *kind, bool durable)
{
    const char *place = dbserver_base_folder(strcmp(kind, "postgresql") == 0);

    memset(server, 0, sizeof *server);
    server->postgres = strcmp(kind, "postgresql") == 0;
    server->durable = durable;
    server->port = server_port();
    if (place != NULL)
        snprintf(server->folder, sizeof server->folder, "%s/db-XXXXXX", place);
    if (place == NULL || mkdtemp(server->folder) == NULL) {
        fprintf(stderr, "no folder for a database server: %s\n", strerror(errno));
        server->folder[0] = '\0';
        return false;
    }
    if (server->postgres)
        snprintf(server->url, sizeof server->url, "postgresql://app@127.0.0.1:%d/postgres", server->port);
    else
        snprintf(server->url, sizeof server->url, "mysql://app@127.0.0.1:%d/locks", server->port);
    if ((server->postgres ? postgres_prepare_folder(server) : mysql_prepare_folder(server)) && make_data(server))
        return dbserver_restart(server);
    fprintf(stderr, "the database could not be made:\n");
    server_print_log(server->folder);
    return false;
}

/* PostgreSQL's backends exit when they notice that the postmaster has died. A new postmaster refuses to start while one
 * of them is attached to the old shared memory segment, whose key and id are line 7 of postmaster.pid. */
static void await_backends_gone(const dbserver *server)
{
    int64_t         until_ms = timing_now_ms() + BACKENDS_EXIT_MS;
    char            path[PATH_MAX + 32], line[PATH_MAX];
    struct shmid_ds segment;
    int             id = -1;

    snprintf(path, sizeof path, "%s/data/postmaster.pid", server->folder);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return;
    for (int number = 1; fgets(line, sizeof line, file) != NULL; number++)
        if (number == 7)
            sscanf(line, "%*s %d", &id);
    fclose(file);
    while (shmctl(id, IPC_STAT, &segment) == 0 && segment.shm_nattch > 0 && timing_now_ms() < until_ms)
        timing_sleep_ms(10);
    shmctl(id, IPC_RMID, NULL);
}

void dbserver_kill(dbserver *server)
{
    if (server->pid <= 0)
        return;
    server_kill(&server->pid);
    if (server->postgres)
        await_backends_gone(server);
}

bool dbserver_reload(const dbserver *server)
{
    return server->postgres ? kill(server->pid, SIGHUP) == 0 : dbserver_sql(server, "FLUSH SSL", NULL, 0);
}

bool dbserver_owner(const dbserver *server, uid_t *user, gid_t *group)
{
    const struct passwd *other = other_user(server);

    if (other == NULL)
        return false;
    *user = other->pw_uid;
    *group = other->pw_gid;
    return true;
}

/* ---- SQL -------------------------------------------------------------------------------------------------------- */

static pid_t sql_run(const dbserver *server, const char *sql, int out)
{
    char        port[16];
    const char *mysql[] = {"mariadb",    "--no-defaults", "--host=127.0.0.1",    "--port",    port, "--user=app",
                           "--skip-ssl", "--batch",       "--skip-column-names", "--execute", sql,  "locks",
                           NULL};
    const char *psql[] = {"psql",  "-h", "127.0.0.1",       "-p", port, "-U", "app", "-d", "postgres",
                          "-AtqX", "-v", "ON_ERROR_STOP=1", "-c", sql,  NULL};
    pid_t       parent = getpid(), pid;

    snprintf(port, sizeof port, "%d", server->port);
    pid = fork();
    if (pid != 0)
        return pid;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent || (out >= 0 && dup2(out, 1) < 0))
        _exit(126);
    if (server->postgres) /* Debian's psql on the path is a script that takes ten times as long */
        execv(postgres_program("psql"), (char *const *)psql);
    execvp(server->postgres ? psql[0] : mysql[0], (char *const *)(server->postgres ? psql : mysql));
    _exit(127);
}

pid_t dbserver_sql_start(const dbserver *server, const char *sql)
{
    return sql_run(server, sql, -1);
}

bool dbserver_sql(const dbserver *server, const char *sql, char *text, size_t size)
{
    char    answer[4096];
    size_t  used = 0;
    ssize_t n;
    int     fds[2];
    pid_t   pid;

    if (pipe2(fds, O_CLOEXEC) != 0)
        return false;
    pid = sql_run(server, sql, fds[1]);
    close(fds[1]);
    while ((n = read(fds[0], answer + used, sizeof answer - 1 - used)) > 0)
        used += (size_t)n;
    close(fds[0]);
    answer[used] = '\0';
    answer[strcspn(answer, "\n")] = '\0';
    if (text != NULL)
        snprintf(text, size, "%s", answer);
    return succeeds(pid);
}

/* MariaDB's KILL takes a number, not a query. So a query first builds the list of statements. */
bool dbserver_cut(const dbserver *server)
{
    char kills[4096];

    if (server->postgres)
        return dbserver_sql(server,
                            "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity"
                            " WHERE application_name='holdfast'",
                            NULL, 0);
    return dbserver_sql(server,
                        "SELECT COALESCE(GROUP_CONCAT(CONCAT('KILL ',id) SEPARATOR ';'),'DO 0') FROM"
                        " information_schema.processlist WHERE db='locks' AND id<>CONNECTION_ID()",
                        kills, sizeof kills) &&
           (dbserver_sql(server, kills, NULL, 0) || true); /* a connection may have closed meanwhile */
}

void dbserver_end(dbserver *server)
{
    dbserver_kill(server);
    if (server->folder[0] != '\0')
        remove_tree(server->folder);
}
