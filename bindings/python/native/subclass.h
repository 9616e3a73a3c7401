/* SPDX-License-Identifier: MIT */
/* An assignment to __class__, which Python refuses for native objects such as the connections of sqlite3. */
#ifndef HOLDFAST_PYTHON_SUBCLASS_H
#define HOLDFAST_PYTHON_SUBCLASS_H

#include <Python.h>

/* Unlike a class statement, this keeps the layout of a class that the garbage collector does not know. */
PyObject *subclass_new(PyObject *module, PyObject *bases);

/* Moves an object to a subclass or back, if both have one layout. Returns whether it did. */
PyObject *subclass_move(PyObject *module, PyObject *args);

#endif
