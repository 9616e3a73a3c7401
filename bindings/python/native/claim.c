/* SPDX-License-Identifier: MIT */
#include "claim.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "call.h"
#include "client.h"
#include "lock_set.h"
#include "loss.h"
#include "object.h"
#include "status.h"
#include "wait.h"

typedef struct Claim {
    PyObject    base;
    Client     *client; /* a reference */
    hf_lock    *lock;   /* NULL if an interrupted wait or a Call has taken it over */
    atomic_bool held;   /* granted and not yet released, even if lost */
    operation   op;     /* the latest; there is one at a time */
    bool        has_min_hold;

    lock_set      *set;     /* owns the handle of an hf_all or of its member; otherwise NULL */
    struct Claim **members; /* of an hf_all: references, and then NULL. It is they that are held */
} Claim;

/* The tuple that _options.py calls Spec. */
typedef struct spec {
    const char *kind, *name, *note, *request, *every, *zone, *period;
    Py_ssize_t  request_len;
    long long   lease_ms, max_hold_ms, min_hold_ms, limit, weight, keep_ms, tries, offset_ms, begun_ms;
    int         fair, derived;
} spec;

static int create_handle(hf_lock **lock, hf_client *client, const spec *s, hf_error *err)
{
    const hf_options *options =
        HF_OPTIONS(.owner = HF_OWNER_HANDLE, .fair = s->fair, .lease_ms = s->lease_ms, .max_hold_ms = s->max_hold_ms,
                   .min_hold_ms = s->min_hold_ms, .weight = s->weight, .note = s->note, .lost = loss_callback,
                   .derived = s->derived);
    const hf_once_options *once =
        HF_ONCE_OPTIONS(.keep_ms = s->keep_ms, .tries = s->tries, .request = s->request,
                        .request_len = (size_t)s->request_len, .every = s->every, .zone = s->zone,
                        .offset_ms = s->offset_ms, .begun_ms = wall_ms(s->begun_ms), .period = s->period);

    if (strcmp(s->kind, "mutex") == 0)
        return hf_mutex(lock, client, s->name, options, err);
    if (strcmp(s->kind, "reader") == 0)
        return hf_reader(lock, client, s->name, options, err);
    if (strcmp(s->kind, "writer") == 0)
        return hf_writer(lock, client, s->name, options, err);
    if (strcmp(s->kind, "semaphore") == 0)
        return hf_semaphore(lock, client, s->name, s->limit, options, err);
    return hf_once(lock, client, s->name, once, options, err);
}

static PyObject *wrap_handle(PyTypeObject *type, Client *client, hf_lock *lock, bool held)
{
    Claim *self = (Claim *)PyType_GenericAlloc(type, 0);

    if (self == NULL) {
        hf_free(lock);
        return NULL;
    }
    Py_INCREF(&client->base);
    self->client = self->op.client = client;
    self->op.claim = &self->base;
    self->lock = lock;
    self->held = held;
    return &self->base;
}

static PyObject *claim_new(PyTypeObject *type, PyObject *args, PyObject *Py_UNUSED(keywords))
{
    Client  *client;
    spec     s;
    hf_lock *lock;
    hf_error err;
    int      status;

    if (!PyArg_ParseTuple(args, "O!(sypLLLzLLLLz#zzLLzp):lock", client_type, &client, &s.kind, &s.name, &s.fair,
                          &s.lease_ms, &s.max_hold_ms, &s.min_hold_ms, &s.note, &s.limit, &s.weight, &s.keep_ms,
                          &s.tries, &s.request, &s.request_len, &s.every, &s.zone, &s.offset_ms, &s.begun_ms, &s.period,
                          &s.derived))
        return NULL;
    if ((status = connection_enter(&client->conn)) != HF_OK)
        return status_result(status, NULL);
    status = create_handle(&lock, client->conn.client, &s, &err);
    connection_leave(&client->conn);
    if (status != HF_OK)
        return status_result(status, &err);
    Claim *self = (Claim *)wrap_handle(type, client, lock, false);
    if (self != NULL)
        self->has_min_hold = s.min_hold_ms > 0;
    return (PyObject *)self;
}

static PyObject *claim_attach(PyTypeObject *type, PyObject *args)
{
    Client     *client;
    const char *token;
    hf_lock    *lock;
    hf_error    err;
    int         status;

    if (!PyArg_ParseTuple(args, "O!s:attach", client_type, &client, &token))
        return NULL;
    if ((status = connection_enter(&client->conn)) != HF_OK)
        return status_result(status, NULL);
    WITHOUT_GIL({
        status = hf_attach(&lock, client->conn.client, token, NULL, &err);
        connection_leave(&client->conn);
    });
    return status == HF_OK ? wrap_handle(type, client, lock, true) : status_result(status, &err);
}

/* Returns false with an exception set. */
static bool add_members(Claim *self, PyObject *claims, lock_set *set, bool is_for_release)
{
    if (set == NULL || (self->members = calloc(set->count + 1, sizeof(Claim *))) == NULL) {
        PyErr_NoMemory();
        return false;
    }
    for (size_t i = 0; i < set->count; i++) {
        Claim *member = (Claim *)PyTuple_GetItem(claims, (Py_ssize_t)i);

        if (Py_TYPE(&member->base) != Py_TYPE(&self->base) || (member->set != NULL && !is_for_release)) {
            PyErr_SetString(PyExc_TypeError, "each member must be a Claim that is in no other set");
            return false;
        }
        Py_INCREF(&member->base);
        self->members[i] = member;
        set->members[i] = member->lock;
        set->has_min_hold |= member->has_min_hold;
    }
    return true;
}

/* Returns false with an exception set. An hf_all that is never acquired releases nothing when it is freed, so it
 * need not own its members' handles. */
static bool create_all(Claim *self, lock_set *set, bool is_for_release)
{
    hf_error err;
    int      status = hf_all(&set->all, set->members, set->count, NULL, &err);

    if (status != HF_OK) {
        status_result(status, &err);
        return false;
    }
    self->lock = set->all;
    if (is_for_release) {
        free(set);
        return true;
    }
    self->set = set;
    for (Claim **member = self->members; *member != NULL; member++)
        (*member)->set = set;
    return true;
}

static PyObject *combine(PyTypeObject *type, PyObject *claims, bool is_for_release)
{
    PyObject *first = PyTuple_GetItem(claims, 0);

    if (first == NULL || Py_TYPE(first) != type)
        return PyErr_Format(PyExc_TypeError, "all() takes one or more claims");
    Claim    *self = (Claim *)wrap_handle(type, ((Claim *)first)->client, NULL, false);
    lock_set *set = lock_set_new((size_t)PyTuple_Size(claims));
    if (self != NULL && add_members(self, claims, set, is_for_release) && create_all(self, set, is_for_release))
        return &self->base;
    free(set);
    Py_XDECREF((PyObject *)self);
    return NULL;
}

static PyObject *claim_all(PyTypeObject *type, PyObject *claims)
{
    return combine(type, claims, false);
}

static PyObject *claim_for_release(PyTypeObject *type, PyObject *claims)
{
    return combine(type, claims, true);
}

/* Needs no GIL. */
static void set_held(Claim *self, bool held)
{
    self->held = held && self->members == NULL;
    for (Claim **member = self->members; member != NULL && *member != NULL; member++)
        (*member)->held = held;
}

/* At exit, a grant is left to hf_close(). It needs one server timeout for all grants, and hf_free() one for each. */
static void claim_dealloc(Claim *self)
{
    if (!self->held && self->lock != NULL)
        lock_set_free_handle(self->set, self->lock, false);
    else if (self->held && Py_IsInitialized())
        WITHOUT_GIL(lock_set_free_handle(self->set, self->lock, true));
    for (Claim **member = self->members; member != NULL && *member != NULL; member++)
        Py_DECREF(&(*member)->base);
    free(self->members);
    Py_DECREF(&self->client->base);
    object_free(&self->base);
}

/* ------------------------------------------------------------------ blocking ---------------------------------- */

static PyObject *claim_acquire(Claim *self, PyObject *args)
{
    long long wait_ms;
    int       on_main_thread, status;
    hf_error  err;

    if (!PyArg_ParseTuple(args, "Lp", &wait_ms, &on_main_thread))
        return NULL;
    if (on_main_thread)
        status = wait_for_lock(&self->lock, self->set, wait_ms, &self->client->first, &err);
    else
        WITHOUT_GIL(status = hf_acquire(self->lock, wait_ms, NULL, &err));
    set_held(self, status == HF_OK);
    return PyErr_Occurred() ? NULL : status_result(status, &err);
}

static PyObject *claim_release(Claim *self, PyObject *args)
{
    const char *result;
    Py_ssize_t  length;
    hf_error    err;
    int         status;

    if (!PyArg_ParseTuple(args, "z#", &result, &length))
        return NULL;
    set_held(self, false);
    WITHOUT_GIL(status = result != NULL ? hf_complete(self->lock, result, (size_t)length, &err)
                                        : hf_release(self->lock, &err));
    return status_result(status, &err);
}

static PyObject *claim_renew(Claim *self, PyObject *args)
{
    long long lease_ms;
    hf_error  err;
    int       status;

    if (!PyArg_ParseTuple(args, "L", &lease_ms))
        return NULL;
    WITHOUT_GIL(status = hf_renew(self->lock, lease_ms, &err));
    return status_result(status, &err);
}

static PyObject *claim_downgrade(Claim *self, PyObject *Py_UNUSED(args))
{
    hf_error err;
    int      status;

    WITHOUT_GIL(status = hf_downgrade(self->lock, &err));
    return status_result(status, &err);
}

static PyObject *claim_detach(Claim *self, PyObject *args)
{
    char      token[HF_TOKEN_SIZE];
    long long lease_ms;
    hf_error  err;
    int       status;

    if (!PyArg_ParseTuple(args, "L", &lease_ms))
        return NULL;
    self->held = false; /* before the call, or another thread could take the detached grant for a lost one */
    WITHOUT_GIL(status = hf_detach(self->lock, lease_ms, token, &err));
    if (status == HF_OK)
        return PyUnicode_FromString(token);
    self->held = true;
    loss_callback(self->lock, NULL); /* a loss during the call went unnoticed */
    return status_result(status, &err);
}

/* ------------------------------------------------------------------ non-blocking ------------------------------ */

static void on_done(hf_lock *Py_UNUSED(lock), int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    Claim *self = arg;

    set_held(self, status == HF_OK && grant != NULL);
    self->op.status = status;
    if (err != NULL)
        self->op.err = *err;
    client_finish(&self->op);
}

/* The client stays entered during the start, so that hf_close() cannot miss the operation. */
static int begin_start(Claim *self)
{
    int status = connection_enter(&self->client->conn);

    if (status == HF_OK) {
        Py_INCREF(self->op.claim);
        self->op.running = true;
    }
    return status;
}

static int end_start(Claim *self, int status)
{
    connection_leave(&self->client->conn);
    if (status != HF_OK) {
        self->op.running = false;
        Py_DECREF(self->op.claim);
    }
    return status;
}

static PyObject *claim_start_acquire(Claim *self, PyObject *args)
{
    long long wait_ms;
    int       status;

    if (!PyArg_ParseTuple(args, "L", &wait_ms))
        return NULL;
    if ((status = begin_start(self)) == HF_OK)
        status = end_start(self, hf_acquire_start(self->lock, wait_ms, on_done, self));
    return status_result(status, NULL);
}

static PyObject *claim_start_release(Claim *self, PyObject *args)
{
    const char *result;
    Py_ssize_t  length;
    int         status;

    if (!PyArg_ParseTuple(args, "z#", &result, &length))
        return NULL;
    set_held(self, false);
    if ((status = begin_start(self)) == HF_OK)
        status = end_start(self, result != NULL ? hf_complete_start(self->lock, result, (size_t)length, on_done, self)
                                                : hf_release_start(self->lock, on_done, self));
    return status_result(status, NULL);
}

static PyObject *claim_start_force(Claim *self, PyObject *args)
{
    hf_lock  *lock = self->lock;
    long long wait_ms;

    if (!PyArg_ParseTuple(args, "L", &wait_ms))
        return NULL;
    self->lock = NULL;
    return call_force(lock, wait_ms);
}

static PyObject *claim_end_force(Claim *self, PyObject *args)
{
    PyObject *call;

    if (!PyArg_ParseTuple(args, "O!", call_type, &call))
        return NULL;
    if (self->lock == NULL)
        self->lock = call_take_lock(call);
    return status_result(HF_OK, NULL);
}

static PyObject *claim_check_outcome(Claim *self, PyObject *Py_UNUSED(args))
{
    return status_result(self->op.status, &self->op.err);
}

static PyObject *claim_check_retried_release(Claim *self, PyObject *Py_UNUSED(args))
{
    hf_error err;

    return status_result(hf_await_release(self->lock, HF_NOWAIT, &err), &err);
}

static PyObject *claim_cancel(Claim *self, PyObject *Py_UNUSED(args))
{
    hf_cancel(self->lock);
    return status_result(HF_OK, NULL);
}

/* ------------------------------------------------------------------ properties -------------------------------- */

static bool is_held(Claim *self)
{
    return self->held && !connection_is_inherited(&self->client->conn);
}

static PyObject *claim_held(Claim *self, void *Py_UNUSED(closure))
{
    return PyBool_FromLong(is_held(self));
}

/* Reads `held` last, because a release clears it first. */
static PyObject *claim_lost(Claim *self, void *Py_UNUSED(closure))
{
    return PyBool_FromLong(self->lock != NULL && hf_left(self->lock) == 0 && is_held(self));
}

static PyObject *claim_running(Claim *self, void *Py_UNUSED(closure))
{
    return PyBool_FromLong(self->op.running);
}

static PyObject *claim_retries_release(Claim *self, void *Py_UNUSED(closure))
{
    hf_error err;
    bool     retries = connection_enter(&self->client->conn) == HF_OK;

    if (retries) {
        retries = hf_await_release(self->lock, HF_NOWAIT, &err) != HF_OK && hf_error_is_temporary(&err);
        connection_leave(&self->client->conn);
    }
    return PyBool_FromLong(retries);
}

static PyObject *claim_left_ms(Claim *self, void *Py_UNUSED(closure))
{
    return PyLong_FromLongLong(hf_left(self->lock));
}

static PyObject *claim_fence(Claim *self, void *Py_UNUSED(closure))
{
    return PyLong_FromLongLong(hf_fence(self->lock));
}

static PyObject *claim_stamp(Claim *self, void *Py_UNUSED(closure))
{
    char     stamp[HF_STAMP_SIZE];
    hf_error err;
    int      status = hf_stamp(self->lock, stamp, &err);

    return status == HF_OK ? PyUnicode_FromString(stamp) : status_result(status, &err);
}

static PyObject *claim_period(Claim *self, void *Py_UNUSED(closure))
{
    hf_period period;

    if (hf_once_period(self->lock, &period) != HF_OK)
        Py_RETURN_NONE;
    return Py_BuildValue("syLL", period.label, period.name, (long long)(period.end_ms - period.start_ms),
                         (long long)(real_ms() - period.end_ms));
}

static PyObject *claim_name(Claim *self, void *Py_UNUSED(closure))
{
    return Py_BuildValue("y", self->lock != NULL ? hf_name(self->lock) : "");
}

static PyObject *claim_client(Claim *self, void *Py_UNUSED(closure))
{
    return Py_NewRef(&self->client->base);
}

static PyObject *claim_result(Claim *self, void *Py_UNUSED(closure))
{
    int64_t   length = hf_result(self->lock, NULL, 0);
    PyObject *result;

    if (length < 0)
        return status_result((int)length, NULL);
    result = PyBytes_FromStringAndSize(NULL, (Py_ssize_t)length);
    if (result != NULL)
        hf_result(self->lock, PyBytes_AsString(result), (size_t)length);
    return result;
}

static PyMethodDef methods[] = {
    {"attach", (PyCFunction)claim_attach, METH_VARARGS | METH_CLASS},
    {"all", (PyCFunction)claim_all, METH_VARARGS | METH_CLASS},
    {"for_release", (PyCFunction)claim_for_release, METH_VARARGS | METH_CLASS},
    {"acquire", (PyCFunction)claim_acquire, METH_VARARGS},
    {"release", (PyCFunction)claim_release, METH_VARARGS},
    {"renew", (PyCFunction)claim_renew, METH_VARARGS},
    {"downgrade", (PyCFunction)claim_downgrade, METH_NOARGS},
    {"detach", (PyCFunction)claim_detach, METH_VARARGS},
    {"start_acquire", (PyCFunction)claim_start_acquire, METH_VARARGS},
    {"start_release", (PyCFunction)claim_start_release, METH_VARARGS},
    {"start_force", (PyCFunction)claim_start_force, METH_VARARGS},
    {"end_force", (PyCFunction)claim_end_force, METH_VARARGS},
    {"check_outcome", (PyCFunction)claim_check_outcome, METH_NOARGS},
    {"check_retried_release", (PyCFunction)claim_check_retried_release, METH_NOARGS},
    {"cancel", (PyCFunction)claim_cancel, METH_NOARGS},
    {NULL},
};

static PyGetSetDef properties[] = {
    {"held", (getter)claim_held},       {"lost", (getter)claim_lost},
    {"running", (getter)claim_running}, {"retries_release", (getter)claim_retries_release},
    {"left_ms", (getter)claim_left_ms}, {"fence", (getter)claim_fence},
    {"name", (getter)claim_name},       {"client", (getter)claim_client},
    {"result", (getter)claim_result},   {"stamp", (getter)claim_stamp},
    {"period", (getter)claim_period},   {NULL},
};

static PyType_Slot slots[] = {
    {Py_tp_new, claim_new}, {Py_tp_dealloc, claim_dealloc}, {Py_tp_methods, methods}, {Py_tp_getset, properties}, {0},
};

PyType_Spec claim_spec = {"holdfast._native.Claim", sizeof(Claim), 0, Py_TPFLAGS_DEFAULT, slots};
