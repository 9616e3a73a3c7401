/* SPDX-License-Identifier: MIT */
/* The type Client: one process's connection to a store. */
#ifndef HOLDFAST_PYTHON_CLIENT_H
#define HOLDFAST_PYTHON_CLIENT_H

#include <Python.h>
#include <pthread.h>
#include <stdatomic.h>

#include "connection.h"
#include "wait.h"

/* A non-blocking call. */
typedef struct operation {
    struct operation *prev, *next;
    struct Client    *client;
    PyObject         *claim;   /* a reference, from the start until dispatch() returns it */
    atomic_bool       running; /* for the same time */
    int               status;
    hf_error          err;
} operation;

typedef struct Client {
    PyObject        base;
    connection      conn;
    first_attempts  first;
    pthread_mutex_t dispatching;
    pthread_mutex_t mutex; /* guards the fields below; taken after `dispatching` */
    operation      *finished;
    int             fd; /* a duplicate of hf_fd(), because an event loop may still watch it after hf_close() */
} Client;

extern PyType_Spec client_spec;
extern PyObject   *client_type;

/* Queues the operation for dispatch(). Needs no GIL. */
void client_finish(operation *op);

#endif
