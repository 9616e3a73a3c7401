/* SPDX-License-Identifier: MIT */
/*
 * Which failures may pass. Each store judges the refusals of its own server, in its errors.c or codes.c.
 *
 * Poolers, proxies and managed services invent their own errors, so no list of the temporary ones could be complete. A
 * store therefore knows the permanent errors, and assumes that any other error may pass.
 */
#include <errno.h>

#include "base/error.h"

/* Contract 31. */
static bool is_full(const hf_error *err)
{
    return (err->status == HF_EEXHAUSTED || err->status == HF_EREFUSED) && err->sys == ENOSPC;
}

bool hf_error_is_temporary(const hf_error *err)
{
    if (err == NULL)
        return false;
    return err->status == HF_EUNREACHABLE || err->status == HF_ENOQUORUM || is_full(err) ||
           hf__error_is_set_temporary(err);
}
