/* SPDX-License-Identifier: MIT */
/*
 * The collector of a listing. A store adds claims or marks in any order, on any thread and under its own locks. It
 * delivers them later on the caller's thread with no lock held, because the callback may be slow or call the library.
 *
 * Delivering empties the listing. So a store may deliver page by page, if each page holds whole names and the pages
 * are in the order of their names.
 */
#ifndef HF_STORES_COMMON_LISTING_H
#define HF_STORES_COMMON_LISTING_H

#include <holdfast/store.h>

/* A copy of a claim or a mark. A store may walk and change the items before it delivers them. */
typedef struct hf__listed {
    struct hf__listed *prev, *next;
    int64_t            order;      /* among the claims of its name; their ids break a tie */
    int64_t            expires_us; /* for a store that learns the time only after the claims */
    int                fence_lead; /* for a store that merges entries: the lead of this fence over others, less one */
    bool               is_mark;
    union {
        hf_entry entry;
        hf_mark  mark;
    };
    size_t name_len;
    char   name[];
} hf__listed;

/* Zeroed, it is empty. */
typedef struct hf__listing {
    hf__listed *items;
    size_t      count;
    bool        failed;  /* memory ran out */
    bool        stopped; /* the callback wants no more */
} hf__listing;

/* These copy the name too. They return NULL if memory has run out, which the delivery reports. */
hf__listed *hf__listing_add_claim(hf__listing *listing, const hf_entry *entry, int64_t order);
hf__listed *hf__listing_add_mark(hf__listing *listing, const hf_mark *mark);

void hf__listing_remove(hf__listing *listing, hf__listed *item);

/* Frees the items and forgets a failure. */
void hf__listing_clear(hf__listing *listing);

/* Sorts by name and order. Equal items stay in the order in which they were added. */
void hf__listing_sort(hf__listing *listing);

bool hf__listed_same_name(const hf__listed *a, const hf__listed *b);

/* Sets `held` in all claims by the queue rule, for a store that does not record it. */
void hf__listing_find_holders(hf__listing *listing);

/* Ends a page that was read with `status`. If that is HF_OK and no item is missing, it sorts the items, gives the
 * waiters their places, and calls the request's callback. It always clears the listing, and returns the status. */
[[nodiscard]] int hf__listing_deliver(hf__listing *listing, hf_request *request, int status);

/* Whether a listing of all names must report this one (contract 24). */
bool hf__listing_wants(const hf_request *request, const char *name, size_t len);

/* Moves the request's deadline for another page, after one that covered `examined` keys or rows. Call it where the
 * listing may be delivered. Returns false if the caller wants no more. */
bool hf__listing_next_page(hf__listing *listing, hf_request *request, size_t examined);

#endif
