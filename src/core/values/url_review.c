/* SPDX-License-Identifier: MIT */
/* See url_review.h. */
#include "core/values/url_review.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/url/ignored_options.h"
#include "base/url/tls_config.h"

__attribute__((format(printf, 4, 5))) static void add(hf__url_review *review, int severity, const char *topic,
                                                      const char *format, ...)
{
    hf_finding *finding = &review->findings[review->count++];
    va_list     args;

    finding->severity = severity;
    snprintf(finding->topic, sizeof finding->topic, "%s", topic);
    va_start(args, format);
    vsnprintf(finding->text, sizeof finding->text, format, args);
    va_end(args);
}

/* MySQL and PostgreSQL honour connect-timeout=. */
static void review_ignored(hf__url_review *review, const hf_url *url)
{
    char   names[200] = "";
    size_t used = 0;

    for (size_t i = 0; i < url->param_count; i++) {
        const hf_url_param *param = &url->params[i];
        if (used < sizeof names && hf__url_option_find(hf__ignored_options, param) != NULL &&
            !(hf__url_option_is(url->scheme, "mysql postgres postgresql") &&
              hf__url_option_is(param->key, "connect-timeout")))
            used += (size_t)snprintf(names + used, sizeof names - used, " %s", param->key);
    }
    if (used > 0)
        add(review, HF_FINE, "ignored", "these options of the URL are for other programs and have no effect:%s", names);
}

/* MySQL verifies the name whenever it verifies the CA. PostgreSQL's store reports what libpq verifies. */
static void review_tls(hf__url_review *review, const hf_url *url)
{
    hf__tls_config         tls = {0};
    const hf__option_group groups[] = {{hf__tls_options, &tls, NULL}, {hf__other_options, NULL, NULL}, {NULL}};
    bool                   has_tls = !hf__url_option_is(url->scheme, "postgres postgresql") &&
                                     hf__url_options_read(url, groups, NULL) == HF_OK &&
                                     hf__tls_config_settle(&tls, url->scheme, NULL, NULL) == HF_OK && tls.on;

    if (has_tls && hf__tls_risk(tls.verify) != NULL &&
        !(tls.verify == HF__VERIFY_CA && strcmp(url->scheme, "mysql") == 0))
        add(review, HF_NOTABLE, "verification", "%s", hf__tls_risk(tls.verify));
    hf__tls_config_finish(&tls);
}

/* To SQLAlchemy and Django, "sqlite:///app.db" is a file in the working folder. */
static void review_path(hf__url_review *review, const hf_url *url)
{
    const char *path = url->path;

    if (strcmp(url->scheme, "sqlite") != 0 || path == NULL || strncmp(url->text, "sqlite:///", 10) != 0)
        return;
    if (strchr(path + 1, '/') == NULL || strncmp(path, "/./", 3) == 0)
        add(review, HF_NOTABLE, "path",
            "three slashes begin an absolute path here, unlike in SQLAlchemy; a relative one is sqlite:%.150s",
            path + 1);
}

void hf__url_review_make(hf__url_review *review, const hf_url *url)
{
    review_path(review, url);
    review_tls(review, url);
    review_ignored(review, url);
}
