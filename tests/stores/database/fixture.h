/* SPDX-License-Identifier: MIT */
/* The database server of a test program, and helpers to use it. */
#ifndef HF_TESTS_STORES_DATABASE_FIXTURE_H
#define HF_TESTS_STORES_DATABASE_FIXTURE_H

#include "lib/apitest.h"
#include "lib/dbserver.h"

#define DB_TIMEOUT_MS 10000 /* a server timeout that a busy machine can keep */
#define DB_OPTIONS(...) HF_CLIENT_OPTIONS(.server_timeout_ms = DB_TIMEOUT_MS, __VA_ARGS__)

extern dbserver server;

/* Both run SQL through the server's command-line client, and fail the test on an error. db_query() returns the first
 * line of the result. */
const char *db_query(const char *sql);
void        db_do(const char *sql);

/* Repeats a query until the number that it returns is between min and max. Fails the test after 30 s. */
void db_await(const char *sql, int64_t min, int64_t max);

/* Waits until a waiter relies on notifications. On PostgreSQL, no client may be sending requests. */
void db_await_listening(void);

/* The store's URL for this user and database. `more` is "?a=b" or "". Uses four static buffers in rotation. */
const char *db_url(const char *user, const char *database, const char *more);

/* Opens a client with a generous server timeout, or fails the test. */
hf_client *db_open(const char *url);

/* The same with this watchdog. A waiter that is not notified asks again after a third of it at the latest. */
hf_client *db_open_with_watchdog(const char *url, int64_t watchdog_ms);

/* Checks that two clients exclude each other on this name, and hand it over. */
void db_must_work(const char *url, const char *name);

/* The doctor's last finding on this topic, or "". Uses a static buffer. */
const char *db_doctor(hf_client *client, const char *topic);

/* Starts a server of the kind argv[1], calls run_cases(), and stops the server. Returns the exit code. */
int db_main(int argc, char **argv, int (*run_cases)(void));

/* The groups that operation.c runs. Each returns its number of failures. The poolers' group must be the last. */
int db_sessions_group(void);
int db_doctor_group(void);
int db_tls_group(void);
int db_poolers_group(void);

/* Creates the certificates and the server's TLS arguments. Call it before the server starts. */
void db_tls_make(const char *kind);

#endif
