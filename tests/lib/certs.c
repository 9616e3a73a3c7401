/* SPDX-License-Identifier: MIT */
/* The certificates of all TLS tests. See certs.h. */
#include "lib/certs.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#define KEY "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
#define DAY_S 86400

static char folder[2048];

__attribute__((format(printf, 1, 2))) static void run(const char *format, ...)
{
    char    line[4096], all[8192];
    va_list args;

    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    snprintf(all, sizeof all, "cd '%s' && { %s; } >>log 2>&1", folder, line);
    if (system(all) == 0)
        return;
    fprintf(stderr, "failed, see %s/log: %s\n", folder, line);
    exit(3);
}

void certs_begin(const char *path)
{
    snprintf(folder, sizeof folder, "%s", path);
    mkdir(folder, 0755);
}

void certs_run(const char *format, const char *name)
{
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    run(format, name, name, name, name);
#pragma GCC diagnostic pop
}

void certs_ca(const char *name)
{
    run("openssl req -x509 " KEY " -keyout %s.key -out %s.pem -subj '/CN=a CA of the tests' -days 2", name, name);
    run("printf "
        "'[ca]\\ndefault_ca=d\\n[d]\\ndatabase=%s.index\\npolicy=p\\nunique_subject=no\\nrand_serial=yes\\n[p]"
        "\\ncommonName=supplied\\n'"
        " >%s.conf; : >%s.index",
        name, name, name);
}

static const char *date(char text[32], int days)
{
    time_t    at = time(NULL) + (time_t)days * DAY_S;
    struct tm utc;

    strftime(text, 32, "%Y%m%d%H%M%SZ", gmtime_r(&at, &utc));
    return text;
}

void certs_sign(const char *name, const char *ca, const char *host, int days)
{
    char from[32], to[32];

    run("printf 'subjectAltName=%s\\n' >%s.ext", host, name);
    run("openssl req " KEY " -keyout %s.key -out %s.csr -subj /CN=strict", name, name);
    run("openssl ca -batch -notext -config %s.conf -cert %s.pem -keyfile %s.key -md sha256 -outdir ."
        " -startdate %s -enddate %s -extfile %s.ext -in %s.csr -out %s.pem",
        ca, ca, ca, date(from, days - 3), date(to, days), name, name, name);
    run("chmod 600 %s.key; chmod 644 %s.pem", name, name);
}
