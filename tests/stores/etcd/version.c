/* SPDX-License-Identifier: MIT */
/* The doctor's findings on etcd's versions. The argument is the store's page, which must agree with them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/array.h"
#include "stores/etcd/admin/version.h"

static const char *page_path;

typedef struct verdict {
    int  counts[HF_DANGER + 1]; /* by severity */
    char texts[2000];
} verdict;

static bool add_finding(const hf_finding *finding, void *arg)
{
    verdict *all = arg;
    size_t   used = strlen(all->texts);

    all->counts[finding->severity]++;
    snprintf(all->texts + used, sizeof all->texts - used, "%s\n", finding->text);
    return true;
}

static verdict verdict_on(const char *version, bool is_cluster)
{
    verdict all = {};

    hf__etcd_report_version(&(hf__findings){.each = add_finding, .arg = &all}, "host", version, is_cluster);
    return all;
}

static void a_revoked_lease_is_noted_even_on_a_single_server(void **)
{
    static const char *const releases[][2] = {{"3.4.37", "3.4.38"}, {"3.5.22", "3.5.23"}, {"3.6.4", "3.6.5"}};

    for (size_t i = 0; i < sizeof releases / sizeof releases[0]; i++) {
        verdict before = verdict_on(releases[i][0], false), mended = verdict_on(releases[i][1], false);

        assert_non_null(strstr(before.texts, "revoked lease"));
        assert_memory_equal(before.counts, ((verdict){.counts[HF_NOTABLE] = 1}).counts, sizeof before.counts);
        assert_memory_equal(mended.counts, ((verdict){.counts[HF_FINE] = 1}).counts, sizeof mended.counts);
    }
}

static void a_cluster_hears_of_each_defect(void **)
{
    static const struct {
        const char *version;
        int         dangers, notes;
    } cases[] = {{"3.4.30", 1, 2}, {"3.4.31", 0, 2}, {"3.4.38", 0, 1}, {"3.4.42", 0, 0},
                 {"3.5.12", 1, 2}, {"3.5.13", 0, 2}, {"3.5.27", 0, 1}, {"3.5.28", 0, 0},
                 {"3.6.0", 0, 2},  {"3.6.8", 0, 1},  {"3.6.9", 0, 0},  {"3.7.0", 0, 0}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        verdict all = verdict_on(cases[i].version, true);

        assert_int_equal(all.counts[HF_DANGER], cases[i].dangers);
        assert_int_equal(all.counts[HF_NOTABLE], cases[i].notes);
        assert_int_equal(all.counts[HF_FINE], cases[i].notes == 0);
    }
}

/* The text is empty if the page cannot be read. */
static const char *read_page(void)
{
    static char text[20000];
    FILE       *file = fopen(page_path, "r");

    if (file != nullptr) {
        text[fread(text, 1, sizeof text - 1, file)] = '\0';
        fclose(file);
    }
    return text;
}

static void the_page_names_the_releases_that_the_doctor_advises(void **)
{
    const char *page = read_page();
    verdict     all = verdict_on("3.4.0", true);
    char        releases[80];
    int         count = 0;

    for (const char *at = all.texts; (at = strstr(at, "upgrade to ")) != nullptr; at++, count++) {
        assert_int_equal(sscanf(at, "upgrade to %79[0-9., ]", releases), 1);
        if (strstr(page, releases) == nullptr)
            fail_msg("the page lacks \"%s\"", releases);
    }
    assert_int_equal(count, 3);
}

int main(int argc, char *argv[])
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_revoked_lease_is_noted_even_on_a_single_server),
        cmocka_unit_test(a_cluster_hears_of_each_defect),
        cmocka_unit_test(the_page_names_the_releases_that_the_doctor_advises),
    };

    page_path = argc > 1 ? argv[1] : "";
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
