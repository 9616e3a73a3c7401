/* SPDX-License-Identifier: MIT */
/*
 * Maps URL schemes to stores. This is the only file that includes headers of both the core and the stores. The build
 * defines HF_STORE_* for each store that it includes. The other schemes are still listed, so that an error can tell
 * a store that was left out from an unknown one.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include <holdfast/store.h>

#include "base/array.h"
#include "base/error.h"
#include "core/stores.h"
#include "stores/shared/trace/trace.h"
#include "stores/sql/server/driver/batch.h"

#define REGISTERED_MAX 16

extern const hf_store_ops hf__memory_ops;
#ifdef HF_STORE_SQLITE
extern const hf_store_ops hf__sqlite_ops;
extern const char *const  hf__sqlite_schema;
#endif
#ifdef HF_STORE_MYSQL
extern const hf_store_ops hf__mysql_ops;
extern const hf__dialect  hf__mysql_dialect;
#endif
#ifdef HF_STORE_POSTGRES
extern const hf_store_ops hf__postgresql_ops, hf__postgres_ops;
extern const hf__dialect  hf__postgres_dialect;
extern const char         hf__postgres_revoke[];
#endif
#ifdef HF_STORE_REDIS
extern const hf_store_ops hf__redis_ops, hf__rediss_ops, hf__redis_unix_ops;
extern const hf_store_ops hf__redis_sentinel_ops, hf__rediss_sentinel_ops;
extern const hf_store_ops hf__redis_cluster_ops, hf__rediss_cluster_ops;
#endif
#ifdef HF_STORE_REDLOCK
extern const hf_store_ops hf__redlock_ops;
#endif
#ifdef HF_STORE_ZOOKEEPER
extern const hf_store_ops hf__zookeeper_ops;
#endif
#ifdef HF_STORE_ETCD
extern const hf_store_ops hf__etcd_ops, hf__etcds_ops;
#endif
#ifdef HF_STORE_KUBERNETES
extern const hf_store_ops hf__kubernetes_ops;
#endif

static const hf_store_ops *const built_in[] = {
#ifdef HF_STORE_SQLITE
    &hf__sqlite_ops,
#endif
#ifdef HF_STORE_MYSQL
    &hf__mysql_ops,
#endif
#ifdef HF_STORE_POSTGRES
    &hf__postgresql_ops,     &hf__postgres_ops,
#endif
#ifdef HF_STORE_REDIS
    &hf__redis_ops,          &hf__rediss_ops,          &hf__redis_unix_ops,
    &hf__redis_sentinel_ops, &hf__rediss_sentinel_ops, &hf__redis_cluster_ops,
    &hf__rediss_cluster_ops,
#endif
#ifdef HF_STORE_REDLOCK
    &hf__redlock_ops,
#endif
#ifdef HF_STORE_ZOOKEEPER
    &hf__zookeeper_ops,
#endif
#ifdef HF_STORE_ETCD
    &hf__etcd_ops,           &hf__etcds_ops,
#endif
#ifdef HF_STORE_KUBERNETES
    &hf__kubernetes_ops,
#endif
    &hf__memory_ops,
};

/* The schemas of the SQL stores. The last entry keeps the array from being empty. */
static const struct {
    const char        *scheme;
    const char *const *tables, *const *view;
    const char *rights; /* statements that follow the view */
} sql_schemas[] = {
#ifdef HF_STORE_SQLITE
    {"sqlite", &hf__sqlite_schema, NULL, ""},
#endif
#ifdef HF_STORE_MYSQL
    {"mysql", &hf__mysql_dialect.schema, &hf__mysql_dialect.view, ""},
#endif
#ifdef HF_STORE_POSTGRES
    {"postgresql", &hf__postgres_dialect.schema, &hf__postgres_dialect.view, hf__postgres_revoke},
#endif
    {NULL, NULL, NULL, NULL},
};

/* All of Holdfast's schemes, and the packages needed to build each. The build defines HF_PACKAGES_*, which are
 * empty on other systems than Linux. */
static const struct {
    const char *scheme, *packages;
} known[] = {
    {"sqlite", HF_PACKAGES_SQLITE},
    {"memory", ""},
    {"redis", HF_PACKAGES_REDIS},
    {"rediss", HF_PACKAGES_REDIS},
    {"redis+unix", HF_PACKAGES_REDIS},
    {"redis-sentinel", HF_PACKAGES_REDIS},
    {"rediss-sentinel", HF_PACKAGES_REDIS},
    {"redis-cluster", HF_PACKAGES_REDIS},
    {"rediss-cluster", HF_PACKAGES_REDIS},
    {"redlock", HF_PACKAGES_REDIS},
    {"zookeeper", HF_PACKAGES_ZOOKEEPER},
    {"mysql", HF_PACKAGES_MYSQL},
    {"postgresql", HF_PACKAGES_POSTGRESQL},
    {"postgres", HF_PACKAGES_POSTGRESQL},
    {"etcd", HF_PACKAGES_ETCD},
    {"etcds", HF_PACKAGES_ETCD},
    {"kubernetes", HF_PACKAGES_KUBERNETES},
};

/* Filled from the start, and never emptied. It has no mutex, because a forked child could inherit that locked. */
static _Atomic(const hf_store_ops *) registered[REGISTERED_MAX];

static const hf_store_ops *find_in(const hf_store_ops *const *list, size_t count, const char *scheme)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(list[i]->scheme, scheme) == 0)
            return list[i];
    return NULL;
}

static const hf_store_ops *find(const char *scheme)
{
    const hf_store_ops *ops;

    for (size_t i = 0; i < REGISTERED_MAX && (ops = atomic_load(&registered[i])) != NULL; i++)
        if (strcmp(ops->scheme, scheme) == 0)
            return ops;
    return find_in(built_in, COUNT(built_in), scheme);
}

/* NULL: the scheme is not one of Holdfast's own. */
static const char *packages_for(const char *scheme)
{
    for (size_t i = 0; i < COUNT(known); i++)
        if (strcmp(known[i].scheme, scheme) == 0)
            return known[i].packages;
    return NULL;
}

/* A program that names no store asks for sqlite:, so the message must also suit one that has given no URL. */
static int refuse_on_this_system(const char *scheme, hf_error *err)
{
    char   present[256] = "";
    size_t used = 0;

    for (size_t i = 0; i < COUNT(known); i++)
        if (find_in(built_in, COUNT(built_in), known[i].scheme) != NULL)
            used += (size_t)snprintf(present + used, sizeof present - used, " %s:", known[i].scheme);
    return hf__fail(err, HF_EUNSUPPORTED,
                    "Holdfast has no store %s:%s on this system; give another store's URL, or set HOLDFAST_STORE. "
                    "The locks of memory: hold only within one process. The stores are%s",
                    scheme, strcmp(scheme, "sqlite") == 0 ? " (the default)" : "", present);
}

const hf_store_ops *hf__store_find(const char *scheme, hf_error *err, int *status)
{
    const hf_store_ops *ops = find(scheme);
    const char         *packages = packages_for(scheme);

    *status = HF_OK;
    if (ops != NULL)
        return ops;
    if (packages != NULL && packages[0] == '\0')
        *status = refuse_on_this_system(scheme, err);
    else if (packages != NULL)
        *status = hf__fail(err, HF_EUNSUPPORTED,
                           "this build of Holdfast has no store %s:; build it again with %s (names in Debian); "
                           "it has: %s",
                           scheme, packages, hf_schemes());
    else
        *status = hf__fail(err, HF_EINVALID, "there is no store %.40s:; this build has: %s", scheme, hf_schemes());
    return NULL;
}

bool hf__store_is_known(const char *scheme)
{
    return packages_for(scheme) != NULL || find(scheme) != NULL;
}

bool hf__store_is_built_in(const hf_store_ops *ops)
{
    return find_in(built_in, COUNT(built_in), ops->scheme) == ops;
}

int hf__store_trace(hf_store **store, hf_error *err)
{
    return hf__trace_wrap(store, err);
}

static char           schemes[256];
static pthread_once_t schemes_once = PTHREAD_ONCE_INIT;

static void make_schemes(void)
{
    size_t used = 0;

    for (size_t i = 0; i < COUNT(known); i++) {
        const char *format = find_in(built_in, COUNT(built_in), known[i].scheme) != NULL ? "%s%s" : "%s(%s)";
        used += (size_t)snprintf(schemes + used, sizeof schemes - used, format, i > 0 ? " " : "", known[i].scheme);
    }
}

const char *hf_schemes(void)
{
    pthread_once(&schemes_once, make_schemes);
    return schemes;
}

/* A schema's text has the tables first, then the view for operators. */
#define SCHEMA_SIZE 8192
static char           schemas[COUNT(sql_schemas)][SCHEMA_SIZE];
static pthread_once_t schema_once = PTHREAD_ONCE_INIT;

static void make_schemas(void)
{
    for (size_t i = 0; i < COUNT(sql_schemas); i++)
        if (sql_schemas[i].scheme != NULL)
            snprintf(schemas[i], SCHEMA_SIZE, "%s;\n%s%s%s", *sql_schemas[i].tables,
                     sql_schemas[i].view != NULL ? *sql_schemas[i].view : "", sql_schemas[i].view != NULL ? ";\n" : "",
                     sql_schemas[i].rights);
}

const char *hf_schema(const char *scheme)
{
    pthread_once(&schema_once, make_schemas);
    for (size_t i = 0; scheme != NULL && i < COUNT(sql_schemas); i++)
        if (sql_schemas[i].scheme != NULL && strcmp(sql_schemas[i].scheme, scheme) == 0)
            return schemas[i];
    return NULL;
}

static bool is_valid(const hf_store_ops *ops)
{
    return ops->abi == HF_STORE_ABI && ops->scheme != NULL && ops->size >= sizeof(hf_store) && ops->open != NULL &&
           ops->close != NULL && ops->begin != NULL && ops->clock_us != NULL &&
           (ops->watch == NULL) == (ops->unwatch == NULL) && (ops->doze == NULL) == (ops->rouse == NULL);
}

int hf_store_register(const hf_store_ops *ops)
{
    if (ops == NULL || !is_valid(ops) || packages_for(ops->scheme) != NULL)
        return HF_EINVALID;
    for (size_t i = 0; i < REGISTERED_MAX; i++) {
        const hf_store_ops *other = NULL;
        if (atomic_compare_exchange_strong(&registered[i], &other, ops))
            return HF_OK;
        if (strcmp(other->scheme, ops->scheme) == 0)
            return HF_EINVALID;
    }
    return HF_EEXHAUSTED;
}
