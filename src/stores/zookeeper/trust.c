/* SPDX-License-Identifier: MIT */
/* See session_validity.h. */
#include "base/clock.h"
#include "stores/zookeeper/store.h"

#define TOLD_PART 4   /* half a tick is at most this part of the session timeout */
#define SPACE_PART 32 /* heartbeats closer than this part of it count as one */

static int64_t part_us(const hf__zk *zk, int64_t part)
{
    return zk->session_ms * HF_US_PER_MS / part;
}

void hf__zk_apart(hf__zk *zk)
{
    zk->apart_us = zk->heard_us = hf__now_us();
    zk->word_count = 0;
    zk->tuned = false;
}

void hf__zk_heard(hf__zk *zk, int64_t from_us)
{
    hf__zk_word *word;

    if (zk->word_count > 0) {
        word = &zk->words[(zk->word_count - 1) % HF__ZK_WORDS];
        if (from_us < word->from_us + part_us(zk, SPACE_PART))
            return;
    }
    word = &zk->words[zk->word_count++ % HF__ZK_WORDS];
    word->from_us = from_us;
    word->until_us = hf__now_us();
}

int64_t hf__zk_trust_ms(const hf__zk *zk, int64_t asked_us)
{
    int64_t  told_us = asked_us - part_us(zk, TOLD_PART), heard_us = zk->apart_us;
    int64_t  most_ms = zk->session_ms - zk->session_ms / TOLD_PART, left_ms;
    unsigned count = zk->word_count < HF__ZK_WORDS ? zk->word_count : HF__ZK_WORDS;

    for (unsigned i = 0; i < count; i++)
        if (zk->words[i].until_us <= told_us && zk->words[i].from_us > heard_us)
            heard_us = zk->words[i].from_us;
    left_ms = hf__ms_until(hf__after_ms(heard_us, zk->session_ms), hf__now_us());
    return left_ms < most_ms ? left_ms : most_ms;
}
