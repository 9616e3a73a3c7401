/* SPDX-License-Identifier: MIT */

/* Work that is done once. The same request arrives three times. The first try fails, the second succeeds, and the third
 * gets the second's result. Run the program again within a minute, and all three get that result. */
#include "example.h"

#include <string.h>

/* After a short outage of the store, the client writes the mark late. The program must not exit before that. */
static int complete(hf_lock *lock, const char *receipt, hf_error *err)
{
    int status = hf_complete(lock, receipt, strlen(receipt), err);

    return status != HF_OK && hf_error_is_temporary(err) ? hf_await_release(lock, 30000, err) : status;
}

static int handle(hf_client *client, const char *request, bool gateway_is_up)
{
    hf_lock *lock;
    hf_grant grant;
    hf_error err;
    char     receipt[64] = "";

    CHECK(hf_once(&lock, client, "payment:1001", HF_ONCE_OPTIONS(.keep_ms = 60000, .request = request), NULL, &err));
    int status = hf_acquire(lock, 3000, &grant, &err);
    if (status == HF_DONE) {
        hf_result(lock, receipt, sizeof receipt - 1);
        printf("already paid on %s: %s\n", err.holder.host, receipt);
    } else if (status != HF_OK) {
        printf("refused: %s\n", err.text);
    } else if (gateway_is_up) {
        snprintf(receipt, sizeof receipt, "receipt %" PRId64, grant.fence);
        CHECK(complete(lock, receipt, &err));
        printf("paid: %s\n", receipt);
    } else {
        CHECK(hf_release(lock, &err));
        printf("the payment failed, so the next caller tries\n");
    }
    hf_free(lock);
    return status;
}

int main(int argc, char *argv[])
{
    hf_client *client = example_open(argc, argv);

    handle(client, "pay 25.00", false);
    handle(client, "pay 25.00", true);
    EXPECT(handle(client, "pay 25.00", true) == HF_DONE);
    EXPECT(handle(client, "pay 99.00", true) == HF_MISMATCH); /* another request under the same key */
    hf_close(client, 1000);
    return 0;
}
