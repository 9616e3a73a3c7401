/* SPDX-License-Identifier: MIT */
#include "figures.h"

/* After a failure, *figures is NULL and an exception is set. */
static void put(PyObject **figures, const char *family, const char *label, uint64_t number)
{
    PyObject *key = *figures != NULL ? Py_BuildValue("ss", family, label) : NULL;
    PyObject *value = key != NULL ? PyLong_FromUnsignedLongLong(number) : NULL;

    if (value == NULL || PyDict_SetItem(*figures, key, value) != 0)
        Py_CLEAR(*figures);
    Py_XDECREF(key);
    Py_XDECREF(value);
}

static void put_histogram(PyObject **figures, const char *family, const hf_histogram *histogram)
{
    put(figures, family, "count", histogram->count);
    put(figures, family, "sum", histogram->sum_us);
    for (unsigned i = 0; i < sizeof histogram->bucket / sizeof histogram->bucket[0]; i++) {
        char index[12];

        PyOS_snprintf(index, sizeof index, "%u", i);
        if (histogram->bucket[i] > 0)
            put(figures, family, index, histogram->bucket[i]);
    }
}

static uint64_t without(uint64_t count, uint64_t excess)
{
    return count > excess ? count - excess : 0;
}

static void put_snapshot(PyObject **figures, const hf_snapshot *stats, first_attempts *first)
{
    unsigned undecided = first->is_undecided; /* read first, so that a count may come late, but is never too high */

    put(figures, "held", "", stats->holds);
    put(figures, "waiting", "", stats->waiting);
    put(figures, "unanswered_acquires", "", stats->unanswered);
    put(figures, "unconfirmed_acquires", "", stats->unconfirmed);
    put(figures, "undelivered_releases", "", stats->undelivered);
    put(figures, "linger_seconds", "", stats->lingers_ms * 1000);
    put(figures, "acquires", "acquired", stats->acquired);
    put(figures, "acquires", "busy", without(stats->busy, first->busy + undecided));
    put(figures, "acquires", "cancelled", stats->cancelled);
    put(figures, "acquires", "failed", without(stats->failed, first->failed + undecided));
    put(figures, "released", "", stats->released);
    put(figures, "lost", "", stats->lost);
    put(figures, "renewed", "", stats->renewed);
    put(figures, "requests", "attempt", stats->attempts);
    put(figures, "requests", "release", stats->releases);
    put(figures, "requests", "renew", stats->renewals);
    put(figures, "unrecorded", "", stats->unrecorded);
    put(figures, "request_errors", "", stats->server_errors);
    put(figures, "notifications", "", stats->news);
    put_histogram(figures, "wait_seconds", &stats->waited);
    put_histogram(figures, "hold_seconds", &stats->held);
}

PyObject *client_figures(Client *self, PyObject *Py_UNUSED(unused))
{
    hf_snapshot     stats = {.size = sizeof stats};
    hf_prefix_waits rows[HF_PREFIXES_MAX];
    PyObject       *figures = PyDict_New();
    int             count;

    if (connection_enter(&self->conn) != HF_OK)
        return figures;
    hf_stats(self->conn.client, &stats);
    count = hf_prefix_stats(self->conn.client, rows, HF_PREFIXES_MAX);
    connection_leave(&self->conn);
    put_snapshot(&figures, &stats, &self->first);
    for (int i = 0; i < count; i++) {
        put(&figures, "prefix_waiting", rows[i].label, rows[i].waiting);
        put(&figures, "prefix_waits", rows[i].label, rows[i].waits);
        put(&figures, "prefix_wait_seconds", rows[i].label, rows[i].waited_us);
    }
    return figures;
}

PyObject *figures_keep_last(PyObject *Py_UNUSED(module), PyObject *args)
{
    PyObject *meter, *reference, *client;

    if (!PyArg_ParseTuple(args, "OO", &meter, &reference) || (client = PyObject_GetAttrString(meter, "client")) == NULL)
        return NULL;
    if (client == Py_None)
        return client;
    PyObject *figures = PyObject_CallMethod(client, "figures", NULL);
    if (figures != NULL && (PyObject_SetAttrString(meter, "last_figures", figures) != 0 ||
                            PyObject_SetAttrString(meter, "client", Py_None) != 0))
        Py_CLEAR(figures);
    Py_DECREF(client);
    return figures;
}
