/* SPDX-License-Identifier: MIT */
#include "forget.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "object.h"
#include "status.h"
#include "wait.h"

typedef struct call {
    hf_lock    *lock;
    int64_t     wait_ms;
    hf_stop     stop;
    hf_error    err;
    atomic_int  status; /* HF_EFORKED until the end, which a forked child never sees */
    int         ended;  /* an eventfd */
    atomic_bool parted; /* set by the thread and by the object when they end; the second frees */
} call;

typedef struct Forget {
    PyObject base;
    call    *call;
} Forget;

PyObject *forget_type;

static void call_leave(call *c)
{
    if (atomic_exchange(&c->parted, true)) {
        close(c->ended);
        free(c);
    }
}

static void *call_run(void *arg)
{
    call *c = arg;

    c->status = hf_forget_stoppable(c->lock, c->wait_ms, &c->stop, &c->err);
    hf_free(c->lock);
    eventfd_write(c->ended, 1);
    call_leave(c);
    return NULL;
}

static call *call_start(hf_lock *lock, int64_t wait_ms)
{
    call *c = malloc(sizeof *c);

    if (c == NULL)
        return NULL;
    *c = (call){.lock = lock, .wait_ms = wait_ms, .status = HF_EFORKED, .ended = eventfd(0, EFD_CLOEXEC)};
    if (c->ended >= 0 && start_thread(call_run, c))
        return c;
    if (c->ended >= 0)
        close(c->ended);
    free(c);
    return NULL;
}

PyObject *forget_start(hf_lock *lock, int64_t wait_ms)
{
    Forget *self = (Forget *)PyType_GenericAlloc((PyTypeObject *)forget_type, 0);

    if (self != NULL && (self->call = call_start(lock, wait_ms)) != NULL)
        return &self->base;
    hf_free(lock);
    if (self == NULL)
        return NULL;
    object_free(&self->base);
    return status_result(HF_EEXHAUSTED, &(hf_error){.text = "cannot start the thread that waits for the job"});
}

static void forget_dealloc(Forget *self)
{
    if (self->call != NULL) {
        hf_stop_request(&self->call->stop);
        call_leave(self->call);
    }
    object_free(&self->base);
}

static PyObject *forget_fileno(Forget *self, PyObject *Py_UNUSED(args))
{
    return PyLong_FromLong(self->call->ended);
}

static PyObject *forget_cancel(Forget *self, PyObject *Py_UNUSED(args))
{
    hf_stop_request(&self->call->stop);
    return status_result(HF_OK, NULL);
}

static PyObject *forget_check_outcome(Forget *self, PyObject *Py_UNUSED(args))
{
    return status_result(self->call->status, &self->call->err);
}

static PyMethodDef methods[] = {
    {"fileno", (PyCFunction)forget_fileno, METH_NOARGS},
    {"cancel", (PyCFunction)forget_cancel, METH_NOARGS},
    {"check_outcome", (PyCFunction)forget_check_outcome, METH_NOARGS},
    {NULL},
};

static PyType_Slot slots[] = {{Py_tp_dealloc, forget_dealloc}, {Py_tp_methods, methods}, {0}};

PyType_Spec forget_spec = {"holdfast._native.Forget", sizeof(Forget), 0, Py_TPFLAGS_DEFAULT, slots};
