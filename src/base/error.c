/* SPDX-License-Identifier: MIT */
/* Status names and error messages. */

/* GNU's strerror_r() returns a string. The POSIX version, the only one in musl, returns an int and is used here. */
#undef _GNU_SOURCE
#define _POSIX_C_SOURCE 200809L

#include "base/error.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define STATUSES(X)                                                                                                    \
    X(HF_OK)                                                                                                           \
    X(HF_BUSY)                                                                                                         \
    X(HF_CANCELLED)                                                                                                    \
    X(HF_LOST)                                                                                                         \
    X(HF_NOT_OWNER)                                                                                                    \
    X(HF_WOULD_DEADLOCK)                                                                                               \
    X(HF_DONE)                                                                                                         \
    X(HF_MISMATCH)                                                                                                     \
    X(HF_GAVE_UP)                                                                                                      \
    X(HF_STALE)                                                                                                        \
    X(HF_RETRY)                                                                                                        \
    X(HF_RESULT_LOST)                                                                                                  \
    X(HF_EINVALID)                                                                                                     \
    X(HF_EUNSUPPORTED)                                                                                                 \
    X(HF_ECONFLICT)                                                                                                    \
    X(HF_EUNREACHABLE)                                                                                                 \
    X(HF_ENOQUORUM)                                                                                                    \
    X(HF_EREFUSED)                                                                                                     \
    X(HF_EEXHAUSTED)                                                                                                   \
    X(HF_EFORKED)                                                                                                      \
    X(HF_ECLOSED)                                                                                                      \
    X(HF_ETRANSACTION)                                                                                                 \
    X(HF_EDATABASE)                                                                                                    \
    X(HF_EWORK)                                                                                                        \
    X(HF_EINDOUBT)

const char *hf_status_name(int status)
{
    switch (status) {
#define STATUS_NAME(name)                                                                                              \
    case name:                                                                                                         \
        return #name;
        STATUSES(STATUS_NAME)
#undef STATUS_NAME
    default:
        return "HF_UNKNOWN";
    }
}

static void begin_error(hf_error *err, int status, int sys)
{
    memset(err, 0, sizeof *err);
    err->status = status;
    err->sys = sys;
}

/* Replaces passwords and control characters, because a message may quote the user or a server. */
static void write_text(hf_error *err, const char *format, va_list args)
{
    vsnprintf(err->text, sizeof err->text, format, args);
    hf_redact(err->text, sizeof err->text);
    for (unsigned char *c = (unsigned char *)err->text; *c != '\0'; c++)
        if (*c < ' ' || *c == 0x7f)
            *c = '?';
}

int hf__fail(hf_error *err, int status, const char *format, ...)
{
    va_list args;

    if (err == NULL)
        return status;
    begin_error(err, status, 0);
    va_start(args, format);
    write_text(err, format, args);
    va_end(args);
    return status;
}

int hf__fail_sys(hf_error *err, int status, int sys, const char *format, ...)
{
    va_list args;
    char    detail[128] = "";
    size_t  used;

    if (err == NULL)
        return status;
    begin_error(err, status, sys);
    va_start(args, format);
    write_text(err, format, args);
    va_end(args);
    used = strlen(err->text);
    strerror_r(sys, detail, sizeof detail);
    snprintf(err->text + used, sizeof err->text - used, ": %s", detail);
    return status;
}

/* The size of hf_error is fixed, and a failure has no holder. So the mark is a lease that no holder can have. */
#define TEMPORARY_LEFT_MS (-1)

int hf__error_set_temporary(hf_error *err)
{
    if (err == NULL)
        return HF_EREFUSED;
    err->holder.left_ms = TEMPORARY_LEFT_MS;
    return err->status;
}

bool hf__error_is_set_temporary(const hf_error *err)
{
    return err->status < 0 && err->holder.left_ms == TEMPORARY_LEFT_MS;
}
