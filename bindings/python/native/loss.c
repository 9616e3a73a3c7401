/* SPDX-License-Identifier: MIT */
#include "loss.h"

#include "status.h"
#include "wait.h"

static sem_t losses;

void loss_init(void)
{
    sem_init(&losses, 0, 0);
}

void loss_callback(hf_lock *Py_UNUSED(lock), void *Py_UNUSED(arg))
{
    sem_post(&losses);
}

PyObject *loss_signal(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(args))
{
    sem_post(&losses);
    return status_result(HF_OK, NULL);
}

PyObject *loss_wait(PyObject *Py_UNUSED(module), PyObject *args)
{
    long long wait_ms;

    if (!PyArg_ParseTuple(args, "L", &wait_ms))
        return NULL;
    wait_for_post(&losses, wait_ms);
    while (sem_trywait(&losses) == 0)
        ;
    return status_result(HF_OK, NULL);
}
