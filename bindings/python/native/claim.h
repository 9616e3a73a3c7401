/* SPDX-License-Identifier: MIT */
/*
 * The type Claim: a handle-owned hf_lock that serves one acquisition. Threads and tasks that share a Python lock thus
 * exclude each other, and each wait can be cancelled alone. The handle is freed with the object, when no call is left.
 */
#ifndef HOLDFAST_PYTHON_CLAIM_H
#define HOLDFAST_PYTHON_CLAIM_H

#include <Python.h>

extern PyType_Spec claim_spec;

#endif
