/* SPDX-License-Identifier: MIT */
#include "guarded.h"

#define REPAIR_TRIES 100 /* further handlers may interrupt a repair, but a RecursionError would recur for ever */

/* Instances belong to the package's classes, and are never freed. */
typedef struct Guarded {
    PyObject  base;
    PyObject *method, *repair;
    PyObject *bind;  /* types.MethodType, which the stable ABI lacks */
    int       arity; /* without self and the journal; at most the 3 of __exit__ */
} Guarded;

static PyObject *guarded_new(PyTypeObject *type, PyObject *args, PyObject *Py_UNUSED(keywords))
{
    PyObject *method, *repair, *bind;
    Guarded  *self;
    int       arity;

    if (!PyArg_ParseTuple(args, "OOOi", &method, &repair, &bind, &arity))
        return NULL;
    if ((self = (Guarded *)PyType_GenericAlloc(type, 0)) == NULL)
        return NULL;
    self->method = Py_NewRef(method);
    self->repair = Py_NewRef(repair);
    self->bind = Py_NewRef(bind);
    self->arity = arity;
    return &self->base;
}

static PyObject *guarded_get(Guarded *self, PyObject *object, PyObject *Py_UNUSED(type))
{
    return object == NULL ? Py_NewRef(&self->base) : PyObject_CallFunctionObjArgs(self->bind, self, object, NULL);
}

/* The latest exception propagates, so that a Ctrl-C during the repair is not lost. */
static void run_repair(Guarded *self, PyObject *object, PyObject *journal)
{
    for (int i = 0; i < REPAIR_TRIES; i++) {
        PyObject *error = PyErr_GetRaisedException();
        PyObject *result = PyObject_CallFunctionObjArgs(self->repair, object, journal, NULL);

        if (result != NULL) {
            Py_DECREF(result);
            PyErr_SetRaisedException(error);
            return;
        }
        Py_DECREF(error);
    }
}

static PyObject *guarded_call(Guarded *self, PyObject *args, PyObject *keywords)
{
    PyObject *object, *rest[3] = {NULL}, *journal, *result;

    if (PyTuple_Size(args) != self->arity + 1 || (keywords != NULL && PyDict_Size(keywords) > 0))
        return PyErr_Format(PyExc_TypeError, "this method takes %d positional arguments and no others", self->arity);
    if (!PyArg_ParseTuple(args, "O|OOO", &object, &rest[0], &rest[1], &rest[2]))
        return NULL;
    if ((journal = PyList_New(0)) == NULL)
        return NULL;
    result = PyObject_CallFunctionObjArgs(self->method, object, journal, rest[0], rest[1], rest[2], NULL);
    if (result == NULL)
        run_repair(self, object, journal);
    Py_DECREF(journal);
    return result;
}

static PyType_Slot slots[] = {
    {Py_tp_new, guarded_new},
    {Py_tp_descr_get, guarded_get},
    {Py_tp_call, guarded_call},
    {0},
};

PyType_Spec guarded_spec = {"holdfast._native.Guarded", sizeof(Guarded), 0, Py_TPFLAGS_DEFAULT | Py_TPFLAGS_BASETYPE,
                            slots};
