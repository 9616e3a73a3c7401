/* SPDX-License-Identifier: MIT */
/* Wakes the Python thread that reports lost locks. The library's threads never take the GIL. */
#ifndef HOLDFAST_PYTHON_LOSS_H
#define HOLDFAST_PYTHON_LOSS_H

#include <Python.h>
#include <holdfast.h>

/* Call at import, and in a forked child. */
void loss_init(void);

hf_lost_fn loss_callback;

PyObject *loss_signal(PyObject *module, PyObject *args);
PyObject *loss_wait(PyObject *module, PyObject *args);

#endif
