/* SPDX-License-Identifier: MIT */
/* The functions of <holdfast/guard.h>. */
#ifndef HOLDFAST_PYTHON_GUARDS_H
#define HOLDFAST_PYTHON_GUARDS_H

#include <Python.h>

PyObject *guards_schema(PyObject *module, PyObject *args);
PyObject *guards_replacement(PyObject *module, PyObject *args);
PyObject *guards_statement(PyObject *module, PyObject *args);
PyObject *guards_triggers(PyObject *module, PyObject *args);
PyObject *guards_file(PyObject *module, PyObject *args);

#endif
