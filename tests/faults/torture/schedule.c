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

static bool is_enabled(const schedule_setup *setup, const fault_type *fault)
{
    return fault->weight > 0 && (!setup->uses_fault || setup->uses_fault(setup->variant, fault));
}

/* Picks a fault by weight. `roll` is less than the sum of the weights. */
static int fault_draw(const schedule_setup *setup, int64_t roll)
{
    for (int i = 0; setup->faults[i].name; i++) {
        if (!is_enabled(setup, &setup->faults[i]))
            continue;
        roll -= setup->faults[i].weight;
        if (roll < 0)
            return i;
    }
    return 0;
}

static void event_add(schedule *s, const fault_event *event)
{
    fault_event *more =
        (s->count & (s->count - 1)) ? s->events : realloc(s->events, sizeof(*more) * 2 * (size_t)(s->count + 1));

    if (!more) {
        perror("torture: schedule");
        exit(3);
    }
    s->events = more;
    s->events[s->count++] = *event;
}

void schedule_make(schedule *s, const schedule_setup *setup)
{
    uint64_t rng = setup->seed;
    int64_t  weights = 0;

    *s = (schedule){.faults = setup->faults, .kinds = faults_count(setup->faults)};
    for (int i = 0; i < s->kinds; i++)
        weights += is_enabled(setup, &setup->faults[i]) ? setup->faults[i].weight : 0;
    if (weights == 0)
        return;
    for (int64_t at_ms = setup->from_ms; at_ms < setup->until_ms;) {
        fault_event event = {.at_ms = at_ms, .fault = fault_draw(setup, rng_below(&rng, weights))};
        int64_t     max_ms = setup->faults[event.fault].duration_ms, drawn_ms = rng_below(&rng, 1000000);
        if (max_ms > 0)
            event.duration_ms = max_ms / 20 + 1 + max_ms * 19 / 20 * drawn_ms / 1000000;
        for (int k = 0; k < 4; k++)
            event.random[k] = rng_below(&rng, INT64_C(1) << 31);
        event_add(s, &event);
        at_ms += setup->interval_ms / 3 + 1 + rng_below(&rng, setup->interval_ms * 4 / 3 + 1);
    }
}

void schedule_free(schedule *s)
{
    free(s->events);
    s->events = NULL;
    s->count = 0;
}

static void event_print(const schedule *s, const fault_event *event, FILE *out)
{
    fprintf(out, "%8lld ms  %-16s", (long long)event->at_ms, s->faults[event->fault].name);
    if (event->duration_ms > 0)
        fprintf(out, " for %5lld ms", (long long)event->duration_ms);
    else
        fprintf(out, "             ");
    for (int k = 0; k < 4; k++)
        fprintf(out, " %10lld", (long long)event->random[k]);
    fputc('\n', out);
}

void schedules_print(const schedule *a, const schedule *b, FILE *out)
{
    int i = 0, k = 0;

    while (i < a->count || k < b->count) {
        bool first = k >= b->count || (i < a->count && a->events[i].at_ms <= b->events[k].at_ms);
        if (first)
            event_print(a, &a->events[i++], out);
        else
            event_print(b, &b->events[k++], out);
    }
}

/* ------------------------------------------------------------------ executing a schedule ---------------------- */

static void heal_at(injector *s, int i)
{
    const fault_event *event = s->active[i].event;

    s->active[i] = s->active[--s->active_count];
    s->schedule->faults[event->fault].heal(event);
}

static void inject(injector *s, const fault_event *event)
{
    const fault_type *fault = &s->schedule->faults[event->fault];
    bool              lasts = event->duration_ms > 0 && fault->heal;

    if (lasts && s->active_count == (int)(sizeof(s->active) / sizeof(s->active[0])))
        return;
    if (!fault->inject(event))
        return;
    atomic_fetch_add(&s->injected[event->fault], 1);
    if (lasts)
        s->active[s->active_count++] = (struct active){.event = event, .until_ms = now_ms() + event->duration_ms};
}

void injector_step(injector *s)
{
    for (int i = s->active_count; i-- > 0;)
        if (now_ms() >= s->active[i].until_ms)
            heal_at(s, i);
    if (s->next < s->schedule->count && now_ms() >= s->begun_ms + s->schedule->events[s->next].at_ms)
        inject(s, &s->schedule->events[s->next++]);
}

void injector_heal(injector *s)
{
    while (s->active_count > 0)
        heal_at(s, s->active_count - 1);
}
