/* SPDX-License-Identifier: MIT */
/* Reading and rereading a password file. */
#include "base/url/password.h"

#include <errno.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/io/file.h"
#include "base/os/files.h"
#include "base/unicode.h"

#define PASSWORD_MAX 4096
#define TEXT_SIZE (PASSWORD_MAX + 8) /* leaves room for a byte-order mark, and shows whether a line is too long */

struct hf__password {
    char           *path; /* absolute, because the process may call chdir(); NULL: the file cannot be reread */
    pthread_mutex_t mutex;
    char           *last; /* the password that was read last */
};

/* Reads until a newline or `size` bytes. Returns the length, or -1 with errno set. */
static ssize_t read_line(int fd, char *text, size_t size)
{
    size_t  len = 0;
    ssize_t got = 1;

    while (len < size && got != 0 && memchr(text, '\n', len) == NULL) {
        got = hf__file_read(fd, text + len, size - len);
        if (got < 0)
            return -1;
        len += (size_t)got;
    }
    return (ssize_t)len;
}

/* Sets *line to an allocated copy of the file's first line. */
static int read_password(char **line, int fd, const char *path, hf_error *err)
{
    char    text[TEXT_SIZE];
    ssize_t len = read_line(fd, text, sizeof text - 1);
    int     status = HF_OK;

    if (len < 0 && errno == ETIMEDOUT)
        return hf__fail(err, HF_EREFUSED, "the password file %s is a pipe or terminal that gave no line in time", path);
    if (len < 0)
        return hf__fail_sys(err, HF_EINVALID, errno, "the password file %s cannot be read", path);
    text[len] = '\0';
    char *first = hf__skip_bom(text), *end = first + strcspn(first, "\r\n");
    bool  has_nul = *end == '\0' && end < text + len;
    *end = '\0';
    if (has_nul)
        status =
            hf__fail(err, HF_EINVALID, "the password file %s has NUL bytes, as UTF-16 does; save it as UTF-8", path);
    else if (end - first > PASSWORD_MAX)
        status = hf__fail(err, HF_EINVALID, "the password file %s has a first line of more than %d bytes", path,
                          PASSWORD_MAX);
    else if ((*line = strdup(first)) == NULL)
        status = hf__fail(err, HF_EEXHAUSTED, "out of memory for a password");
    explicit_bzero(text, sizeof text);
    return status;
}

/* A pipe can be read only once. A descriptor's path, such as a shell's /dev/fd/63, may later refer to another file,
 * whose contents must not be sent to a server. */
static bool can_be_reread(const char *path, int fd)
{
    static const char *const descriptors[] = {"/dev/fd/", "/dev/stdin", "/proc/"};
    struct stat              status;

    for (size_t i = 0; i < sizeof descriptors / sizeof descriptors[0]; i++)
        if (strncmp(path, descriptors[i], strlen(descriptors[i])) == 0)
            return false;
    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode);
}

int hf__password_open(hf__password **result, const char *path, hf_error *err)
{
    int           fd = hf__file_open(path), status;
    hf__password *password;

    if (fd < 0)
        return hf__fail_sys(err, HF_EINVALID, errno, "the password file %s cannot be read", path);
    password = calloc(1, sizeof *password);
    status = password != NULL ? read_password(&password->last, fd, path, err)
                              : hf__fail(err, HF_EEXHAUSTED, "out of memory for a password");
    if (status == HF_OK && can_be_reread(path, fd))
        password->path = hf__os_absolute_path(path); /* links stay, since a rotation often changes one */
    close(fd);
    if (status != HF_OK) {
        free(password);
        return status;
    }
    pthread_mutex_init(&password->mutex, NULL);
    *result = password;
    return HF_OK;
}

void hf__password_close(hf__password *password)
{
    if (password == NULL)
        return;
    hf__password_wipe(password->last);
    free(password->path);
    pthread_mutex_destroy(&password->mutex);
    free(password);
}

void hf__password_wipe(char *text)
{
    if (text != NULL)
        explicit_bzero(text, strlen(text));
    free(text);
}

char *hf__password_get(hf__password *password)
{
    int   fd = password->path != NULL ? hf__file_open(password->path) : -1;
    char *line = NULL, *copy;

    if (fd >= 0 && can_be_reread(password->path, fd))
        read_password(&line, fd, password->path, NULL);
    if (fd >= 0)
        close(fd);
    pthread_mutex_lock(&password->mutex);
    if (line != NULL && line[0] != '\0') {
        char *before = password->last;
        password->last = line;
        line = before;
    }
    copy = strdup(password->last);
    pthread_mutex_unlock(&password->mutex);
    hf__password_wipe(line);
    return copy;
}

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

const char *hf__password_hint(const char *text)
{
    size_t len = strlen(text);

    if (len > 0 && (is_blank(text[0]) || is_blank(text[len - 1])))
        return "the password file's line begins or ends with a space, which counts as part of the password";
    return NULL;
}
