/* SPDX-License-Identifier: MIT */
/*
 * The type Guarded: a method with a repair step that runs after any exception. A try statement cannot do that, because
 * a signal handler may raise before a function's first statement, or inside its except clause.
 */
#ifndef HOLDFAST_PYTHON_GUARDED_H
#define HOLDFAST_PYTHON_GUARDED_H

#include <Python.h>

extern PyType_Spec guarded_spec;

#endif
