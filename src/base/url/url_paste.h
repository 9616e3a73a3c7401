/* SPDX-License-Identifier: MIT */
/*
 * Store URLs as other programs write them: $DATABASE_URL, $REDIS_URL, a JDBC URL, a connection string. This
 * rewrites the text to one of Holdfast's schemes. The stores' tables deal with the options.
 */
#ifndef HF_BASE_URL_PASTE_H
#define HF_BASE_URL_PASTE_H

#include <holdfast/store.h>

/* Like hf__url_parse(). A scheme for which is_store() returns true is never rewritten, because a program may have
 * registered a store of its own as "valkey". */
[[nodiscard]] int hf__url_parse_pasted(hf_url *url, const char *text, bool (*is_store)(const char *scheme),
                                       hf_error *err);

#endif
