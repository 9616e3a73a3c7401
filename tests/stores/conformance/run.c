/* SPDX-License-Identifier: MIT */
/* Builds and runs the suite for one store: each test, once for each kind of lock that it applies to. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/conformance/suite.h"

#define MAX_TESTS 400

typedef struct test_case {
    suite_state state;
    suite_test *run;
    char        name[160];
} test_case;

static test_case         list[MAX_TESTS];
static struct CMUnitTest tests[MAX_TESTS];
static size_t            count;

static int open_parties(void **state)
{
    suite_state *s = &((test_case *)*state)->state;

    s->a = party_open(s->spec, "the-note-of-a");
    s->b = party_open(s->spec, "the-note-of-b");
    return 0;
}

static int close_parties(void **state)
{
    suite_state *s = &((test_case *)*state)->state;

    party_close(s->a);
    party_close(s->b);
    return 0;
}

static void run_one(void **state)
{
    test_case *p = *state;

    run_with_short_leases(&p->state, p->run);
}

static void add(const suite_spec *spec, const suite_entry *entry, const suite_kind *kind)
{
    test_case *p = &list[count];

    if (count == MAX_TESTS)
        abort();
    p->state.spec = spec;
    p->state.kind = kind;
    p->run = entry->run;
    snprintf(p->name, sizeof p->name, "%s: %s%s%s", spec->store, entry->name, kind != NULL ? ", " : "",
             kind != NULL ? kind->name : "");
    tests[count++] = (struct CMUnitTest){p->name, run_one, open_parties, close_parties, p};
}

/* The capabilities of the store at this URL. They may be fewer than those of its scheme. */
static unsigned caps_of(const suite_spec *spec)
{
    party   *p = party_open(spec, "probe");
    unsigned caps = party_store(p)->caps;

    party_close(p);
    return caps;
}

static unsigned needs_of(const suite_kind *kind)
{
    return (kind->kind == HF_KIND_RW ? HF_CAP_RW : 0) | (kind->kind == HF_KIND_SEMAPHORE ? HF_CAP_SEMAPHORE : 0) |
           (kind->fair ? HF_CAP_FAIR : 0);
}

static bool is_selected(const suite_entry *entry)
{
    const char *long_cases = getenv("HF_LONG_CASES");

    return long_cases == NULL || entry->is_long == (strcmp(long_cases, "only") == 0);
}

/* With $HF_ONE_KIND, for a server whose requests are costly, the kinds take turns: each case runs for only one. */
static void add_all(const suite_spec *spec, const suite_entry *entries, unsigned caps)
{
    static size_t turn;
    bool          one_kind = getenv("HF_ONE_KIND") != NULL;

    for (const suite_entry *entry = entries; entry->name != NULL; entry++) {
        if ((entry->needs & ~caps) != 0 || !is_selected(entry))
            continue;
        if (!entry->each_kind)
            add(spec, entry, NULL);
        turn = (turn + entry->each_kind) % suite_kind_count;
        for (size_t k = 0; entry->each_kind && k < suite_kind_count; k++)
            if ((needs_of(&suite_kinds[k]) & ~caps) == 0 && (!one_kind || k == turn))
                add(spec, entry, &suite_kinds[k]);
    }
}

int suite_run(const suite_spec *store)
{
    static const suite_entry *const groups[] = {suite_attempt,     suite_release, suite_renew,         suite_queue,
                                                suite_kinds_tests, suite_admin,   suite_notifications, suite_threads,
                                                suite_marks,       suite_detach};
    static suite_spec               spec;

    spec = *store;
    unsigned caps = caps_of(&spec);
    for (size_t i = 0; i < sizeof groups / sizeof groups[0]; i++)
        add_all(&spec, groups[i], caps);
    return _cmocka_run_group_tests(spec.store, tests, count, NULL, NULL);
}
