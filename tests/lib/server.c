/* SPDX-License-Identifier: MIT */
#include "lib/server.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <grp.h>
#include <limits.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/timing.h"

/* The ports lie below those that the kernel gives to outgoing connections. */
#define FIRST_PORT 12000
#define PORT_BLOCKS 200
#define PORTS_PER_BLOCK 100

/* ---- Processes -------------------------------------------------------------------------------------------------- */

bool server_become(const struct passwd *user)
{
    return user == NULL || (setgroups(0, NULL) == 0 && setgid(user->pw_gid) == 0 && setuid(user->pw_uid) == 0);
}

void server_preload(const char *library)
{
    const char *slash = strrchr(library, '/'), *others = getenv("LD_LIBRARY_PATH");
    char        folders[2 * PATH_MAX];

    setenv("LD_PRELOAD", slash != NULL ? slash + 1 : library, 1);
    if (slash == NULL)
        return;
    snprintf(folders, sizeof folders, "%.*s%s%s", (int)(slash - library), library, others != NULL ? ":" : "",
             others != NULL ? others : "");
    setenv("LD_LIBRARY_PATH", folders, 1);
}

static bool redirect_to_log(const char *folder)
{
    char path[PATH_MAX + 8];

    snprintf(path, sizeof path, "%s/log", folder);
    int log = open(path, O_WRONLY | O_CREAT | O_APPEND, 0600);
    return log >= 0 && dup2(log, 1) >= 0 && dup2(log, 2) >= 0 && dup2(open("/dev/null", O_RDONLY), 0) >= 0;
}

/* Returns only on failure. */
static void exec_server(const server_process *process, pid_t parent)
{
    sigset_t none;

    if (!server_become(process->user) || !redirect_to_log(process->folder))
        return;
    if (process->prepare != NULL && !process->prepare(process->arg))
        return;
    prctl(PR_SET_PDEATHSIG, SIGKILL); /* after the change of user, which clears it */
    if (getppid() != parent)
        return;
    setpgid(0, 0); /* a stopped process gets SIGHUP if its group is orphaned, as when the run's shell exits */
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    syscall(SYS_close_range, 3, ~0U, 0); /* the server must not keep the test's connections open */
    execvp(process->argv[0], (char *const *)process->argv);
}

pid_t server_spawn(const server_process *process)
{
    pid_t parent = getpid(), pid = fork();

    if (pid != 0)
        return pid;
    exec_server(process, parent);
    dprintf(2, "cannot start %s as %s in %s: %s\n", process->argv[0],
            process->user != NULL ? process->user->pw_name : "the test's user", process->folder, strerror(errno));
    _exit(126);
}

void server_kill(pid_t *pid)
{
    if (*pid <= 0)
        return;
    kill(*pid, SIGKILL);
    while (waitpid(*pid, NULL, 0) < 0 && errno == EINTR)
        continue;
    *pid = 0;
}

bool server_exited(pid_t *pid)
{
    if (*pid > 0 && waitpid(*pid, NULL, WNOHANG) == *pid)
        *pid = 0;
    return *pid <= 0;
}

bool server_await(pid_t *pid, bool (*ready)(void *arg), void *arg)
{
    int64_t until_ms = timing_now_ms() + SERVER_START_MS;

    for (int pause_ms = 3; timing_now_ms() < until_ms && !server_exited(pid); pause_ms += pause_ms < 100 ? 3 : 0) {
        if (ready(arg))
            return true;
        timing_sleep_ms(pause_ms);
    }
    return false;
}

/* ---- Ports ------------------------------------------------------------------------------------------------------ */

static struct sockaddr_in loopback(int port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

/* Returns the first port of a block. An abstract socket reserves the block until this process ends. */
static int reserve_block(void)
{
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    for (int i = 0; i < PORT_BLOCKS; i++) {
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        int                first = FIRST_PORT + (getpid() + i) % PORT_BLOCKS * PORTS_PER_BLOCK;

        snprintf(address.sun_path + 1, sizeof address.sun_path - 1, "holdfast-test-ports-%d", first);
        if (bind(fd, (struct sockaddr *)&address, sizeof address) == 0)
            return first;
    }
    perror("cannot reserve ports for a test server");
    exit(3);
}

static bool port_is_free(int port)
{
    struct sockaddr_in address = loopback(port);
    int                fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool               bound = bind(fd, (struct sockaddr *)&address, sizeof address) == 0;

    close(fd);
    return bound;
}

int server_port(void)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static int             next, end;
    int                    port;

    pthread_mutex_lock(&mutex);
    do {
        if (next == end) {
            next = reserve_block();
            end = next + PORTS_PER_BLOCK;
        }
        port = next++;
    } while (!port_is_free(port));
    pthread_mutex_unlock(&mutex);
    return port;
}

int server_connect(int port)
{
    struct sockaddr_in address = loopback(port);
    int                fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof address) == 0)
        return fd;
    close(fd);
    return -1;
}

/* ---- Files ------------------------------------------------------------------------------------------------------ */

static FILE *open_in(const char *folder, const char *name, const char *mode)
{
    char path[2 * PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", folder, name);
    return fopen(path, mode);
}

bool server_write_file(const char *folder, const char *name, const char *text)
{
    FILE *file = open_in(folder, name, "we");

    if (file == NULL)
        return false;
    bool written = fputs(text, file) >= 0;
    return fclose(file) == 0 && written;
}

void server_print_log(const char *folder)
{
    FILE *file = open_in(folder, "log", "re");
    char  line[512];

    if (file == NULL)
        return;
    while (fgets(line, sizeof line, file) != NULL)
        fputs(line, stderr);
    fclose(file);
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st;
    (void)type;
    (void)ftw;
    return remove(path) != 0 && errno != ENOENT ? -1 : 0;
}

/* The children of a killed server may still create files for a moment. */
void remove_tree(const char *path)
{
    for (int tries = 0; tries < 20; tries++) {
        if (nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS) == 0 || errno != ENOTEMPTY)
            return;
        timing_sleep_ms(100);
    }
}
