/* SPDX-License-Identifier: MIT */
/*
 * The parts of the check operation: INFO (check_info.c), the user's permissions (check_permissions.c), Sentinels
 * (check_sentinel.c), the cluster (check_cluster.c) and the rest (check.c). Each finding states a fact and its
 * consequence for locks.
 */
#ifndef HF_REDIS_CHECK_PARTS_H
#define HF_REDIS_CHECK_PARTS_H

#include "stores/redis/admin/admin.h"
#include "stores/redis/protocol/info.h"

enum hf__saves : int { HF__SAVES_UNKNOWN = 0, HF__SAVES_NEVER, HF__SAVES_SOMETIMES };

typedef struct hf__check {
    const hf__admin *admin;
    hf__findings    *findings;
    int64_t          now_s;              /* the server's clock */
    char             fsync[16];          /* appendfsync; "" if unknown */
    int64_t          confirming;         /* how many replicas confirm a grant, if all connected ones do; else 0 */
    enum hf__saves   saves;              /* automatic snapshots */
    char             publish_error[160]; /* why scripts may not publish; "" if they may */
} hf__check;

/* Reports the findings from an INFO reply. */
void hf__check_info(hf__check *check, const char *info);

/* Reports on the Sentinels. admin->sentinel must be set. */
void hf__check_sentinels(hf__check *check);

/* Runs check.lua. Fails only if the server does not reply. */
[[nodiscard]] int hf__check_permissions(hf__check *check);

#endif
