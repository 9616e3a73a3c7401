/* SPDX-License-Identifier: MIT */
/*
 * uthash, configured not to exit when out of memory: after a failed add, the element has hh.tbl == NULL. Include
 * this header instead of <uthash.h>.
 */
#ifndef HF_BASE_TABLE_H
#define HF_BASE_TABLE_H

#define HASH_NONFATAL_OOM 1

/* The extra byte keeps compilers from merging malloc() and memset() into calloc(). calloc() is slow for a
 * one-element table that is created and freed all the time. */
#define uthash_malloc(size) malloc((size) + 1)
#include <uthash.h>

#endif
