// SPDX-License-Identifier: MIT
//
// A C++ program with its own hiredis 1.x, as a user of redis-plus-plus has it. It counts a visit in Redis, under a lock
// in the same Redis, and prints the count.
#include <hiredis.h>
#include <holdfast.h>

#include <iostream>
#include <string>

#ifndef __clang_analyzer__ /* the linter reads the header of the system */
static_assert(HIREDIS_MAJOR >= 1, "this needs the sources of hiredis 1.x");
#endif

int main(int, char **argv)
{
    const std::string url = argv[1];
    redisContext     *redis = redisConnect("127.0.0.1", std::stoi(url.substr(url.rfind(':') + 1)));
    hf_client        *client = nullptr;
    hf_lock          *lock = nullptr;
    hf_error          err{};

    if (hf_open(&client, url.c_str(), nullptr, &err) != HF_OK ||
        hf_mutex(&lock, client, "visit", nullptr, &err) != HF_OK || hf_acquire(lock, 20000, nullptr, &err) != HF_OK) {
        std::cerr << err.text << '\n';
        return 1;
    }
    auto *reply = static_cast<redisReply *>(redisCommand(redis, "INCR visits"));
    std::cout << reply->integer << '\n';
    freeReplyObject(reply);
    redisFree(redis);
    const int status = hf_release(lock, &err);
    hf_free(lock);
    hf_close(client, 5000);
    return status == HF_OK ? 0 : 1;
}
