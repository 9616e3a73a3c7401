/* SPDX-License-Identifier: MIT */
/* The input of `holdfast serve`: each line is a usable request, or is refused with a reason. */
#include <fcntl.h>

#include "faults/fuzz/file.h"
#include "serve/host.h"
#include "serve/input.h"
#include "serve/request.h"

static int input_fd;

/* The fuzzer's file takes the place of the standard input. */
ssize_t host_read(void *bytes, size_t size)
{
    return read(input_fd, bytes, size);
}

static void check_line(const char *line, size_t length, void *count)
{
    struct serve_request request;
    hf_error             err;

    ++*(size_t *)count;
    if (serve_request_parse(&request, line, length, &err) == HF_OK) {
        NEED(request.id > 0 && request.op < OPS && request.wait_ms >= 0 && request.result.length <= HF_RESULT_MAX);
        NEED((request.op >= OP_HOLDERS) == (json_array_size(request.names) > 0));
        NEED((request.op >= OP_RELEASE && request.op <= OP_DOWNGRADE) == (request.of > 0));
        NEED((request.op == OP_SEMAPHORE) == (request.limit > 0));
    } else {
        NEED(request.id >= 0 && err.status < 0 && err.text[0] != '\0');
    }
    serve_request_free(&request);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct input input;
    size_t              lines = 0, newlines = 0;

    input_fd = open(fuzz_file(data, size), O_RDONLY);
    input.length = 0;
    while (input_read(&input, check_line, &lines))
        ;
    close(input_fd);
    for (size_t i = 0; i < size; i++)
        newlines += data[i] == '\n';
    NEED(lines == newlines);
    return 0;
}
