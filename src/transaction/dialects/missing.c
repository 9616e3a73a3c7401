/* SPDX-License-Identifier: MIT */
#include "transaction/dialects/missing.h"

#include <stdatomic.h>
#include <string.h>

#include "base/sha256.h"
#include "base/time/clock.h"

#define MINUTE_US (60000 * HF_US_PER_MS)
#define SLOTS 256

static atomic_size_t lacking[HF_ROUTINES][SLOTS]; /* the fingerprints of the databases */

/* A hash of the database's name and the current minute, so that an entry expires by itself. */
size_t hf__missing_fingerprint(const hf__session *session)
{
    struct {
        int64_t minute;
        char    name[1024];
    } subject = {hf__now_us() / MINUTE_US, ""};
    unsigned char digest[HF_SHA256_SIZE];
    size_t        fingerprint;

    if (session->adapter.identify == NULL)
        return 0;
    session->adapter.identify(session->connection, subject.name, sizeof subject.name);
    hf__sha256(&subject, sizeof subject.minute + strlen(subject.name), digest);
    memcpy(&fingerprint, digest, sizeof fingerprint);
    return fingerprint;
}

bool hf__missing_is_noted(hf__routine routine, size_t fingerprint)
{
    return fingerprint != 0 && atomic_load(&lacking[routine][fingerprint % SLOTS]) == fingerprint;
}

void hf__missing_note(hf__routine routine, size_t fingerprint)
{
    atomic_store(&lacking[routine][fingerprint % SLOTS], fingerprint);
}

void hf__missing_forget_all(void)
{
    for (size_t routine = 0; routine < HF_ROUTINES; routine++)
        for (size_t i = 0; i < SLOTS; i++)
            atomic_store(&lacking[routine][i], 0);
}
