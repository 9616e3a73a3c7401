/* SPDX-License-Identifier: MIT */
/* The library's handles for one request, and what a reply says about them. */
#ifndef CLI_SERVE_HANDLE_H
#define CLI_SERVE_HANDLE_H

#include "serve/output.h"
#include "serve/request.h"

struct handle {
    hf_lock  *lock;    /* the only member, or their hf_all */
    hf_lock **members; /* one for each distinct name */
    size_t    count;
    int64_t   keep_ms; /* as a request for once has given it */
    bool      is_cut;  /* the result that came with HF_DONE */
};

/* Sends no request. Whatever it returns, the caller calls handle_free() once the handle holds nothing. */
int  handle_open(struct handle *handle, hf_client *client, const struct serve_request *request, hf_error *err);
void handle_free(struct handle *handle);

bool handle_has_name(const struct handle *handle, const char *name);

/* Whether HF_DONE came with a result that may be cut. handle_check_result() then finds that out. */
bool handle_has_full_result(const struct handle *handle);

/* These block. The first takes the error of HF_DONE, and returns HF_DONE or the store's failure. The second is
 * hf_complete(), after which a full result does not count as cut. */
int handle_check_result(struct handle *handle, hf_client *client, hf_error *err);
int handle_complete(struct handle *handle, hf_client *client, int64_t pid, const struct bytes *result, hf_error *err);

/* Add the members of a reply with HF_OK, and of one with HF_DONE. */
void handle_describe_grant(const struct handle *handle, struct output *output);
void handle_describe_result(const struct handle *handle, int64_t done_ms, struct output *output);

#endif
