/* SPDX-License-Identifier: MIT */
#include "subclass.h"

#include <stdbool.h>

PyObject *subclass_new(PyObject *Py_UNUSED(module), PyObject *bases)
{
    static PyType_Slot slots[] = {{0}};
    static PyType_Spec spec = {"holdfast.Connection", 0, 0, Py_TPFLAGS_DEFAULT, slots};

    return PyType_FromSpecWithBases(&spec, bases);
}

static bool agree(PyTypeObject *a, PyTypeObject *b, const char *attribute)
{
    PyObject *of_a = PyObject_GetAttrString((PyObject *)a, attribute);
    PyObject *of_b = of_a != NULL ? PyObject_GetAttrString((PyObject *)b, attribute) : NULL;
    bool      equal = of_b != NULL && PyObject_RichCompareBool(of_a, of_b, Py_EQ) == 1;

    Py_XDECREF(of_a);
    Py_XDECREF(of_b);
    return equal;
}

static bool have_one_layout(PyTypeObject *a, PyTypeObject *b)
{
    return (PyType_IsSubtype(a, b) || PyType_IsSubtype(b, a)) && PyType_IS_GC(a) == PyType_IS_GC(b) &&
           agree(a, b, "__basicsize__") && agree(a, b, "__dictoffset__") && agree(a, b, "__weakrefoffset__");
}

PyObject *subclass_move(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject     *object;
    PyTypeObject *from, *to;

    if (!PyArg_ParseTuple(args, "OO!", &object, &PyType_Type, &to))
        return NULL;
    from = Py_TYPE(object);
    if (!have_one_layout(from, to))
        return PyErr_Occurred() ? NULL : PyBool_FromLong(false);
    if (PyType_HasFeature(to, Py_TPFLAGS_HEAPTYPE))
        Py_INCREF((PyObject *)to);
    Py_SET_TYPE(object, to);
    if (PyType_HasFeature(from, Py_TPFLAGS_HEAPTYPE))
        Py_DECREF((PyObject *)from);
    return PyBool_FromLong(true);
}
