/* SPDX-License-Identifier: MIT */
/* See schedule_file.h. */
#include "common/schedule_file.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/exit.h"
#include "common/log.h"
#include "common/text.h"

#define ROOM (SCHEDULE_SIZE_MAX + 1) /* enough to notice a file that is too large */
#define READ_MS 10000                /* the file may be a pipe, and a check that hangs raises no alarm */

/* This and the next function return 0 or an errno value. */
static int read_all(int fd, char *bytes, size_t *length)
{
    int64_t until_us = clock_now_us() + READ_MS * INT64_C(1000);
    ssize_t got = 1;

    while (got != 0 && *length < ROOM) {
        int64_t left_ms = (until_us - clock_now_us()) / 1000;
        if (left_ms <= 0 || poll(&(struct pollfd){fd, POLLIN, 0}, 1, (int)left_ms) == 0)
            return ETIME;
        got = read(fd, bytes + *length, ROOM - *length);
        if (got < 0 && errno != EAGAIN && errno != EINTR)
            return errno;
        *length += got > 0 ? (size_t)got : 0;
    }
    return 0;
}

static int read_file(const char *path, char *bytes, size_t *length)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);

    if (fd < 0)
        return errno;
    int error = read_all(fd, bytes, length);
    close(fd);
    return error;
}

static int load(struct schedule *schedule, const char *path, const char *shown, char *bytes)
{
    size_t   length = 0;
    int      error = read_file(path, bytes, &length), line;
    hf_error err;

    if (error != 0) {
        log_message("cannot read the schedule file '%s': %s", shown,
                    error == ETIME ? "its writer has not closed it within 10 seconds" : strerror(error));
        return CODE_USAGE;
    }
    if (schedule_parse(schedule, bytes, length, &line, &err) == HF_OK)
        return -1;
    log_message("%s, line %d: %s", shown, line, err.text);
    return exit_code_of(err.status);
}

int schedule_load(struct schedule *schedule, const char *path)
{
    *schedule = (struct schedule){0};
    if (path == NULL)
        return -1;
    char *shown = text_escape(path, strlen(path)), *bytes = malloc(ROOM);
    int   code =
        shown != NULL && bytes != NULL ? load(schedule, path, shown, bytes) : log_errno("cannot read the schedule");
    free(shown);
    free(bytes);
    return code;
}
