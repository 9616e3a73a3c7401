/* SPDX-License-Identifier: MIT */
/* A schedule of faults; see the header. */
#include "schedule.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "lib/apitest.h"

static int faults_count(const fault_type *faults)
{
    int count = 0;

    while (faults && faults[count].name)
        count++;
    return count;
}

static bool is_drawn(const schedule_setup *setup, const fault_type *fault)
{
    return fault->weight > 0 && (!setup->draws || setup->draws(setup->variant, fault));
}

/* Picks a fault by weight. `roll` is less than the sum of the weights. */
static int fault_draw(const schedule_setup *setup, int64_t dice)
{
    for (int i = 0; setup->faults[i].name; i++) {
        if (!is_drawn(setup, &setup->faults[i]))
            continue;
        dice -= setup->faults[i].weight;
        if (dice < 0)
            return i;
    }
    return 0;
}

static void blow_add(schedule *s, const blow *b)
{
    blow *more = (s->count & (s->count - 1)) ? s->blows : realloc(s->blows, sizeof(*more) * 2 * (size_t)(s->count + 1));

    if (!more) {
        perror("torture: schedule");
        exit(3);
    }
    s->blows = more;
    s->blows[s->count++] = *b;
}

void schedule_make(schedule *s, const schedule_setup *setup)
{
    uint64_t rng = setup->seed;
    int64_t  weights = 0;

    *s = (schedule){.faults = setup->faults, .kinds = faults_count(setup->faults)};
    for (int i = 0; i < s->kinds; i++)
        weights += is_drawn(setup, &setup->faults[i]) ? setup->faults[i].weight : 0;
    if (weights == 0)
        return;
    for (int64_t at_ms = setup->from_ms; at_ms < setup->until_ms;) {
        blow    b = {.at_ms = at_ms, .fault = fault_draw(setup, rng_below(&rng, weights))};
        int64_t most_ms = setup->faults[b.fault].lasts_ms, drawn_ms = rng_below(&rng, 1000000);
        if (most_ms > 0)
            b.lasts_ms = most_ms / 20 + 1 + most_ms * 19 / 20 * drawn_ms / 1000000;
        for (int k = 0; k < 4; k++)
            b.n[k] = rng_below(&rng, INT64_C(1) << 31);
        blow_add(s, &b);
        at_ms += setup->pace_ms / 3 + 1 + rng_below(&rng, setup->pace_ms * 4 / 3 + 1);
    }
}

void schedule_free(schedule *s)
{
    free(s->blows);
    s->blows = NULL;
    s->count = 0;
}

static void blow_print(const schedule *s, const blow *b, FILE *out)
{
    fprintf(out, "%8lld ms  %-16s", (long long)b->at_ms, s->faults[b->fault].name);
    if (b->lasts_ms > 0)
        fprintf(out, " for %5lld ms", (long long)b->lasts_ms);
    else
        fprintf(out, "             ");
    for (int k = 0; k < 4; k++)
        fprintf(out, " %10lld", (long long)b->n[k]);
    fputc('\n', out);
}

void schedules_print(const schedule *a, const schedule *b, FILE *out)
{
    int i = 0, k = 0;

    while (i < a->count || k < b->count) {
        bool first = k >= b->count || (i < a->count && a->blows[i].at_ms <= b->blows[k].at_ms);
        if (first)
            blow_print(a, &a->blows[i++], out);
        else
            blow_print(b, &b->blows[k++], out);
    }
}

/* ------------------------------------------------------------------ executing a schedule ---------------------- */

static void heal_at(striker *s, int i)
{
    const blow *b = s->standing[i].blow;

    s->standing[i] = s->standing[--s->standing_count];
    s->of->faults[b->fault].heal(b);
}

static void strike(striker *s, const blow *b)
{
    const fault_type *fault = &s->of->faults[b->fault];
    bool              lasts = b->lasts_ms > 0 && fault->heal;

    if (lasts && s->standing_count == (int)(sizeof(s->standing) / sizeof(s->standing[0])))
        return;
    if (!fault->strike(b))
        return;
    atomic_fetch_add(&s->struck[b->fault], 1);
    if (lasts)
        s->standing[s->standing_count++] = (struct standing){.blow = b, .until_ms = now_ms() + b->lasts_ms};
}

void striker_step(striker *s)
{
    for (int i = s->standing_count; i-- > 0;)
        if (now_ms() >= s->standing[i].until_ms)
            heal_at(s, i);
    if (s->next < s->of->count && now_ms() >= s->begun_ms + s->of->blows[s->next].at_ms)
        strike(s, &s->of->blows[s->next++]);
}

void striker_heal(striker *s)
{
    while (s->standing_count > 0)
        heal_at(s, s->standing_count - 1);
}
