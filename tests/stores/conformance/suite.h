/* SPDX-License-Identifier: MIT */
/*
 * The contract of <holdfast/store.h>, as tests that every store must pass. A store's contract.c names its operations
 * and a URL, and calls suite_run(). The tests call the store directly, without the core. A number at the start of a
 * case's name is a rule of the contract.
 *
 * A party is one client of the store. Most tests have two, `a` and `b`, which share only the store. After one party
 * acts, the test lists the claims through the other.
 */
#ifndef HF_TESTS_CONFORMANCE_SUITE_H
#define HF_TESTS_CONFORMANCE_SUITE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <holdfast/store.h>

#define LONG_MS 30000           /* a lease that no test outlives */
#define SHORT_MS suite_short_ms /* a lease that a test lets expire; see too_late() */

extern int64_t suite_short_ms;

typedef struct suite_spec {
    const char         *store;
    const hf_store_ops *ops;
    const char         *url;
    bool                clients_end_leases; /* expiry takes a request, which a busy machine may delay */
    int64_t             server_timeout_ms;  /* 0: 10 s */
    int                 voters;             /* the servers of a majority store; else 0 */
} suite_spec;

/* ---- parties ---- */

typedef struct party party;

party    *party_open(const suite_spec *spec, const char *note);
unsigned  party_caps(const party *p); /* enum hf_capability, for this URL */
void      party_close(party *p);
hf_store *party_store(party *p);

/* Opens a store that is expected to fail, and returns the status. */
int party_refused(const hf_store_ops *ops, const char *url, hf_error *err);

/* The number of notifications so far for this claim, for its name, or for all names. */
unsigned party_notifications(party *p, const hf_claim *claim);
void     party_reset_notifications(party *p);

/* Waits for more than `seen` notifications. Returns false after wait_ms. */
bool party_await(party *p, const hf_claim *claim, unsigned seen, int64_t wait_ms);

/* ---- claims and operations ---- */

/* A kind of lock under test. The first claim occupies the name, and the second has to wait for it. */
typedef struct suite_kind {
    const char *name;
    int         kind;
    int         first_mode, second_mode;
    bool        fair;
    int64_t     limit, weight;
} suite_kind;

extern const suite_kind suite_kinds[];
extern const size_t     suite_kind_count;
extern const suite_kind kind_mutex, kind_rw, kind_semaphore;

/* The argument of each test. */
typedef struct suite_state {
    party            *a, *b;
    const suite_spec *spec;
    const suite_kind *kind;
    bool              again; /* the test needs longer leases; see too_late() */
} suite_state;

/* A new name, in static memory. */
const char *fresh_name(void);

hf_claim claim_first(const suite_kind *kind, const char *name);
hf_claim claim_second(const suite_kind *kind, const char *name);
hf_claim claim_counted(const char *name, int64_t limit, int64_t weight);
hf_claim claim_new_id(hf_claim claim);

/* Runs a request, and checks that it completes exactly once and in time. */
void party_request(party *p, hf_request *request);

/* These run one operation, which must not fail. */
void       must_succeed(party *p, hf_request *request);
hf_verdict attempt(party *p, hf_claim *claim, bool queue);
hf_verdict release(party *p, hf_claim *claim);
hf_verdict release_keep(party *p, hf_claim *claim, int64_t keep_ms);
hf_verdict release_shared(party *p, hf_claim *claim);
int        renew(party *p, hf_claim *claim, int64_t lease_ms);
int64_t    break_claims(party *p, const char *name, const char *claim_hex);

int64_t must_grant(party *p, hf_claim *claim); /* a queueing attempt that must be granted; returns the fence */
void    must_wait(party *p, hf_claim *claim);  /* a queueing attempt that must be refused */

/* Copies of the claims on a name, in queue order. */
typedef struct listing {
    hf_entry entries[32];
    char     names[32][HF_NAME_MAX + 1];
    size_t   count;
    size_t   held;
} listing;

void list_name(party *p, const char *name, size_t len, listing *l);
void assert_holds(party *p, const char *name, size_t held, size_t waiting);
bool holds_claim(party *p, const hf_claim *claim, bool held);

/* Whether each waiter has a queue entry, which the store lists and which later claims cannot pass. */
bool has_queue_entries(const suite_state *s);

/* Whether a release grants the name to the next waiter without another attempt. */
bool hands_over(const suite_state *s);

/* Whether a listed entry belongs to the claim. */
bool entry_is(const hf_entry *entry, const hf_claim *claim);

/* Acquires as the core does: attempts, watches, and sleeps until a notification or the retry time. After wait_ms it
 * releases the claim and returns false. *attempts (may be NULL) counts the attempts. */
bool enter(party *p, hf_claim *claim, int64_t wait_ms, unsigned *attempts);

void watch(party *p, hf_claim *claim);
void unwatch(party *p, hf_claim *claim);

void sleep_ms(int64_t ms); /* defined in lib/apitest.c */

/* ---- the tests ---- */

typedef void suite_test(suite_state *s);

/*
 * On a busy machine a short lease may expire before a test has observed it. Such a test calls ends_after() before it
 * requests the grant, makes its observation, and returns without asserting if too_late() is true.
 * run_with_short_leases() then doubles SHORT_MS and starts the test over. A failed assertion is never retried.
 */
int64_t ends_after(int64_t lease_ms);
bool    too_late(suite_state *s, int64_t ends_us);
void    run_with_short_leases(suite_state *s, suite_test *test);

/* must_grant() through `a` for a short lease; `fence` may be NULL. Returns false if the attempt failed and was
 * too_late(): Redlock rejects a grant whose votes took about as long as the lease. */
bool grant_short_lease(suite_state *s, hf_claim *claim, int64_t *fence);

/* The same for must_wait(). */
bool queue_short_lease(suite_state *s, hf_claim *claim);

/* must_wait() behind a grant that expires at ends_us. Returns false if too_late(). */
bool waits_behind_short_lease(suite_state *s, int64_t ends_us, party *p, hf_claim *claim);

/* Waits until the claim's short lease has expired. */
void wait_for_expiry(suite_state *s, const hf_claim *claim, int64_t lease_ms);

typedef struct suite_entry {
    const char *name;
    suite_test *run;
    bool        each_kind; /* run once for each supported kind; otherwise once, with kind NULL */
    unsigned    needs;     /* the capabilities that the test requires */
    bool        is_long;   /* thousands of requests; $HF_LONG_CASES=no leaves these out, and =only all others */
} suite_entry;

extern const suite_entry suite_attempt[], suite_release[], suite_renew[], suite_queue[], suite_kinds_tests[],
    suite_admin[], suite_notifications[], suite_threads[], suite_marks[], suite_detach[];

/* Runs all tests that the store supports. Returns the exit code for main(). */
int suite_run(const suite_spec *spec);

#endif
