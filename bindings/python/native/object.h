/* SPDX-License-Identifier: MIT */
/* What the module's types have in common. */
#ifndef HOLDFAST_PYTHON_OBJECT_H
#define HOLDFAST_PYTHON_OBJECT_H

#include <Python.h>

/* A daemon thread may end where it retakes the GIL, so `statement` must leave no mutex locked and no client entered. */
#define WITHOUT_GIL(statement)                                                                                         \
    do {                                                                                                               \
        PyThreadState *thread_state = PyEval_SaveThread();                                                             \
        statement;                                                                                                     \
        PyEval_RestoreThread(thread_state);                                                                            \
    } while (0)

/* The last step of tp_dealloc for a heap type. */
static inline void object_free(PyObject *object)
{
    PyTypeObject *type = Py_TYPE(object);

    PyObject_Free(object);
    Py_DECREF((PyObject *)type);
}

#endif
