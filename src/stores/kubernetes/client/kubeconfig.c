/* SPDX-License-Identifier: MIT */
/* See kubeconfig.h. */
#include "stores/kubernetes/client/kubeconfig.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/base64url.h"
#include "base/error.h"
#include "base/url/password.h"
#include "stores/kubernetes/client/document.h"

#define PATH_KEY "holdfast-path" /* added to each file's document */

static int add_file(json_t *files, const char *path, hf_error *err)
{
    json_t *file;
    int     status = hf__kube_document_read(&file, path, err);

    if (status != HF_OK || json_is_null(file))
        return status;
    if (json_array_append_new(files, file) != 0)
        return hf__kube_no_memory(err);
    if (!json_is_object(file))
        return hf__fail(err, HF_EINVALID, "the file %s is no kubeconfig", path);
    return hf__kube_set(file, PATH_KEY, path) ? HF_OK : hf__kube_no_memory(err);
}

static int add_files(json_t *files, const char *paths, hf_error *err)
{
    char *list = strdup(paths), *rest = list, *path;
    int   status = list != NULL ? HF_OK : hf__kube_no_memory(err);

    while (status == HF_OK && (path = strsep(&rest, ":")) != NULL)
        if (access(path, F_OK) == 0 || errno != ENOENT)
            status = add_file(files, path, err);
    free(list);
    if (status == HF_OK && json_array_size(files) == 0)
        return hf__fail(err, HF_EINVALID, "$KUBECONFIG names no file with content: %s", paths);
    return status;
}

/* `kind` is "context", "cluster" or "user". Also returns the path of the entry's file. */
static json_t *find(const json_t *files, const char *kind, const char *name, const char **path)
{
    char plural[16];

    snprintf(plural, sizeof plural, "%ss", kind);
    for (size_t i = 0; i < json_array_size(files); i++) {
        const json_t *file = json_array_get(files, i), *list = hf__json_get(file, plural);

        *path = hf__kube_text(file, PATH_KEY);
        for (size_t k = 0; k < json_array_size(list); k++) {
            const json_t *entry = json_array_get(list, k);
            const char   *found = hf__kube_text(entry, "name");

            if (found != NULL && strcmp(found, name) == 0)
                return hf__json_get(entry, kind);
        }
    }
    return NULL;
}

static bool anchor_paths(json_t *entry, const char *file)
{
    static const char *const keys[] = {"certificate-authority", "client-certificate", "client-key", "tokenFile"};
    json_t                  *exec = hf__json_get(entry, "exec");
    const char              *path;

    for (size_t i = 0; i < COUNT(keys); i++)
        if ((path = hf__kube_text(entry, keys[i])) != NULL && !hf__kube_set_path(entry, keys[i], path, file))
            return false;
    path = hf__kube_text(exec, "command");
    return path == NULL || strchr(path, '/') == NULL || hf__kube_set_path(exec, "command", path, file);
}

/* Decodes standard base64 in place. */
static bool decode(char *text)
{
    size_t digits = 0, len;

    for (const char *at = text; *at != '\0'; at++)
        if (strchr("= \r\n", *at) == NULL)
            text[digits++] = (char)(*at == '+' ? '-' : *at == '/' ? '_' : *at);
    if (!hf__base64url_decode((unsigned char *)text, &len, text, digits))
        return false;
    memset(text + len, 0, strlen(text + len));
    return true;
}

static int decode_data(json_t *entry, const char *file, hf_error *err)
{
    static const char *const keys[] = {"certificate-authority-data", "client-certificate-data", "client-key-data"};
    int                      status = HF_OK;

    for (size_t i = 0; status == HF_OK && i < COUNT(keys); i++) {
        const char *encoded = hf__kube_text(entry, keys[i]);
        char       *text = encoded != NULL ? strdup(encoded) : NULL;

        if (text != NULL && (!decode(text) || text[0] == '\0'))
            status = hf__fail(err, HF_EINVALID, "%s in the kubeconfig %s is not PEM in base64", keys[i], file);
        else if (encoded != NULL && (text == NULL || !hf__kube_set(entry, keys[i], text)))
            status = hf__kube_no_memory(err);
        hf__password_wipe(text);
    }
    return status;
}

/* Ignoring one of these would mean another identity or another route. */
static int refuse_unsupported(const json_t *entry, const char *file, hf_error *err)
{
    static const struct {
        const char *key, *remedy;
    } keys[] = {
        {"auth-provider", "use an exec plugin"},
        {"username", "use a token, a certificate or an exec plugin"},
        {"as", "use a context without impersonation"},
        {"as-uid", "use a context without impersonation"},
        {"as-groups", "use a context without impersonation"},
        {"proxy-url", "run `kubectl proxy`, and use kubernetes://127.0.0.1:8001/NAMESPACE?tls=no"},
    };

    for (size_t i = 0; i < COUNT(keys); i++) {
        const json_t *value = hf__json_get(entry, keys[i].key);

        if (json_string_length(value) + json_array_size(value) + json_object_size(value) > 0)
            return hf__fail(err, HF_EINVALID, "Holdfast does not support \"%s\" in the kubeconfig %s; %s", keys[i].key,
                            file, keys[i].remedy);
    }
    return HF_OK;
}

/* Copies the cluster or the user that `chosen` names. */
static int take(json_t *context, const json_t *files, const json_t *chosen, const char *kind, hf_error *err)
{
    const char *name = hf__kube_text(chosen, kind), *file;
    json_t     *entry = name != NULL ? find(files, kind, name, &file) : NULL;
    int         status;

    if (name == NULL)
        return HF_OK;
    if (!json_is_object(entry))
        return hf__fail(err, HF_EINVALID, "the kubeconfig's context names the %s \"%s\", which is not defined", kind,
                        name);
    if ((status = refuse_unsupported(entry, file, err)) != HF_OK || (status = decode_data(entry, file, err)) != HF_OK)
        return status;
    return anchor_paths(entry, file) && json_object_set(context, kind, entry) == 0 ? HF_OK : hf__kube_no_memory(err);
}

static int choose(json_t *context, const json_t *files, const char *paths, const char *name, hf_error *err)
{
    const json_t *chosen;
    const char   *file, *namespace;
    int           status;

    for (size_t i = 0; name == NULL && i < json_array_size(files); i++)
        name = hf__kube_text(json_array_get(files, i), "current-context");
    if (name == NULL)
        return hf__fail(err, HF_EINVALID, "the kubeconfig %s has no current context; name one by context=", paths);
    if ((chosen = find(files, "context", name, &file)) == NULL)
        return hf__fail(err, HF_EINVALID, "the kubeconfig %s has no context \"%s\"", paths, name);
    if ((namespace = hf__kube_text(chosen, "namespace")) != NULL && !hf__kube_set(context, "namespace", namespace))
        return hf__kube_no_memory(err);
    if ((status = take(context, files, chosen, "cluster", err)) != HF_OK)
        return status;
    return take(context, files, chosen, "user", err);
}

int hf__kubeconfig_read(json_t *context, const char *paths, bool is_list, const char *name, hf_error *err)
{
    json_t *files = json_array();
    int     status;

    if (files == NULL)
        return hf__kube_no_memory(err);
    status = is_list ? add_files(files, paths, err) : add_file(files, paths, err);
    if (status == HF_OK)
        status = choose(context, files, paths, name, err);
    json_decref(files);
    return status;
}
