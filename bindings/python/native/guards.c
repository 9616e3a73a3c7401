/* SPDX-License-Identifier: MIT */
#include "guards.h"

#include <stdlib.h>

#include <holdfast/guard.h>

#include "object.h"
#include "status.h"

PyObject *guards_schema(PyObject *Py_UNUSED(module), PyObject *args)
{
    const char *dialect;
    Py_ssize_t  index;

    if (!PyArg_ParseTuple(args, "sn", &dialect, &index))
        return NULL;
    return Py_BuildValue("z", hf_guard_schema(dialect, (size_t)index));
}

PyObject *guards_replacement(PyObject *Py_UNUSED(module), PyObject *args)
{
    Py_ssize_t index;

    if (!PyArg_ParseTuple(args, "n", &index))
        return NULL;
    return Py_BuildValue("z", hf_guard_replacement((size_t)index));
}

PyObject *guards_statement(PyObject *Py_UNUSED(module), PyObject *args)
{
    const char *dialect, *name;

    if (!PyArg_ParseTuple(args, "ss", &dialect, &name))
        return NULL;
    return Py_BuildValue("z", hf_guard_statement(dialect, name));
}

static bool append_statement(const char *statement, void *list)
{
    PyObject *text = PyUnicode_FromString(statement);
    bool      is_appended = text != NULL && PyList_Append(list, text) == 0;

    Py_XDECREF(text);
    return is_appended;
}

static PyObject *triggers_of(const hf_rule *rule)
{
    PyObject *list = PyList_New(0);
    hf_error  err;

    if (list != NULL && hf_guard_triggers(rule, append_statement, list, &err) != HF_OK)
        PyErr_Format(err.status == HF_EINVALID ? PyExc_ValueError : PyExc_MemoryError, "%s", err.text);
    if (PyErr_Occurred())
        Py_CLEAR(list);
    return list;
}

PyObject *guards_triggers(PyObject *Py_UNUSED(module), PyObject *args)
{
    hf_rule      rule = {.size = sizeof rule};
    PyObject    *names, *list;
    const char **columns;
    bool         is_read = true;

    if (!PyArg_ParseTuple(args, "szzO!s", &rule.table, &rule.lock, &rule.operations, &PyTuple_Type, &names, &rule.mode))
        return NULL;
    rule.columns = columns = calloc((size_t)PyTuple_Size(names) + 1, sizeof *columns);
    if (columns == NULL)
        return PyErr_NoMemory();
    for (Py_ssize_t i = 0; is_read && i < PyTuple_Size(names); i++)
        is_read = PyArg_Parse(PyTuple_GetItem(names, i), "s", &columns[i]);
    list = is_read ? triggers_of(&rule) : NULL;
    free(columns);
    return list;
}

static PyObject *raise_os_error(const hf_error *err)
{
    PyObject *args = Py_BuildValue("iN", err->sys, PyUnicode_DecodeFSDefault(err->text));

    if (args != NULL)
        PyErr_SetObject(PyExc_OSError, args);
    Py_XDECREF(args);
    return NULL;
}

PyObject *guards_file(PyObject *Py_UNUSED(module), PyObject *args)
{
    const char *path, *stamp, *content;
    Py_ssize_t  size;
    hf_error    err;
    int         status;

    if (!PyArg_ParseTuple(args, "ysz#", &path, &stamp, &content, &size))
        return NULL;
    WITHOUT_GIL(status = content != NULL ? hf_guard_replace(path, stamp, content, (size_t)size, &err)
                                         : hf_guard_file(path, stamp, &err));
    return status < 0 && err.sys != 0 ? raise_os_error(&err) : status_result(status, &err);
}
