/* SPDX-License-Identifier: MIT */
/* The findings of `holdfast doctor` about the server, the login and the namespace. See client.h. */
#include <string.h>

#include "base/time/clock.h"
#include "base/url/tls_config.h"
#include "stores/kubernetes/client/document.h"
#include "stores/kubernetes/client/errors.h"
#include "stores/kubernetes/client/rights.h"
#include "stores/kubernetes/client/state.h"
#include "stores/shared/findings.h"

enum { NOT_FOUND = 404, CONFLICT = 409 };

typedef struct check {
    hf__kube_client *client;
    hf__findings     findings;
    int64_t          timeout_ms;
    hf_error        *err;
    char             user[200];                 /* for a command line */
    char             lease[HF__KUBE_NAME_SIZE]; /* one that the login's Role names; empty if it covers all */
    bool             lacks_create;
} check;

static int ask(const check *c, const char *path, json_t *question, json_t **answer)
{
    return hf__kube_ask(c->client, path, question, answer, c->timeout_ms, c->err);
}

static int check_server(check *c)
{
    const hf__kube_target *t = &c->client->target;
    json_t                *answer;
    int                    status = ask(c, "/version", NULL, &answer);
    const char            *version = hf__kube_text(answer, "gitVersion");

    if (status != HF_OK)
        return status;
    hf__report(&c->findings, HF_FINE, "version", "%s runs Kubernetes %s", t->server,
               version != NULL ? version : "of an unknown version");
    json_decref(answer);
    if (!t->has_tls)
        hf__report(&c->findings, HF_NOTABLE, "tls", "requests travel unencrypted, which suits only a local proxy");
    else if (t->verify == HF__VERIFY_NONE && hf__kube_is_true(t->cluster, "insecure-skip-tls-verify"))
        hf__report(&c->findings, HF_NOTABLE, "tls", "%s has insecure-skip-tls-verify. %s", t->source,
                   hf__tls_risk(t->verify));
    return HF_OK;
}

/* Servers before 1.28 do not tell the user's name. */
static int check_login(check *c)
{
    const hf__kube_target *t = &c->client->target;
    json_t                *answer;
    int                    status = ask(c, "/apis/authentication.k8s.io/v1/selfsubjectreviews", json_object(), &answer);
    const char            *user = hf__kube_text(hf__json_get(hf__json_get(answer, "status"), "userInfo"), "username");

    if (status == HF_OK)
        hf__report(&c->findings, HF_FINE, "login", "%s in the namespace %s, by %s%s%s", user != NULL ? user : "a user",
                   t->namespace, t->source, t->login_source != t->source ? " and " : "",
                   t->login_source != t->source ? t->login_source : "");
    snprintf(c->user, sizeof c->user, "%s", user != NULL && strchr(user, '\'') == NULL ? user : "YOUR-USER");
    json_decref(answer);
    return status;
}

#define RIGHTS_BY_NAME 4 /* a Role that names its Leases needs only the first rights */

static const struct {
    const char *verb;
    int         severity;
    const char *effect;
} rights[] = {
    {"get", HF_DANGER, "no lock can be taken"},
    {"create", HF_DANGER, "no new name can be locked"},
    {"update", HF_DANGER, "no lock can be renewed or released"},
    {"watch", HF_NOTABLE, "waiters poll"},
    {"list", HF_NOTABLE, "ls and top fail, and idle Leases stay"},
    {"delete", HF_NOTABLE, "idle Leases stay"},
};

static void advise(check *c)
{
    hf__kube_advice advice;

    hf__kube_advise(&advice, c->client->target.namespace, c->user);
    if (advice.doubt[0] != '\0')
        hf__report(&c->findings, HF_NOTABLE, "namespace", "%s; check the store URL", advice.doubt);
    hf__report(&c->findings, HF_NOTABLE, "role", "create a Role: %s", advice.role);
    hf__report(&c->findings, HF_NOTABLE, "binding", "then bind it: %s", advice.binding);
}

/* The rights are then checked on the first of these names. */
static int check_names(check *c)
{
    json_t *names;
    int     status = hf__kube_named_leases(c->client, &names, c->timeout_ms, c->err);

    if (names == NULL)
        return status;
    snprintf(c->lease, sizeof c->lease, "%s", json_object_iter_key(json_object_iter(names)));
    hf__report(&c->findings, HF_NOTABLE, "names",
               "the login may use only the Leases that its Role names (%zu, such as %.60s). It cannot lock other names "
               "or run periodic jobs, and ls shows only these",
               json_object_size(names), c->lease);
    json_decref(names);
    return HF_OK;
}

static int check_rights(check *c)
{
    bool   is_narrow = c->lease[0] != '\0';
    size_t missing = 0;
    char   object[80] = "all Leases";

    if (is_narrow)
        snprintf(object, sizeof object, "the Lease %.60s", c->lease);
    for (size_t i = 0; i < (is_narrow ? RIGHTS_BY_NAME : sizeof rights / sizeof rights[0]); i++) {
        int right, status = hf__kube_may(c->client, rights[i].verb, c->lease, &right, c->timeout_ms, c->err);

        if (status != HF_OK)
            return status;
        if (right == HF__KUBE_UNTOLD) {
            hf__report(&c->findings, HF_NOTABLE, "rights", "the rights are unknown: %s", c->err->text);
            return HF_OK;
        }
        if (right == HF__KUBE_DENIED) {
            hf__report(&c->findings, rights[i].severity, "rights",
                       "without the right to %s %s in %s, %s; grant it with a Role", rights[i].verb, object,
                       c->client->target.namespace, rights[i].effect);
            c->lacks_create |= strcmp(rights[i].verb, "create") == 0;
            missing++;
        }
    }
    if (missing > 0)
        advise(c);
    else
        hf__report(&c->findings, HF_FINE, "rights", "the login has all rights on %s that the store uses",
                   is_narrow ? object : "Leases");
    return HF_OK;
}

/* A Role can allow a creation by name only if it is a PUT. That needs a version, which the Lease then must not have. */
static int try_creation(check *c, hf__kube_reply *reply)
{
    bool             is_narrow = c->lease[0] != '\0';
    json_t          *lease = json_pack("{s{ss ss*}}", "metadata", "name", is_narrow ? c->lease : "holdfast-doctor",
                                       "resourceVersion", is_narrow ? "1" : NULL);
    hf__kube_request request = {is_narrow ? "PUT" : "POST",
                                is_narrow ? c->lease : NULL,
                                "dryRun=All",
                                lease,
                                hf__after_ms(hf__now_us(), c->timeout_ms),
                                .purpose = HF__KUBE_INSPECT};
    int status = lease != NULL ? hf__kube_call(c->client, &request, reply, c->err) : hf__kube_no_memory(c->err);

    json_decref(lease);
    json_decref(reply->body);
    return status;
}

/* Only a creation shows that the namespace is missing, being deleted or over its quota. This one stores nothing. */
static int check_namespace(check *c)
{
    const char    *namespace = c->client->target.namespace;
    hf__kube_reply reply = {0};
    int            status = try_creation(c, &reply);

    if (status != HF_OK && (status != HF_EREFUSED || reply.code == 0))
        return status;
    if (status == HF_OK && reply.code == NOT_FOUND)
        hf__report(&c->findings, HF_DANGER, "namespace",
                   "the namespace %s does not exist; create it, or name another in the store URL", namespace);
    else if (status == HF_OK && (reply.code / 100 == 2 || reply.code == CONFLICT))
        hf__report(&c->findings, HF_FINE, "namespace", "%s exists, and takes new Leases", namespace);
    else
        hf__report(&c->findings, status != HF_OK ? HF_DANGER : HF_NOTABLE, "namespace",
                   "a trial to create a Lease has failed; mend this cause: %s", c->err->text);
    return HF_OK;
}

int hf__kube_check(hf__kube_client *client, hf_finding_fn *finding, void *arg, int64_t timeout_ms, hf_error *err)
{
    hf_error own;
    check    c = {client, {.each = finding, .arg = arg}, timeout_ms, .err = err != NULL ? err : &own};
    int      status;

    if ((status = check_server(&c)) != HF_OK || (status = check_login(&c)) != HF_OK ||
        (status = check_names(&c)) != HF_OK || (status = check_rights(&c)) != HF_OK)
        return status;
    return c.lacks_create ? HF_OK : check_namespace(&c);
}
