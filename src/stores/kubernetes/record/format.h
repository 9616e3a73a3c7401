/* SPDX-License-Identifier: MIT */
/* A record as JSON in printable ASCII. src/stores/kubernetes/formats.md describes it. */
#ifndef HF_RECORD_FORMAT_H
#define HF_RECORD_FORMAT_H

#include "stores/kubernetes/record/record.h"

/* The claims of a name may take this many bytes. With the largest result, a record then stays below 220 KiB. */
#define HF__RECORD_CLAIMS_MAX_BYTES (128 * 1024)

/* Returns text that the caller frees, or NULL if memory has run out. A foreign holder is left out. */
char *hf__record_format(const hf__record *record);

/* Fills an empty record. Returns HF_OK, HF_EREFUSED if the text is no record of this format, or HF_EEXHAUSTED. */
[[nodiscard]] int hf__record_parse(hf__record *record, const char *text);

/* The most bytes that the text of the record's claims takes, whatever later writes do to them. */
size_t hf__record_claims_bytes(const hf__record *record);

#endif
