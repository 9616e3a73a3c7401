/* SPDX-License-Identifier: MIT */
/* See notify_proxy.h. */
#include "run/systemd/notify_proxy.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "common/clock.h"
#include "run/process/process.h"

#define VARIABLE "NOTIFY_SOCKET="
#define TEXT_MAX 4096       /* systemd's limit for a message */
#define DESCRIPTORS_MAX 253 /* the kernel's */
#define BATCH_MAX 1000      /* so that a flood does not starve the watchdog */
#define SEND_STEP_US 250000 /* one send blocks this long at most */
#define LAST_WAIT_US 5000000
#define SENDER_STAYS_MS 200 /* systemd looks a sender up when it reads the message */

struct message {
    char         text[TEXT_MAX + 1];
    struct ucred sender;
    int          descriptors[DESCRIPTORS_MAX];
    size_t       count;
};

union control {
    struct cmsghdr header;
    char           bytes[CMSG_SPACE(sizeof(struct ucred)) + CMSG_SPACE(DESCRIPTORS_MAX * sizeof(int))];
};

bool notify_proxy_can_reach(const char *manager)
{
    return (manager[0] == '/' || manager[0] == '@') && strlen(manager) < sizeof((struct sockaddr_un){0}.sun_path);
}

/* A name that begins with '@' is abstract: it has no file. */
static socklen_t make_address(struct sockaddr_un *address, const char *name)
{
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    memcpy(address->sun_path, name, strlen(name));
    if (name[0] == '@')
        address->sun_path[0] = '\0';
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(name));
}

bool notify_proxy_open(struct notify_proxy *proxy, const char *manager, bool standby)
{
    const struct timeval timeout = {.tv_usec = SEND_STEP_US};

    *proxy = (struct notify_proxy){.standby = standby, .give_up_us = INT64_MAX};
    proxy->manager_size = make_address(&proxy->manager, manager);
    proxy->to_manager = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    proxy->from_command = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    return proxy->to_manager >= 0 && proxy->from_command >= 0 &&
           setsockopt(proxy->to_manager, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) == 0 &&
           setsockopt(proxy->from_command, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int)) == 0;
}

/* All users may write to the socket, because the command may change its user. */
static void bind_in(struct notify_proxy *proxy, const char *folder)
{
    struct sockaddr_un address;
    char               name[sizeof(address.sun_path)];
    int length = snprintf(name, sizeof(name), "%s/holdfast-notify-%d-%" PRId64, folder, (int)getpid(), clock_now_us());

    if (length >= (int)sizeof(name) || !notify_proxy_can_reach(name))
        return;
    socklen_t size = make_address(&address, name);
    if (bind(proxy->from_command, (struct sockaddr *)&address, size) != 0)
        return;
    if (name[0] == '/') {
        int failed = fchmodat(AT_FDCWD, name, 0666, AT_SYMLINK_NOFOLLOW);
        (void)failed; /* the socket still serves a command that keeps its user */
    }
    snprintf(proxy->variable, sizeof(proxy->variable), VARIABLE "%s", name);
}

/* A file comes first, since the command may mount it into a container. */
const char *notify_proxy_bind(struct notify_proxy *proxy)
{
    const char *folders[] = {"/run", getenv("XDG_RUNTIME_DIR"), "/tmp", "@"};

    for (size_t i = 0; i < sizeof(folders) / sizeof(folders[0]) && proxy->variable[0] == '\0'; i++)
        if (folders[i] != NULL && folders[i][0] != '\0')
            bind_in(proxy, folders[i]);
    return proxy->variable[0] != '\0' ? proxy->variable : NULL;
}

static void deliver(const struct notify_proxy *proxy, const struct msghdr *header)
{
    struct sockaddr_un manager = proxy->manager;
    struct msghdr      addressed = *header;
    int                flags;

    addressed.msg_name = &manager;
    addressed.msg_namelen = proxy->manager_size;
    do
        flags = clock_now_us() < atomic_load(&proxy->give_up_us) ? 0 : MSG_DONTWAIT;
    while (sendmsg(proxy->to_manager, &addressed, MSG_NOSIGNAL | flags) < 0 && flags == 0 &&
           (errno == EAGAIN || errno == EINTR));
}

void notify_proxy_send(const struct notify_proxy *proxy, const char *text)
{
    struct iovec part = {(char *)text, strlen(text)};

    deliver(proxy, &(struct msghdr){.msg_iov = &part, .msg_iovlen = 1});
}

void notify_proxy_hurry(struct notify_proxy *proxy)
{
    atomic_store(&proxy->give_up_us, clock_now_us() + LAST_WAIT_US);
}

static void read_control(struct message *message, union control *control, size_t size)
{
    for (size_t at = 0; at + sizeof(struct cmsghdr) <= size;) {
        struct cmsghdr *part = (void *)(control->bytes + at);
        if (part->cmsg_type == SCM_CREDENTIALS) {
            memcpy(&message->sender, CMSG_DATA(part), sizeof(message->sender));
        } else if (part->cmsg_type == SCM_RIGHTS) {
            message->count = (part->cmsg_len - CMSG_LEN(0)) / sizeof(int);
            memcpy(message->descriptors, CMSG_DATA(part), message->count * sizeof(int));
        }
        at += CMSG_ALIGN(part->cmsg_len);
    }
}

static bool receive(int socket, struct message *message)
{
    union control control;
    struct iovec  text = {message->text, TEXT_MAX};
    struct msghdr header = {
        .msg_iov = &text, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof(control)};

    *message = (struct message){.sender.uid = (uid_t)-1};
    if (recvmsg(socket, &header, MSG_CMSG_CLOEXEC) < 0)
        return false;
    read_control(message, &control, header.msg_controllen);
    return true;
}

static void send_message(const struct notify_proxy *proxy, struct message *message)
{
    unsigned      size = (unsigned)(message->count * sizeof(int));
    union control control = {.bytes = {0}};
    struct iovec  text = {message->text, strlen(message->text)};
    struct msghdr header = {.msg_iov = &text, .msg_iovlen = 1};

    if (size > 0) {
        control.header =
            (struct cmsghdr){.cmsg_len = (socklen_t)CMSG_LEN(size), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
        memcpy(control.bytes + CMSG_LEN(0), message->descriptors, size);
        header.msg_control = &control;
        header.msg_controllen = (socklen_t)CMSG_SPACE(size);
    }
    if (text.iov_len > 0)
        deliver(proxy, &header);
}

/* Removes the lines with this beginning. Returns the number that follows it in the last one, or 0. */
static long remove_lines(char *text, const char *beginning)
{
    long number = 0;

    while (*text != '\0') {
        char *next = text + strcspn(text, "\n");
        next += *next == '\n';
        if (strncmp(text, beginning, strlen(beginning)) == 0) {
            number = strtol(text + strlen(beginning), NULL, 10);
            memmove(text, next, strlen(next) + 1);
        } else {
            text = next;
        }
    }
    return number;
}

/* If this process named another main process, systemd would by default stop listening to it. So a child sends the
 * line, which then counts only with NotifyAccess=all, as it would from the command. */
static void propose_main_process(struct notify_proxy *proxy, long pid)
{
    char text[40];

    snprintf(text, sizeof(text), "MAINPID=%ld", pid);
    if (_Fork() != 0)
        return;
    notify_proxy_hurry(proxy);
    notify_proxy_send(proxy, text);
    poll(NULL, 0, SENDER_STAYS_MS);
    _exit(0);
}

/* If a standby's command said that it stops after a loss, systemd would soon kill the standby. */
static void pass_on(struct notify_proxy *proxy, struct message *message)
{
    long main_pid = remove_lines(message->text, "MAINPID=");

    remove_lines(message->text, "MAINPIDFD");
    if (proxy->standby)
        remove_lines(message->text, "STOPPING=");
    if (main_pid > 0)
        propose_main_process(proxy, main_pid);
    send_message(proxy, message);
}

static bool is_trusted(const struct ucred *sender)
{
    return sender->uid == 0 || sender->uid == getuid() || process_descends_from(sender->pid, getpid());
}

void notify_proxy_forward(struct notify_proxy *proxy)
{
    struct message message;

    for (int i = 0; i < BATCH_MAX && receive(proxy->from_command, &message); i++) {
        if (is_trusted(&message.sender))
            pass_on(proxy, &message);
        while (message.count > 0)
            close(message.descriptors[--message.count]);
    }
}

void notify_proxy_close(struct notify_proxy *proxy)
{
    if (proxy->variable[strlen(VARIABLE)] == '/')
        unlink(proxy->variable + strlen(VARIABLE));
    close(proxy->from_command);
    close(proxy->to_manager);
}
