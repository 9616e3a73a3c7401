/* SPDX-License-Identifier: MIT */
#include "status.h"

PyObject *status_holder(const hf_holder *holder)
{
    return Py_BuildValue("yLyyLL", holder->host, (long long)holder->pid, holder->program, holder->note,
                         (long long)holder->since_ms, (long long)holder->left_ms);
}

PyObject *status_result(int status, const hf_error *err)
{
    static const hf_error no_message;
    PyObject             *errors;

    if (status == HF_OK)
        Py_RETURN_NONE;
    if (err == NULL)
        err = &no_message;
    errors = PyImport_ImportModule("holdfast._errors");
    if (errors == NULL)
        return NULL;
    Py_XDECREF(
        PyObject_CallMethod(errors, "fail", "syN", hf_status_name(status), err->text, status_holder(&err->holder)));
    Py_DECREF(errors);
    return NULL;
}
