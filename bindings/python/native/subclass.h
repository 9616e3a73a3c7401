/* SPDX-License-Identifier: MIT */
/* An assignment to __class__, which Python refuses for native objects such as the connections of sqlite3. */
#ifndef HOLDFAST_PYTHON_SUBCLASS_H
#define HOLDFAST_PYTHON_SUBCLASS_H

#include <Python.h>

/* Moves an object to a subclass or back, if both have one layout. Returns whether it did. */
PyObject *subclass_move(PyObject *module, PyObject *args);

#endif
