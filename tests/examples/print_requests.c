/* SPDX-License-Identifier: MIT */
/* print_requests FILE: prints the requests that the settlement example reads from a file. */
#include <inttypes.h>
#include <stdio.h>

#include "support/requests.h"

int main(int argc, char *argv[])
{
    struct requests requests;

    if (argc != 2)
        return 64;
    requests_read(&requests, argv[1]);
    for (size_t i = 0; i < requests.count; i++) {
        const struct request *r = &requests.list[i];
        printf("%s,%s,%s,%" PRId64 ",%s\n", r->id, r->order, r->cabinet, r->amount_cents, r->door_closed);
    }
    requests_free(&requests);
    return 0;
}
