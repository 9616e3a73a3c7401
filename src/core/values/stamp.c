/* SPDX-License-Identifier: MIT */
/* Epochs and stamps. <holdfast.h> gives their formats. */
#include "core/values/stamp.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/hex.h"
#include "base/url/url.h"

int hf__epoch_take(int64_t *epoch, hf_url *url, hf_error *err)
{
    const char *text = hf__url_param(url, "epoch");

    *epoch = 0;
    if (text == NULL)
        return HF_OK;
    *epoch = strtoll(text, NULL, 10);
    if (text[0] == '\0' || text[strspn(text, "0123456789")] != '\0' || *epoch > HF_EPOCH_MAX)
        return hf__fail(err, HF_EINVALID, "the option \"epoch\" of the store URL is a whole number from 0 to %d",
                        HF_EPOCH_MAX);
    hf__url_remove_param(url, "epoch");
    if (hf__url_param(url, "epoch") != NULL)
        return hf__fail(err, HF_EINVALID, "the store URL has the option \"epoch\" twice; keep the higher one");
    return HF_OK;
}

int64_t hf__fence_in_epoch(int64_t fence, int64_t epoch)
{
    int64_t base = epoch * HF_EPOCH_FENCES;

    return fence > 0 && !ckd_add(&fence, fence, base) ? fence : 0;
}

int hf__stamp_format(char stamp[HF_STAMP_SIZE], const hf_claim *claim, hf__issue issue, hf_error *err)
{
    int64_t fence = hf__fence_in_epoch(claim->fence, issue.epoch);
    char    name[HF_DIGEST_HEX], id[HF_DIGEST_HEX];

    if (claim->mode != HF_MODE_EXCLUSIVE)
        return hf__fail(err, HF_EUNSUPPORTED,
                        "a %s has no stamp, because it has several rightful holders; use a mutex or a write lock",
                        claim->mode == HF_MODE_SHARED ? "read lock" : "semaphore");
    if (fence == 0)
        return hf__fail(err, HF_EUNSUPPORTED,
                        "the grant has no stamp, because the store gave it no fence; see the URL option \"fence\" (for "
                        "redlock:, add fence=majority)");
    if (issue.wall_ms <= 0)
        return hf__fail(err, HF_EUNSUPPORTED,
                        "the grant has no stamp, because its token is from Holdfast 0.1; unlock it and lock again");
    hf__hex_digest(name, claim->name, claim->name_len);
    hf__hex_digest(id, &claim->id, sizeof claim->id); /* with the id itself, a reader could release the lock */
    snprintf(stamp, HF_STAMP_SIZE, "hs1-%.32s-%019" PRId64 "-%013" PRId64 "-%.16s", name, fence, issue.wall_ms, id);
    return HF_OK;
}
