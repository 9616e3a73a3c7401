/* SPDX-License-Identifier: MIT */

/*
 * Prints and verifies the results. The control run is verified too: without double charges in it, the input would
 * prove nothing.
 */
#include "demo/report.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>

#define HEADING SIZE_MAX
#define ROW(field, label) {(label), offsetof(struct tally, field)}

static const struct {
    const char *label;
    size_t      at; /* offset of the value in struct tally */
} rows[] = {
    {"requests", HEADING},
    ROW(requests, "replayed"),
    ROW(settled, "answered \"settled\""),
    ROW(declined, "answered \"declined\""),
    ROW(already, "duplicates answered \"already settled\""),
    ROW(was_settled, "duplicates answered \"settled\" by the mark"),
    ROW(was_declined, "duplicates answered \"declined\" by the mark"),
    ROW(processing, "duplicates answered \"processing\""),
    ROW(given_up, "given up: the store was unreachable"),
    ROW(unanswered, "not answered: the worker was killed"),
    {"faults", HEADING},
    ROW(killed, "workers killed during an order"),
    ROW(stopped, "workers frozen beyond their lease"),
    ROW(slow, "charges slower than the lease"),
    ROW(lost, "locks lost during an order"),
    ROW(ledger_refusals, "late calls that the ledger refused"),
    ROW(orders_refusals, "late writes that the orders database refused"),
    ROW(swept, "orders finished by the sweep"),
    {"orders", HEADING},
    ROW(orders, "total"),
    ROW(charged, "charged"),
    ROW(declined_orders, "declined"),
    ROW(unsettled, "left unsettled"),
    ROW(disagreeing, "mismatches between shop and ledger"),
    ROW(double_charges, "DOUBLE CHARGES"),
};

static void report_row(const struct tally runs[], int count, const char *label, size_t at)
{
    printf("  %-46s", label);
    for (int run = 0; run < count; run++)
        printf(" %14" PRId64, *(const int64_t *)(const void *)((const char *)&runs[run] + at));
    printf("\n");
}

static bool row_needs_once(size_t at)
{
    return at == offsetof(struct tally, was_settled) || at == offsetof(struct tally, was_declined);
}

void report_table(const struct tally runs[], int count)
{
    printf("\n  %-46s", "");
    for (int run = 0; run < count; run++)
        printf(" %14s", runs[run].mode->title);
    printf("\n");
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (rows[i].at == HEADING)
            printf("%s\n", rows[i].label);
        else if (runs[0].mode->once || !row_needs_once(rows[i].at))
            report_row(runs, count, rows[i].label, rows[i].at);
    }
    printf("  %-46s", "amount overcharged");
    for (int run = 0; run < count; run++)
        printf(" %14.2f", (double)runs[run].double_cents / 100);
    printf("\n  %-46s", "time");
    for (int run = 0; run < count; run++)
        printf(" %12.1f s", (double)runs[run].took_ms / 1000);
    printf("\n\n");
}

static bool expect(bool good, const struct tally *tally, const char *failure)
{
    if (!good)
        printf("FAILED: %s: %s\n", tally->mode->title, failure);
    return good;
}

static bool run_verdict(const struct tally *run)
{
    bool good = true;
    good &= expect(run->double_charges == 0, run, "double charges");
    good &= expect(run->unsettled == 0, run, "orders left unsettled");
    good &= expect(run->disagreeing == 0, run, "shop and ledger disagree");
    good &= expect(run->given_up == 0, run, "requests given up");
    if (run->mode->by_version) /* a short input stops no worker at that write */
        good &= expect(run->orders_refusals > 0 || run->stopped < 2, run, "the version check refused no late write");
    else
        good &= expect(run->ledger_refusals > 0, run, "the ledger refused no late charge of a frozen worker");
    return good;
}

bool report_verdict(const struct tally runs[], int count)
{
    const struct tally *control = &runs[count - 1];
    bool                good = true;
    for (int i = 0; i < count; i++) {
        good &= expect(!runs[i].broken, &runs[i], "the run did not finish");
        good &= expect(runs[i].missing == 0, &runs[i], "not all planned faults happened");
        good &= i == count - 1 || run_verdict(&runs[i]);
    }
    good &= expect(control->double_charges > 0, control, "no double charges in the control: this input tests nothing");
    if (!good)
        return false;
    if (control->mode->by_version)
        printf("settlement: passed. Each order was charged once, even with overlapping holders; double charges without "
               "the version: %" PRId64 ".\n",
               control->double_charges);
    else
        printf("settlement: passed. With the lock each order was charged once; double charges without it: %" PRId64
               ".\n",
               control->double_charges);
    return true;
}
