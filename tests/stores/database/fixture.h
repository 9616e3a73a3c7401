/* SPDX-License-Identifier: MIT */
/* The database server of a test program, and helpers to use it. */
#ifndef HF_TESTS_STORES_DATABASE_FIXTURE_H
#define HF_TESTS_STORES_DATABASE_FIXTURE_H

#include "lib/apitest.h"
#include "lib/dbserver.h"

extern dbserver server;

/* Both run SQL through the server's command-line client, and fail the test on an error. db_ask() returns the first
 * line of the result. */
const char *db_ask(const char *sql);
void        db_do(const char *sql);

/* The store's URL for this user and database. `more` is "?a=b" or "". Uses four static buffers in rotation. */
const char *db_url(const char *user, const char *database, const char *more);

/* Opens a client with a generous server timeout, or fails the test. */
hf_client *db_open(const char *url);

/* Checks that two clients exclude each other on this name, and hand it over. */
void db_must_work(const char *url, const char *name);

/* The doctor's last finding on this topic, or "". Uses a static buffer. */
const char *db_doctor(hf_client *client, const char *topic);

/* A client whose clock is wrong (db_clock.c): its group, and its other process. `library` is preloaded there. */
int db_clock_group(const char *library);
int db_clock_child(int argc, char **argv);

/* What befalls sessions (db_sessions.c). */
int db_sessions_group(void);

/* The way to the server (db_hosts.c): silent hosts and name servers. */
int db_hosts_group(void);

/* Servers and tables that are no good for locks (db_doctor.c). */
int db_doctor_group(void);

/* Answers that come late or never (db_answers.c). */
int db_answers_group(void);

/* What stands between: a pooler before PostgreSQL, a cluster of MariaDB (db_between.c). The server ends there. */
int db_between_group(void);

/* TLS (db_tls.c). What is made before the server starts, and its arguments; the group; and the end. */
void db_tls_make(const char *kind);
int  db_tls_group(void);

#endif
