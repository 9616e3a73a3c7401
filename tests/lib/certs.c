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

static void create_ca(const char *name)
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

/* The certificate expires in `days`, which may be negative. Uses `openssl ca`, because `openssl x509` cannot create an
 * expired certificate in version 3.5 and later. */
static void sign(const char *name, const char *ca, const char *host, int days)
{
    char from[32], to[32];

    run("printf 'subjectAltName=%s\\n' >%s.ext", host, name);
    run("openssl req " KEY " -keyout %s.key -out %s.csr -subj /CN=strict", name, name);
    run("openssl ca -batch -notext -config %s.conf -cert %s.pem -keyfile %s.key -md sha256 -outdir ."
        " -startdate %s -enddate %s -extfile %s.ext -in %s.csr -out %s.pem",
        ca, ca, ca, date(from, days - 3), date(to, days), name, name, name);
    run("chmod 600 %s.key; chmod 644 %s.pem", name, name);
}

void certs_create(const char *parent)
{
    snprintf(folder, sizeof folder, "%s/certificates", parent);
    mkdir(folder, 0755);
    create_ca("ca");
    create_ca("other");
    sign("good", "ca", "IP:127.0.0.1,DNS:localhost", 2);
    sign("expired", "ca", "IP:127.0.0.1,DNS:localhost", -1);
    sign("foreign", "other", "IP:127.0.0.1,DNS:localhost", 2);
    sign("named", "ca", "DNS:localhost", 2);
    sign("wronghost", "ca", "DNS:elsewhere.example", 2);
    sign("client", "ca", "DNS:a-client", 2);
    sign("oldclient", "ca", "DNS:a-client", -1);
    sign("stranger", "other", "DNS:a-client", 2);
}

void certs_remove(void)
{
    run("rm -f *.pem *.key *.csr *.ext *.conf *.index*");
}

const char *certs_option(const char *prefix, const char *file)
{
    static char     results[16][2200];
    static unsigned next;
    char           *result = results[next++ % 16];

    snprintf(result, sizeof results[0], "%s%s/%s", prefix, folder, file);
    return result;
}

const char *certs_path(const char *file)
{
    return certs_option("", file);
}

void certs_install(const char *name)
{
    run("cp %s.pem server.pem; cp %s.key server.key; chmod 600 server.key", name, name);
}
