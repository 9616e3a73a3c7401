/* SPDX-License-Identifier: MIT */
/* Reads a request from the command line, a file or standard input. */
#include "run/options/request.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/log.h"

#define REQUEST_MAX_MIB 256

static bool is_standard_input(const char *path)
{
    return strcmp(path, "-") == 0 || strcmp(path, "/dev/stdin") == 0;
}

/* Returns 0 or an errno value. */
static int read_stream(struct request *request, FILE *in)
{
    char   block[16384];
    size_t length;
    int    error = 0;
    FILE  *out = open_memstream(&request->bytes, &request->length);

    if (out == NULL)
        return errno;
    while (error == 0 && (length = fread(block, 1, sizeof(block), in)) > 0)
        error = fwrite(block, 1, length, out) != length ? ENOMEM : ftell(out) > REQUEST_MAX_MIB << 20 ? EFBIG : 0;
    if (ferror(in))
        error = errno;
    return fclose(out) != 0 || request->bytes == NULL ? ENOMEM : error;
}

static int refill_standard_input(const struct request *request)
{
    int  fd = memfd_create("holdfast-request", MFD_CLOEXEC);
    bool done = fd >= 0 && pwrite(fd, request->bytes, request->length, 0) == (ssize_t)request->length &&
                dup2(fd, STDIN_FILENO) >= 0;
    int  code = done ? -1 : log_errno("cannot pass the request on to the command");

    if (fd >= 0)
        close(fd);
    return code;
}

static int read_file(struct request *request, const char *path)
{
    FILE *in = is_standard_input(path) ? fdopen(dup(STDIN_FILENO), "r") : fopen(path, "re");
    int   error = in != NULL ? read_stream(request, in) : errno;

    if (in != NULL)
        fclose(in);
    if (error == EFBIG)
        return log_usage("once", "the request in '%s' exceeds %d MiB; give its checksum instead", path,
                         REQUEST_MAX_MIB);
    if (error != 0)
        return log_usage("once", "cannot read the request from '%s': %s; use --request-text if it is not a file", path,
                         strerror(error));
    return is_standard_input(path) ? refill_standard_input(request) : -1;
}

int request_load(struct request *request, const char *argument, enum request_source source)
{
    if (source == REQUEST_FILE)
        return read_file(request, argument);
    *request = (struct request){strdup(argument), strlen(argument)};
    return request->bytes != NULL ? -1 : log_errno("cannot start");
}
