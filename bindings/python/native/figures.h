/* SPDX-License-Identifier: MIT */
/* A client's statistics, in the form that _metrics/tally.py calls Figures. */
#ifndef HOLDFAST_PYTHON_FIGURES_H
#define HOLDFAST_PYTHON_FIGURES_H

#include "client.h"

PyObject *client_figures(Client *self, PyObject *unused);
PyObject *figures_keep_last(PyObject *module, PyObject *args);

#endif
