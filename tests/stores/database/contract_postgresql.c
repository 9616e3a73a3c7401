/* SPDX-License-Identifier: MIT */
/* The store contract on PostgreSQL. The argument is the server's URL. */
#include <stdio.h>
#include <string.h>

#include "internals.h"
#include "stores/conformance/suite.h"
#include "stores/sql/postgres/errors.h"

extern const hf_store_ops hf__postgresql_ops;

/* libpq gives no message for some failures. */
static void a_failure_has_a_reason(void **state)
{
    hf__pg_target target = {.url = (char *)"postgresql://here"};
    hf__pg_conn   conn = {.pg = PQconnectdb(*state), .target = &target};
    hf_error      err;

    assert_int_equal(PQstatus(conn.pg), CONNECTION_OK);
    assert_string_equal(PQerrorMessage(conn.pg), "");
    assert_int_equal(hf__pg_lost(&conn, NULL, &err), HF_EUNREACHABLE);
    assert_non_null(strstr(err.text, "without a reason"));
    PQfinish(conn.pg);
}

int main(int argc, char **argv)
{
    suite_spec spec = {"postgresql", &hf__postgresql_ops, argc > 1 ? argv[1] : ""};

    if (argc < 2) {
        fprintf(stderr, "usage: test_conformance-postgresql URL\n");
        return 2;
    }
    const struct CMUnitTest tests[] = {cmocka_unit_test_prestate(a_failure_has_a_reason, argv[1])};
    return cmocka_run_group_tests_name("reasons", tests, NULL, NULL) + db_internals_run(spec.ops, spec.url) +
           suite_run(&spec);
}
