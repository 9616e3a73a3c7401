/* SPDX-License-Identifier: MIT */
/*
 * The mark rules: what a name's mark means for a claim (contracts 15 to 17, 22, 23 and 33). Pure computation, without
 * I/O or a clock. The store reads the mark, asks here, and writes the answer in the same atomic step.
 *
 * In all functions `mark` is NULL if the name has no mark, or only an expired one.
 */
#ifndef HF_STORES_COMMON_MARK_RULE_H
#define HF_STORES_COMMON_MARK_RULE_H

#include <holdfast/store.h>

/* A mark as a store has read it. */
typedef struct hf__stored_mark {
    hf_mark       info;
    hf_id         claim; /* that wrote it; all zero after that claim has taken its try back */
    unsigned char digest[HF_DIGEST_SIZE];
    const void   *result; /* info.result_len bytes; not owned */
} hf__stored_mark;

bool hf__mark_written_by(const hf__stored_mark *mark, const hf_claim *claim);

/* Contract 15. `would_hold` says whether the queue would grant the claim. */
bool hf__mark_refuses(const hf__stored_mark *mark, const hf_claim *claim, bool would_hold);

/* Answers an attempt that the mark refuses with HF_MARKED. The store must then remove the claim. */
void hf__answer_marked(hf_request *attempt, const hf__stored_mark *mark);

/* Contracts 16 and 22: whether the mark must be written before the claim's grant is reported. */
bool hf__mark_must_count(const hf__stored_mark *mark, const hf_claim *claim);

/* The tries of a mark that this claim writes: those of other claims, and its own. */
int64_t hf__mark_tries_with(const hf__stored_mark *mark, const hf_claim *claim);

/* How long a mark lasts that this attempt or release writes. */
int64_t hf__mark_lifetime_ms(const hf_request *request);

/* Contract 33: the bytes that a mark has in place of a result, and their number. */
const void *hf__mark_padding(void);
size_t      hf__mark_bound(const hf_claim *claim);

/* The result of a mark that this request writes, or else that padding. Never NULL. */
const void *hf__mark_result(const hf_request *request);
size_t      hf__mark_result_len(const hf_request *request);

/* Contract 17: the value of verdict.found. */
bool hf__mark_done_by(const hf__stored_mark *mark, const hf_claim *claim);

/* Contract 23: the tries of the mark after a release with `try_end`. With 0 the mark is removed. The mark keeps its
 * claim only after HF_TRY_FAILED. `holds` says whether the claim is granted and unexpired. */
#define HF__MARK_UNCHANGED (-1)
int64_t hf__mark_tries_after(const hf__stored_mark *mark, const hf_request *release, bool holds);

#endif
