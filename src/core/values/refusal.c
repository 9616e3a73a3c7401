/* SPDX-License-Identifier: MIT */
/* The refusals that pass, for every store. docs/stores/README.md has them in the servers' own words. */
#include <errno.h>
#include <string.h>

#include <holdfast.h>

static const struct {
    int status, sys;
} passing[] = {
    /* Contract 31: Redis, PostgreSQL and ZooKeeper. The other stores report their servers' numbers. */
    {HF_EEXHAUSTED, ENOSPC}, {HF_EREFUSED, ENOSPC},

    {HF_EEXHAUSTED, 8}, /* etcd: RESOURCE_EXHAUSTED */

    {HF_EEXHAUSTED, 13},   /* SQLITE_FULL */
    {HF_EEXHAUSTED, 778},  /* SQLITE_IOERR_WRITE */
    {HF_EEXHAUSTED, 4874}, /* SQLITE_IOERR_SHMSIZE */

    {HF_EREFUSED, 1021}, /* MySQL: ER_DISK_FULL */
    {HF_EREFUSED, 1026}, /* ER_ERROR_ON_WRITE */
    {HF_EREFUSED, 1037}, /* ER_OUTOFMEMORY */
    {HF_EREFUSED, 1041}, /* ER_OUT_OF_RESOURCES */
    {HF_EREFUSED, 1114}, /* ER_RECORD_FILE_FULL */
    {HF_EREFUSED, 1135}, /* ER_CANT_CREATE_THREAD */
    {HF_EREFUSED, 1206}, /* ER_LOCK_TABLE_FULL */
    {HF_EREFUSED, 1637}, /* ER_TOO_MANY_CONCURRENT_TRXS */
};

/* Kubernetes answers 403 for a missing right too. Only its words differ, and the store quotes them. */
static bool is_kubernetes_quota(const hf_error *err)
{
    return err->status == HF_EREFUSED && err->sys == 403 && strstr(err->text, "exceeded quota: ") != NULL;
}

bool hf_error_is_temporary(const hf_error *err)
{
    if (err == NULL)
        return false;
    for (size_t i = 0; i < sizeof passing / sizeof passing[0]; i++)
        if (err->status == passing[i].status && err->sys == passing[i].sys)
            return true;
    return err->status == HF_EUNREACHABLE || err->status == HF_ENOQUORUM || is_kubernetes_quota(err);
}
