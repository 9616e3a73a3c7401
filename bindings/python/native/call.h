/* SPDX-License-Identifier: MIT */
/* The type Call: hf_force() or hf_latch_wait() on a thread, whose end a descriptor reports. */
#ifndef HOLDFAST_PYTHON_CALL_H
#define HOLDFAST_PYTHON_CALL_H

#include <Python.h>
#include <holdfast.h>

extern PyType_Spec call_spec;
extern PyObject   *call_type;

/* These take their first argument over, also after a failure. */
PyObject *call_force(hf_lock *lock, int64_t wait_ms);
PyObject *call_latch(hf_latch *latch, int64_t wait_ms);

/* Gives the handle back after hf_force() has succeeded. Otherwise returns NULL. */
hf_lock *call_take_lock(PyObject *call);

#endif
