/* SPDX-License-Identifier: MIT */
/* See document.h. */
#include "stores/kubernetes/client/document.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <yaml.h>

#include "base/buffer.h"
#include "base/error.h"
#include "base/io/file.h"
#include "base/url/url_options.h"

/* Aliases can make a document endless, or far larger than its file. */
#define DEPTH_MAX 32
#define NODES_MAX 1000000
#define REFERENCES_MAX 10000 /* anchors and aliases */
#define BYTES_MAX (16 << 20)

typedef struct converter {
    yaml_document_t yaml;
    int             nodes;
} converter;

static json_t *convert(converter *c, int index, int depth);

static json_t *convert_scalar(const yaml_node_t *node)
{
    const char *text = (const char *)node->data.scalar.value;

    if (node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE && (strcmp(text, "null") == 0 || strcmp(text, "~") == 0))
        return json_null();
    return json_string_nocheck(text);
}

static json_t *convert_sequence(converter *c, const yaml_node_t *node, int depth)
{
    json_t *array = json_array();

    for (yaml_node_item_t *item = node->data.sequence.items.start; item < node->data.sequence.items.top; item++)
        if (json_array_append_new(array, convert(c, *item, depth + 1)) != 0) {
            json_decref(array);
            return NULL;
        }
    return array;
}

/* The key "<<" merges one mapping, or a list of them. Consumes `value`. */
static bool add_member(json_t *object, const yaml_node_t *key, json_t *value)
{
    const char *name = key->type == YAML_SCALAR_NODE ? (const char *)key->data.scalar.value : "";
    bool        ok;

    if (strcmp(name, "<<") != 0)
        return json_object_set_new_nocheck(object, name, value) == 0;
    ok = json_is_array(value) || json_object_update_missing(object, value) == 0;
    for (size_t i = 0; ok && i < json_array_size(value); i++)
        ok = json_object_update_missing(object, json_array_get(value, i)) == 0;
    json_decref(value);
    return ok;
}

static json_t *convert_mapping(converter *c, const yaml_node_t *node, int depth)
{
    json_t *object = json_object();

    for (yaml_node_pair_t *pair = node->data.mapping.pairs.start; pair < node->data.mapping.pairs.top; pair++)
        if (!add_member(object, yaml_document_get_node(&c->yaml, pair->key), convert(c, pair->value, depth + 1))) {
            json_decref(object);
            return NULL;
        }
    return object;
}

static json_t *convert(converter *c, int index, int depth)
{
    const yaml_node_t *node = yaml_document_get_node(&c->yaml, index);

    if (depth > DEPTH_MAX || ++c->nodes > NODES_MAX)
        return NULL;
    if (node == NULL) /* an empty file */
        return json_null();
    if (node->type == YAML_SCALAR_NODE)
        return convert_scalar(node);
    return node->type == YAML_SEQUENCE_NODE ? convert_sequence(c, node, depth) : convert_mapping(c, node, depth);
}

/* Returns +1 or -1 if the event opens or closes a collection. Counts its anchor or alias. */
static int weigh(const yaml_event_t *event, int *references)
{
    switch (event->type) {
    case YAML_SEQUENCE_START_EVENT:
        *references += event->data.sequence_start.anchor != NULL;
        return 1;
    case YAML_MAPPING_START_EVENT:
        *references += event->data.mapping_start.anchor != NULL;
        return 1;
    case YAML_SEQUENCE_END_EVENT:
    case YAML_MAPPING_END_EVENT:
        return -1;
    default:
        *references +=
            event->type == YAML_ALIAS_EVENT || (event->type == YAML_SCALAR_EVENT && event->data.scalar.anchor);
        return 0;
    }
}

/* The loader's time grows with the square of the depth and of the anchors. It reports other faults itself. */
static bool is_absurd(const hf__buffer *text)
{
    yaml_parser_t parser;
    yaml_event_t  event;
    int           depth = 0, references = 0;
    bool          ended = false;

    if (!yaml_parser_initialize(&parser))
        return false;
    yaml_parser_set_input_string(&parser, (const unsigned char *)text->bytes, text->len);
    while (!ended && depth <= DEPTH_MAX + 1 && references <= REFERENCES_MAX && yaml_parser_parse(&parser, &event)) {
        depth += weigh(&event, &references);
        ended = event.type == YAML_DOCUMENT_END_EVENT || event.type == YAML_STREAM_END_EVENT;
        yaml_event_delete(&event);
    }
    yaml_parser_delete(&parser);
    return depth > DEPTH_MAX + 1 || references > REFERENCES_MAX;
}

static int fail_too_large(const char *path, hf_error *err)
{
    return hf__fail(err, HF_EINVALID, "the kubeconfig %s is too deep or too large, or has a bad merge", path);
}

static int parse(json_t **document, const hf__buffer *text, const char *path, hf_error *err)
{
    yaml_parser_t parser;
    converter     c = {0};
    int           status = HF_OK;

    if (is_absurd(text))
        return fail_too_large(path, err);
    if (!yaml_parser_initialize(&parser))
        return hf__kube_no_memory(err);
    yaml_parser_set_input_string(&parser, (const unsigned char *)text->bytes, text->len);
    if (yaml_parser_load(&parser, &c.yaml)) {
        if ((*document = convert(&c, 1, 0)) == NULL)
            status = fail_too_large(path, err);
        yaml_document_delete(&c.yaml);
    } else if (parser.problem == NULL) {
        status = hf__kube_no_memory(err);
    } else {
        status = hf__fail(err, HF_EINVALID, "the kubeconfig %s is not valid YAML: line %zu: %s", path,
                          parser.problem_mark.line + 1, parser.problem);
    }
    yaml_parser_delete(&parser);
    return status;
}

/* An empty file reads as one line break, because the parser takes no NULL. */
static int read_all(hf__buffer *text, int fd, const char *path, hf_error *err)
{
    char    part[4096];
    ssize_t got;

    while ((got = hf__file_read(fd, part, sizeof part)) > 0 && text->len < BYTES_MAX)
        if (!hf__buffer_add(text, part, (size_t)got))
            return hf__kube_no_memory(err);
    if (got < 0 && errno == ETIMEDOUT)
        return hf__fail(err, HF_EREFUSED, "the kubeconfig %s is a pipe or terminal that did not end in time", path);
    if (got < 0)
        return hf__fail_sys(err, HF_EINVALID, errno, "the kubeconfig %s cannot be read", path);
    if (got > 0)
        return fail_too_large(path, err);
    return text->len > 0 || hf__buffer_add(text, "\n", 1) ? HF_OK : hf__kube_no_memory(err);
}

int hf__kube_document_read(json_t **document, const char *path, hf_error *err)
{
    hf__buffer text = {0};
    int        fd = hf__file_open(path), status;

    if (fd < 0)
        return hf__fail_sys(err, HF_EINVALID, errno, "the kubeconfig %s cannot be read", path);
    status = read_all(&text, fd, path, err);
    close(fd);
    if (status == HF_OK)
        status = parse(document, &text, path, err);
    hf__buffer_finish(&text);
    return status;
}

const char *hf__kube_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(hf__json_get(object, key));

    return text != NULL && text[0] != '\0' ? text : NULL;
}

bool hf__kube_is_true(const json_t *object, const char *key)
{
    const char *text = hf__kube_text(object, key);

    return text != NULL && hf__url_option_is(text, "true yes on");
}

bool hf__kube_set(json_t *object, const char *key, const char *text)
{
    return json_object_set_new(object, key, json_string_nocheck(text)) == 0;
}

bool hf__kube_set_path(json_t *object, const char *key, const char *path, const char *beside)
{
    const char *slash = beside != NULL ? strrchr(beside, '/') : NULL;
    bool        is_anchored = slash != NULL && beside[0] == '/', ok;
    char       *start, *whole;

    if (path[0] == '/')
        return hf__kube_set(object, key, path);
    start = is_anchored ? NULL : getcwd(NULL, 0);
    ok = (is_anchored || start != NULL) &&
         asprintf(&whole, "%s%s%.*s%s", is_anchored ? "" : start, is_anchored ? "" : "/",
                  slash != NULL ? (int)(slash + 1 - beside) : 0, slash != NULL ? beside : "", path) >= 0;
    free(start);
    if (!ok)
        return false;
    ok = hf__kube_set(object, key, whole);
    free(whole);
    return ok;
}

int hf__kube_no_memory(hf_error *err)
{
    return hf__fail(err, HF_EEXHAUSTED, "out of memory for the Kubernetes store");
}
