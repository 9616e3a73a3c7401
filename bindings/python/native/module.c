/* SPDX-License-Identifier: MIT */
/* The module holdfast._native. src/holdfast/_native.pyi describes its interface. */
#include "call.h"
#include "claim.h"
#include "client.h"
#include "connection.h"
#include "figures.h"
#include "guarded.h"
#include "guards.h"
#include "loss.h"
#include "status.h"
#include "system.h"

static PyObject *read_store_file(PyObject *module, PyObject *unused)
{
    char        url[HF_URL_SIZE];
    const char *path;
    hf_error    err;
    int         status = hf_read_store_file(url, &path, &err); /* the GIL keeps the environment as it is */

    (void)module, (void)unused;
    return status == HF_OK ? PyUnicode_DecodeFSDefault(url) : status_result(status, &err);
}

static PyObject *read_steady_ns(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(args))
{
    return PyLong_FromLongLong(steady_ns());
}

static PyMethodDef functions[] = {
    {"keep_last_figures", figures_keep_last, METH_VARARGS},
    {"signal_loss", loss_signal, METH_NOARGS},
    {"wait_for_loss", loss_wait, METH_VARARGS},
    {"guard_schema", guards_schema, METH_VARARGS},
    {"guard_replacement", guards_replacement, METH_VARARGS},
    {"guard_statement", guards_statement, METH_VARARGS},
    {"guard_triggers", guards_triggers, METH_VARARGS},
    {"guard_file", guards_file, METH_VARARGS},
    {"read_store_file", read_store_file, METH_NOARGS},
    {"steady_ns", read_steady_ns, METH_NOARGS},
    {NULL},
};

static PyModuleDef definition = {PyModuleDef_HEAD_INIT, .m_name = "holdfast._native", .m_size = -1,
                                 .m_methods = functions};

static void after_fork(void)
{
    connections_after_fork();
    loss_init();
}

/* Py_AtExit() runs after the atexit handlers, and when daemon threads can no longer run. No Python code thus
 * continues in a critical section whose lock the exit has released. */
static bool register_handlers(void)
{
    if (system_start(after_fork) && Py_AtExit(connections_close_all) == 0)
        return true;
    PyErr_SetString(PyExc_ImportError, "holdfast cannot register its handlers for fork and exit");
    return false;
}

static bool add_members(PyObject *module)
{
    client_type = PyType_FromSpec(&client_spec);
    call_type = client_type != NULL ? PyType_FromSpec(&call_spec) : NULL;
    return call_type != NULL && PyObject_SetAttrString(module, "Call", call_type) == 0 &&
           PyObject_SetAttrString(module, "Client", client_type) == 0 &&
           PyModule_Add(module, "Claim", PyType_FromSpec(&claim_spec)) == 0 &&
           PyModule_Add(module, "Guarded", PyType_FromSpec(&guarded_spec)) == 0 &&
           PyModule_AddIntConstant(module, "RESULT_MAX", HF_RESULT_MAX) == 0 &&
           PyModule_Add(module, "VERSION",
                        PyUnicode_FromFormat("%d.%d.%d", HF_VERSION_MAJOR, HF_VERSION_MINOR, HF_VERSION_PATCH)) == 0;
}

PyMODINIT_FUNC PyInit__native(void)
{
    PyObject *module = PyModule_Create(&definition);

    if (module == NULL)
        return NULL;
#ifdef Py_GIL_DISABLED
    PyUnstable_Module_SetGIL(module, Py_MOD_GIL_NOT_USED);
#endif
    loss_init();
    if (!add_members(module) || !register_handlers())
        Py_CLEAR(module);
    return module;
}
