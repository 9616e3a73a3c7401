/* SPDX-License-Identifier: MIT */
/* The library's handles for one request, and what a reply says about them. */
#ifndef CLI_SERVE_HANDLE_H
#define CLI_SERVE_HANDLE_H

#include "serve/request.h"

struct handle {
    hf_lock  *lock;    /* the only member, or their hf_all */
    hf_lock **members; /* one for each distinct name */
    size_t    count;
};

/* Sends no request. Whatever it returns, the caller calls handle_free() once the handle holds nothing. */
int  handle_open(struct handle *handle, hf_client *client, const struct serve_request *request, hf_error *err);
void handle_free(struct handle *handle);

/* The members of a reply with HF_OK, and of one with HF_DONE. NULL means out of memory. */
json_t *handle_describe_grant(const struct handle *handle, int64_t valid_ms, int64_t margin_ms);
json_t *handle_describe_result(const struct handle *handle);

#endif
