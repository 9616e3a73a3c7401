/* SPDX-License-Identifier: MIT */
/* Runs the store contract on Redlock with five servers. The argument "plain" selects the plain layout. */
#include <stdio.h>
#include <string.h>

#include "lib/redis_set.h"
#include "stores/conformance/suite.h"

extern const hf_store_ops hf__redlock_ops;

/* durable=yes lets the servers vote although they have just started. They never restart, so they lose no data. */
int main(int argc, char **argv)
{
    bool       plain = argc > 1 && strcmp(argv[1], "plain") == 0;
    redis_set *set = redis_set_start(NULL);
    char       url[400];
    suite_spec spec = {plain ? "redlock, plain" : "redlock", &hf__redlock_ops, url,
                       .server_timeout_ms = 30000, /* each server gets a quarter */
                       .voters = 5};

    snprintf(url, sizeof url, "redlock://%s?durable=yes%s", redis_set_hosts(set),
             plain ? "&layout=plain" : "&fence=majority");
    int failed = suite_run(&spec);
    redis_set_end(set);
    return failed;
}
