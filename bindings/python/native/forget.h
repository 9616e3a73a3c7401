/* SPDX-License-Identifier: MIT */
/* The type Forget: hf_forget() has no non-blocking form, so it runs on a thread, whose end a descriptor reports. */
#ifndef HOLDFAST_PYTHON_FORGET_H
#define HOLDFAST_PYTHON_FORGET_H

#include <Python.h>
#include <holdfast.h>

extern PyType_Spec forget_spec;
extern PyObject   *forget_type;

/* Takes the handle over, also after a failure. */
PyObject *forget_start(hf_lock *lock, int64_t wait_ms);

#endif
