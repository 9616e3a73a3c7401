/* SPDX-License-Identifier: MIT */
/* See gated.h. */
#include "stores/sql/postgres/gated.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/error.h"
#include "base/os/socket_io.h"
#include "base/threads/blocking.h"
#include "base/threads/fork_gate.h"
#include "base/url/password.h"
#include "stores/shared/openssl_exit.h"

#define FORK_WAIT_MS 1000 /* a step that is older than this waits for the network */

HF__FORK_GATE(fork_gate, .wait_ms = FORK_WAIT_MS, .counts_from_entry = true);

/* One call of libpq. It owns all that it uses, since it may outlive the store. */
typedef struct step {
    PGconn                   *pg; /* NULL: the step starts a connection */
    PostgresPollingStatusType next;
    size_t                    count;
    char                     *texts[]; /* `count` keywords and NULL, then the same for the values */
} step;

void hf__pg_finish(PGconn *pg)
{
    hf__fork_gate_enter(&fork_gate);
    PQfinish(pg);
    hf__fork_gate_leave(&fork_gate);
}

static char **values_of(step *s)
{
    return s->texts + s->count + 1;
}

static void step_free(void *arg)
{
    step *s = arg;

    if (s->pg != NULL)
        hf__pg_finish(s->pg);
    for (size_t i = 0; i < s->count; i++) {
        free(s->texts[i]);
        hf__password_wipe(values_of(s)[i]);
    }
    free(s);
}

static bool copy_text(char **to, const char *from)
{
    return from == NULL || (*to = strdup(from)) != NULL;
}

static step *step_new(const char *const *keywords, const char *const *values)
{
    size_t count = 0;
    bool   copied = true;

    while (keywords[count] != NULL)
        count++;
    step *s = calloc(1, sizeof *s + 2 * (count + 1) * sizeof *s->texts);
    if (s == NULL)
        return NULL;
    s->count = count;
    for (size_t i = 0; i < count && copied; i++)
        copied = copy_text(&s->texts[i], keywords[i]) && copy_text(&values_of(s)[i], values[i]);
    if (copied)
        return s;
    step_free(s);
    return NULL;
}

static void step_run(void *arg)
{
    step    *s = arg;
    unsigned turn = hf__fork_gate_take_turn(&fork_gate);

    hf__openssl_keep_at_exit();
    if (s->pg == NULL)
        s->pg = PQconnectStartParams((const char *const *)s->texts, (const char *const *)values_of(s), 0);
    else
        s->next = PQconnectPoll(s->pg);
    hf__fork_gate_end_turn(&fork_gate, turn);
}

/* Lends *pg to the step, and frees the step. Returns false, with *pg NULL, if it was abandoned. */
static bool step_take(step *s, PGconn **pg, PostgresPollingStatusType *next, const hf__patience *patience)
{
    s->pg = *pg;
    *pg = NULL;
    if (!hf__blocking_call(&(hf__blocking){step_run, step_free, s}, patience->stop_fd, patience->deadline_us))
        return false;
    *pg = s->pg;
    *next = s->next;
    s->pg = NULL;
    step_free(s);
    return true;
}

static int no_memory(hf_error *err)
{
    return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection");
}

int hf__pg_connect_start(PGconn **pg, const char *const *keywords, const char *const *values,
                         const hf__patience *patience, const char *url, hf_error *err)
{
    PostgresPollingStatusType unused;
    step                     *s = step_new(keywords, values);

    *pg = NULL;
    if (s == NULL)
        return no_memory(err);
    if (!step_take(s, pg, &unused, patience))
        return hf__fail(err, HF_EUNREACHABLE,
                        "the lock database %s: libpq did not find its settings in time; it may be waiting for the LDAP "
                        "server of a service file, for the database of users, or for Kerberos",
                        url);
    return *pg != NULL ? HF_OK : no_memory(err);
}

/* An abandoned login would occupy a process of the server, so its socket is shut down. That needs a descriptor which
 * libpq cannot close meanwhile. */
int hf__pg_connect_poll(PGconn **pg, PostgresPollingStatusType *next, const hf__patience *patience, const char *url,
                        hf_error *err)
{
    step *s = calloc(1, sizeof *s);

    if (s == NULL)
        return no_memory(err);
    int  fd = hf__os_duplicate_socket(PQsocket(*pg));
    bool is_done = step_take(s, pg, next, patience);
    if (fd >= 0 && !is_done)
        shutdown(fd, SHUT_RDWR);
    if (fd >= 0)
        hf__os_close_socket(fd);
    if (is_done)
        return HF_OK;
    return hf__fail(err, HF_EUNREACHABLE,
                    "the lock database %s: libpq did not finish the login in time; it may be waiting for a Kerberos "
                    "server, so check that one, or add gssencmode=disable if the database does not use Kerberos",
                    url);
}
