/* SPDX-License-Identifier: MIT */
/* One line of the application, parsed and checked. cli/serve/protocol.md describes its members. */
#ifndef CLI_SERVE_REQUEST_H
#define CLI_SERVE_REQUEST_H

#include <jansson.h>

#include <holdfast.h>

#define PROTOCOL_VERSION 1
#define NAMES_MAX 1000

enum op {
    OP_HELLO,
    OP_PING,
    OP_STATS,

    /* These are about a wait or a grant. */
    OP_RELEASE,
    OP_CAUSE,
    OP_KEEP,
    OP_EXTEND,
    OP_DOWNGRADE,

    /* These have names, and the last five acquire them. */
    OP_HOLDERS,
    OP_BREAK,
    OP_MUTEX,
    OP_READER,
    OP_WRITER,
    OP_SEMAPHORE,
    OP_ONCE,
    OPS
};

struct bytes {
    char  *data; /* followed by NUL; NULL: absent */
    size_t length;
};

struct serve_request {
    json_t *json; /* owns the strings */
    int64_t id;   /* 0: unknown */
    enum op op;

    int64_t           version, pid;
    const char       *url;
    hf_client_options client;

    const json_t   *names;
    int64_t         wait_ms, age_ms, limit;
    hf_options      lock;
    hf_once_options once;
    struct bytes    bound, digest; /* the request of once, or its SHA-256 */

    int64_t      of;
    struct bytes result;
    const char  *claim; /* to be broken */
};

/* Returns HF_OK or a failure. In either case the caller calls serve_request_free(). */
int  serve_request_parse(struct serve_request *request, const char *line, size_t length, hf_error *err);
void serve_request_free(struct serve_request *request);

#endif
