/* SPDX-License-Identifier: MIT */
/* Turns the library's statuses into Python exceptions. */
#ifndef HOLDFAST_PYTHON_STATUS_H
#define HOLDFAST_PYTHON_STATUS_H

#include <Python.h>
#include <holdfast.h>

/* Returns None for HF_OK. Otherwise raises and returns NULL. `err` is NULL for a call that gives no message. */
PyObject *status_result(int status, const hf_error *err);

/* Returns the tuple that _errors.py calls RawHolder. */
PyObject *status_holder(const hf_holder *holder);

#endif
