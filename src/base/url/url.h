/* SPDX-License-Identifier: MIT */
/* Store URLs: RFC 3986, extended to several hosts in one authority. */
#ifndef HF_BASE_URL_H
#define HF_BASE_URL_H

#include <holdfast/store.h>

#define HF__URL_MAX 4096 /* with the NUL */

/* Returns HF_OK, HF_EINVALID or HF_EEXHAUSTED. After HF_OK, free *url with hf__url_finish(). */
[[nodiscard]] int hf__url_parse(hf_url *url, const char *text, hf_error *err);
void              hf__url_finish(hf_url *url);

/* The value of a parameter, or NULL. */
const char *hf__url_param(const hf_url *url, const char *key);

/* Whether a wrong separator has put a password into another part, as in "/db&password=x" or "?user=a;password=x". */
bool hf__url_has_stray_password(const hf_url *url);

/* Removes the first parameter with this key. url->text stays as it is. */
void hf__url_remove_param(hf_url *url, const char *key);

[[nodiscard]] int hf__url_no_memory(hf_error *err); /* returns HF_EEXHAUSTED */

/* Both return HF_EINVALID. The first is for an '@' in an option's name, the second for two values of one setting. */
[[nodiscard]] int hf__url_refuse_cut_password(hf_error *err);
[[nodiscard]] int hf__url_refuse_conflict(const char *key, const char *other, hf_error *err);

#endif
