/* SPDX-License-Identifier: MIT */
/* jansson, without the two functions whose names json-c has too. In a program with json-c, they would be json-c's. */
#ifndef HF_COMMON_JSON_H
#define HF_COMMON_JSON_H

#include <jansson.h>
#include <string.h>

/* In place of json_object_get(). For json_object_iter_next() there is none; scripts/lint/check-symbols refuses both. */
static inline json_t *hf__json_get(const json_t *object, const char *key)
{
    return json_object_getn(object, key, strlen(key));
}

#endif
