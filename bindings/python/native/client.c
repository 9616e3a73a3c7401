/* SPDX-License-Identifier: MIT */
#include "client.h"

#include <stdlib.h>
#include <utlist.h>

#include "call.h"
#include "figures.h"
#include "object.h"
#include "status.h"
#include "system.h"
#include "wait.h"

PyObject *client_type;

static PyObject *client_new(PyTypeObject *type, PyObject *args, PyObject *Py_UNUSED(keywords))
{
    const char *url, *note;
    long long   watchdog_ms, timeout_ms;
    Client     *self;
    hf_error    err;
    int         status, require_shared = 0;

    if (!PyArg_ParseTuple(args, "zzLL|p:Store", &url, &note, &watchdog_ms, &timeout_ms, &require_shared))
        return NULL;
    self = (Client *)PyType_GenericAlloc(type, 0);
    if (self == NULL)
        return NULL;
    self->fd = -1;
    pthread_mutex_init(&self->dispatching, NULL);
    pthread_mutex_init(&self->mutex, NULL);
    WITHOUT_GIL(
        status = connection_open(&self->conn, url,
                                 HF_CLIENT_OPTIONS(.note = note, .watchdog_ms = watchdog_ms,
                                                   .server_timeout_ms = timeout_ms, .require_shared = require_shared),
                                 &err));
    if (status == HF_OK)
        return &self->base;
    Py_DECREF(&self->base);
    return status_result(status, &err);
}

static void client_dealloc(Client *self)
{
    WITHOUT_GIL(connection_close(&self->conn));
    if (self->fd >= 0 && !connection_is_inherited(&self->conn)) /* a child may have reused the number */
        descriptor_close(self->fd);
    object_free(&self->base);
}

static PyObject *client_close(Client *self, PyObject *Py_UNUSED(args))
{
    WITHOUT_GIL(connection_close(&self->conn));
    return status_result(HF_OK, NULL);
}

static PyObject *client_url(Client *self, PyObject *Py_UNUSED(args))
{
    int       status = connection_enter(&self->conn);
    PyObject *url;

    if (status != HF_OK)
        return status_result(status, NULL);
    url = PyBytes_FromString(hf_client_url(self->conn.client));
    connection_leave(&self->conn);
    return url;
}

static PyObject *client_inherited(Client *self, void *Py_UNUSED(closure))
{
    return PyBool_FromLong(connection_is_inherited(&self->conn));
}

/* ------------------------------------------------------------------ event loops ------------------------------- */

void client_finish(operation *op)
{
    Client *self = op->client;

    pthread_mutex_lock(&self->mutex);
    DL_APPEND(self->finished, op);
    pthread_mutex_unlock(&self->mutex);
}

static PyObject *client_fileno(Client *self, PyObject *Py_UNUSED(args))
{
    int status = connection_enter(&self->conn);
    int fd;

    if (status != HF_OK)
        return status_result(status, NULL);
    pthread_mutex_lock(&self->mutex);
    if (self->fd < 0)
        self->fd = descriptor_copy(hf_fd(self->conn.client));
    fd = self->fd;
    pthread_mutex_unlock(&self->mutex);
    connection_leave(&self->conn);
    return fd >= 0 ? PyLong_FromLong(fd) : status_result(HF_EEXHAUSTED, NULL);
}

static operation *take_finished(Client *self)
{
    operation *op;

    pthread_mutex_lock(&self->mutex);
    op = self->finished;
    if (op != NULL)
        DL_DELETE(self->finished, op);
    pthread_mutex_unlock(&self->mutex);
    return op;
}

/* Works on a closed client too, because hf_close() finishes the operations in progress. */
static PyObject *client_dispatch(Client *self, PyObject *Py_UNUSED(args))
{
    operation *op = connection_is_inherited(&self->conn) ? NULL : take_finished(self);

    if (op == NULL && connection_enter(&self->conn) == HF_OK) {
        pthread_mutex_lock(&self->dispatching);
        hf_dispatch(self->conn.client);
        pthread_mutex_unlock(&self->dispatching);
        connection_leave(&self->conn);
        op = take_finished(self);
    }
    if (op == NULL)
        return status_result(HF_OK, NULL);
    op->running = false;
    return op->claim;
}

/* ------------------------------------------------------------------ administration ---------------------------- */

static bool keep_first_holder(const hf_entry *entry, void *first)
{
    *(hf_entry *)first = *entry;
    return !entry->held;
}

static bool add_permits(const hf_entry *entry, void *sum)
{
    if (entry->held)
        *(long long *)sum += entry->weight > 0 ? entry->weight : 1;
    return true;
}

/* Returns false with an exception set. */
static bool list_claims(Client *self, PyObject *args, hf_entry_fn *each, void *arg)
{
    const char *name;
    hf_error    err = {0};
    int         status;

    if (!PyArg_ParseTuple(args, "y", &name))
        return false;
    if ((status = connection_enter(&self->conn)) == HF_OK)
        WITHOUT_GIL({
            status = hf_list(self->conn.client, name, each, arg, &err);
            connection_leave(&self->conn);
        });
    if (status != HF_OK)
        status_result(status, &err);
    return status == HF_OK;
}

static PyObject *client_holder(Client *self, PyObject *args)
{
    hf_entry first = {0};

    if (!list_claims(self, args, keep_first_holder, &first))
        return NULL;
    return first.held ? status_holder(&first.holder) : Py_NewRef(Py_None);
}

typedef struct grant_list {
    hf_entry *entries;
    size_t    count;
    bool      failed;
} grant_list;

static bool add_grant(const hf_entry *entry, void *arg)
{
    grant_list *grants = arg;
    hf_entry   *entries = entry->held ? realloc(grants->entries, (grants->count + 1) * sizeof *entries) : NULL;

    grants->failed = entry->held && entries == NULL;
    if (entries != NULL)
        (grants->entries = entries)[grants->count++] = *entry;
    return !grants->failed;
}

static PyObject *client_grants(Client *self, PyObject *args)
{
    grant_list grants = {0};
    PyObject  *list = NULL;

    if (list_claims(self, args, add_grant, &grants))
        list = grants.failed ? PyErr_NoMemory() : PyList_New((Py_ssize_t)grants.count);
    for (size_t i = 0; list != NULL && i < grants.count; i++) {
        PyObject *grant = Py_BuildValue("sN", grants.entries[i].claim, status_holder(&grants.entries[i].holder));
        if (grant == NULL || PyList_SetItem(list, (Py_ssize_t)i, grant) != 0)
            Py_CLEAR(list);
    }
    free(grants.entries);
    return list;
}

static PyObject *client_records(Client *self, PyObject *Py_UNUSED(args))
{
    hf_snapshot stats = {.size = sizeof stats};

    if (connection_enter(&self->conn) == HF_OK) {
        hf_stats(self->conn.client, &stats);
        connection_leave(&self->conn);
    }
    return Py_BuildValue("IK", (unsigned)stats.undelivered, (unsigned long long)stats.unrecorded);
}

static PyObject *client_taken(Client *self, PyObject *args)
{
    long long sum = 0;

    return list_claims(self, args, add_permits, &sum) ? PyLong_FromLongLong(sum) : NULL;
}

static PyObject *client_break_lock(Client *self, PyObject *args)
{
    const char *name;
    int64_t     removed;
    hf_error    err;
    int         status;

    if (!PyArg_ParseTuple(args, "y", &name))
        return NULL;
    if ((status = connection_enter(&self->conn)) != HF_OK)
        return status_result(status, NULL);
    WITHOUT_GIL({
        status = hf_break(self->conn.client, name, NULL, &removed, &err);
        connection_leave(&self->conn);
    });
    return status == HF_OK ? PyLong_FromLongLong(removed) : status_result(status, &err);
}

static PyObject *start_latch(Client *self, const char **names, size_t count, const hf_latch_options *options,
                             int64_t wait_ms)
{
    hf_latch *latch;
    hf_error  err;
    int       status = connection_enter(&self->conn);

    if (status != HF_OK)
        return status_result(status, NULL);
    status = hf_latch_new(&latch, self->conn.client, names, count, options, &err);
    connection_leave(&self->conn);
    return status == HF_OK ? call_latch(latch, wait_ms) : status_result(status, &err);
}

static PyObject *client_start_wait(Client *self, PyObject *args)
{
    hf_latch_options options = HF_LATCH_OPTIONS_INIT;
    PyObject        *tuple, *call;
    long long        needed, offset_ms, begun_ms, wait_ms;
    const char     **names;
    Py_ssize_t       count = 0;

    if (!PyArg_ParseTuple(args, "(O!LzzLLz)L:wait", &PyTuple_Type, &tuple, &needed, &options.every, &options.zone,
                          &offset_ms, &begun_ms, &options.period, &wait_ms))
        return NULL;
    if ((names = calloc((size_t)PyTuple_Size(tuple) + 1, sizeof *names)) == NULL)
        return PyErr_NoMemory();
    while (count < PyTuple_Size(tuple) && PyArg_Parse(PyTuple_GetItem(tuple, count), "y", &names[count]))
        count++;
    options.needed = (size_t)needed;
    options.offset_ms = offset_ms;
    options.begun_ms = wall_ms(begun_ms);
    call = PyErr_Occurred() ? NULL : start_latch(self, names, (size_t)count, &options, wait_ms);
    free(names);
    return call;
}

static PyMethodDef methods[] = {
    {"close", (PyCFunction)client_close, METH_NOARGS},     {"url", (PyCFunction)client_url, METH_NOARGS},
    {"fileno", (PyCFunction)client_fileno, METH_NOARGS},   {"dispatch", (PyCFunction)client_dispatch, METH_NOARGS},
    {"holder", (PyCFunction)client_holder, METH_VARARGS},  {"grants", (PyCFunction)client_grants, METH_VARARGS},
    {"records", (PyCFunction)client_records, METH_NOARGS}, {"break_lock", (PyCFunction)client_break_lock, METH_VARARGS},
    {"figures", (PyCFunction)client_figures, METH_NOARGS}, {"start_wait", (PyCFunction)client_start_wait, METH_VARARGS},
    {"taken", (PyCFunction)client_taken, METH_VARARGS},    {NULL},
};

static PyGetSetDef properties[] = {{"inherited", (getter)client_inherited}, {NULL}};

static PyType_Slot slots[] = {
    {Py_tp_new, client_new}, {Py_tp_dealloc, client_dealloc}, {Py_tp_methods, methods}, {Py_tp_getset, properties}, {0},
};

PyType_Spec client_spec = {"holdfast._native.Client", sizeof(Client), 0, Py_TPFLAGS_DEFAULT, slots};
