/* SPDX-License-Identifier: MIT */
/*
 * The error replies of Redis and Valkey. Newer servers pass on an error inside a script unchanged, while older ones
 * prefix it with "ERR Error running script". Patterns therefore match anywhere in the text.
 */
#include "stores/redis/connection/errors.h"

#include <errno.h>
#include <string.h>

#include "base/error.h"
#include "base/name.h"

#define SHOWN 160 /* bytes of the server's own text */

typedef struct cause {
    const char *pattern;
    int         status;
    bool        reconnect; /* another server may be the master by now */
    const char *text;
} cause;

#define ACL_LINE "; docs/stores/redis.md has the ACL line that locks need"

/* The first match wins. Errors about unknown commands and permissions come first, because they quote arguments or a
 * user name, which could match any other pattern. */
static const cause causes[] = {
    {"unknown command", HF_EREFUSED, false,
     "it does not know a command that locks need (renamed, switched off, or not a Redis server)"},
    {"permissions to access a", HF_EREFUSED, false,
     "the user may not use a key or channel that the lock needs" ACL_LINE},
    {"permissions to run", HF_EREFUSED, false, "the user may not run a command that locks need" ACL_LINE},
    {"can't run this command", HF_EREFUSED, false, "the user may not run a command that the script needs" ACL_LINE},
    {"can't access", HF_EREFUSED, false, "the user may not use a key or channel that the script needs" ACL_LINE},
    {"can't publish", HF_EREFUSED, false, "the user may not use a channel that the script needs" ACL_LINE},
    {"ACL failure", HF_EREFUSED, false, "the user lacks a permission" ACL_LINE},
    {"NOPERM", HF_EREFUSED, false, "the user lacks a permission" ACL_LINE},
    {"LOADING", HF_EUNREACHABLE, false, "it is loading its data after a start; it will answer when it is done"},
    {"BUSY ", HF_EUNREACHABLE, false,
     "a running script blocks all other commands; SCRIPT KILL ends one that has written nothing"},
    {"READONLY", HF_EUNREACHABLE, true, "it is a replica and takes no locks; the URL must lead to the primary"},
    {"MASTERDOWN", HF_EUNREACHABLE, true, "it is a replica that has lost its primary"},
    {"NOREPLICAS", HF_EUNREACHABLE, false,
     "it has fewer replicas than its min-replicas-to-write asks for; it takes writes again when they are back"},
    {"REPLICAS connected", HF_EUNREACHABLE, false, "its replicas keep connecting and leaving"},
    {"CLUSTERDOWN", HF_EUNREACHABLE, false, "its cluster is down"},
    {"TRYAGAIN", HF_EUNREACHABLE, false, "its cluster is moving the name's slot"},
    {"access a non local key", HF_EUNREACHABLE, false, "its cluster is moving the name's slot"},
    {"UNBLOCKED", HF_EUNREACHABLE, true, "it is no longer the primary"},
    {"killed by user", HF_EUNREACHABLE, false, "another client ended the script with SCRIPT KILL"},
    {"max number of clients", HF_EUNREACHABLE, false, "it has as many clients as its maxclients allows"},
    {"MOVED ", HF_EREFUSED, false,
     "it is one node of a cluster, and the name belongs to another one; write redis-cluster:// in the URL"},
    {"ASK ", HF_EREFUSED, false,
     "it is one node of a cluster, and the name belongs to another one; write redis-cluster:// in the URL"},
    {"CROSSSLOT", HF_EREFUSED, false,
     "it is one node of a cluster, and the name's keys fall into several slots; redis-cluster:// in the URL accepts "
     "any name"},
    {"OOM ", HF_EEXHAUSTED, false,
     "its memory is full (maxmemory), and it evicts nothing; make room or raise maxmemory"},
    {"MISCONF", HF_EREFUSED, false,
     "it cannot write its data to disk and refuses changes until it can; check its log and its disk"},
    {"NOAUTH", HF_EREFUSED, false, "it asks for a password; give one in the URL or with password-file="},
    {"WRONGPASS", HF_EREFUSED, false, "it rejects the user or the password"},
    {"wrong kind of value", HF_EREFUSED, false,
     "a key that belongs to the lock holds something else; choose another name, or keep keys apart with ?prefix="},
    {"NOSCRIPT", HF_EUNREACHABLE, false, "it lost the script right after it was sent"},
};

static const cause *find(const char *text)
{
    for (size_t i = 0; i < sizeof causes / sizeof causes[0]; i++)
        if (strstr(text, causes[i].pattern) != NULL)
            return &causes[i];
    return NULL;
}

int hf__reply_error(hf__multiplexer *mux, const redisReply *reply, hf_error *err)
{
    const cause *found = find(reply->str);
    char         address[160], message[SHOWN];

    hf__multiplexer_address(mux, address, sizeof address);
    hf__name_show(reply->str, reply->len, message, sizeof message); /* untrusted text */
    if (found == NULL) { /* proxies and managed services invent their own errors */
        hf__fail(err, HF_EREFUSED, "the Redis server %s refused: %s", address, message);
        return hf__error_set_temporary(err);
    }
    if (found->reconnect)
        hf__multiplexer_reconnect(mux, "takes no writes (READONLY)");
    hf__fail(err, found->status, "the Redis server %s refused: %s (it says: %.*s)", address, found->text, SHOWN / 2,
             message);
    if (err != NULL && (found->status == HF_EEXHAUSTED || strcmp(found->pattern, "MISCONF") == 0))
        err->sys = ENOSPC; /* contract 31 */
    return found->status;
}

int hf__reply_unexpected(hf__multiplexer *mux, hf_error *err)
{
    char address[160];

    hf__multiplexer_reconnect(mux, "sent an unexpected reply"); /* the replies may no longer match their commands */
    hf__fail(err, HF_EREFUSED, "the server %s sent an unexpected reply; check that it is a Redis server",
             hf__multiplexer_address(mux, address, sizeof address));
    return hf__error_set_temporary(err);
}
