/* SPDX-License-Identifier: MIT */
/*
 * The messages of ZooKeeper's client protocol that the store needs. encode.c writes them and decode.c reads them.
 *
 * A message is its length and then its fields. Numbers are big-endian, and a string is its length and its bytes.
 * After the handshake each request has an id (xid), which its reply repeats. The server replies in order.
 */
#ifndef HF_ZOOKEEPER_PROTOCOL_WIRE_H
#define HF_ZOOKEEPER_PROTOCOL_WIRE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buffer.h"
#include "stores/zookeeper/protocol/codes.h"

enum hf__zk_type : int {
    HF__ZK_CREATE_OP = 1, /* only in a multi: its reply has no stat */
    HF__ZK_DELETE_OP = 2,
    HF__ZK_EXISTS_OP = 3,
    HF__ZK_GET_OP = 4,
    HF__ZK_SET_OP = 5,
    HF__ZK_CHILDREN_OP = 8,
    HF__ZK_SYNC_OP = 9,
    HF__ZK_CHECK_OP = 13, /* only in a multi */
    HF__ZK_MULTI_OP = 14,
    HF__ZK_CREATE2_OP = 15,
    HF__ZK_CREATE_CONTAINER_OP = 19,
};

enum hf__zk_node_mode : int {
    HF__ZK_PERSISTENT_NODE = 0,
    HF__ZK_EPHEMERAL_NODE = 1,
    HF__ZK_EPHEMERAL_SEQUENTIAL_NODE = 3,
    HF__ZK_CONTAINER_NODE = 4,
};

/* The ids of messages that are outside the order of the requests. */
enum { HF__ZK_EVENT_XID = -1, HF__ZK_PING_XID = -2, HF__ZK_AUTH_XID = -4 };

/* What lets a client resume its session on another connection. */
typedef struct hf__zk_session_key {
    int64_t id; /* 0: none */
    char    password[16];
} hf__zk_session_key;

/* The first message in each direction. */
typedef struct hf__zk_handshake {
    hf__zk_session_key key;
    int32_t            session_ms; /* the requested or the granted timeout; 0 in a reply: the session has expired */
    int64_t            last_zxid;  /* request: a server that lacks this transaction closes the connection */
} hf__zk_handshake;

typedef struct hf__zk_request {
    enum hf__zk_type      type;
    const char           *path;
    const char           *data; /* create, set */
    size_t                len;
    int                   version;      /* delete, set, check; -1: any */
    enum hf__zk_node_mode mode;         /* create */
    bool                  creator_only; /* create: only the session's user gets access */
    bool                  watch;        /* exists, get, children */

    const struct hf__zk_request *parts; /* multi */
    size_t                       part_count;
} hf__zk_request;

/* Each appends one message. When out of memory, it leaves `out` as it was and returns false. */
bool hf__zk_encode_handshake(hf__buffer *out, const hf__zk_handshake *handshake);
bool hf__zk_encode_auth(hf__buffer *out, const char *user_and_password);
bool hf__zk_encode_ping(hf__buffer *out);
bool hf__zk_encode_close(hf__buffer *out, int32_t xid);
bool hf__zk_encode_request(hf__buffer *out, int32_t xid, const hf__zk_request *request);

/* Bytes from the server. A read beyond their end yields zeros and sets `malformed`. */
typedef struct hf__zk_input {
    const char *at;
    size_t      left;
    bool        malformed;
} hf__zk_input;

#define HF__ZK_HANDSHAKE_MAX 64
#define HF__ZK_MESSAGE_MAX (256U * 1024 * 1024) /* the children of a folder come in one message */

/* Moves the next message out of `stream`. Returns false if it is incomplete, or if it is longer than `max`, which
 * makes the stream malformed. */
bool hf__zk_decode_message(hf__zk_input *stream, size_t max, hf__zk_input *message);

/* Returns false if the peer is not ZooKeeper, or offers a read-only session. */
bool hf__zk_decode_handshake(hf__zk_input *message, hf__zk_handshake *handshake);

/* The start of each later message. */
typedef struct hf__zk_header {
    int32_t xid;
    int64_t zxid; /* the server's latest transaction */
    int     rc;
} hf__zk_header;

bool hf__zk_decode_header(hf__zk_input *message, hf__zk_header *header);

/* Reads the path of a watch event, which is not NUL-terminated. */
bool hf__zk_decode_event(hf__zk_input *message, hf__zk_input *path);

typedef struct hf__zk_stat {
    int64_t czxid, mzxid; /* the transactions that created and last changed the node */
    int64_t ctime, mtime; /* their times, in milliseconds since 1970 */
    int32_t version;
    int64_t owner; /* the session of an ephemeral node; else 0 */
    int32_t data_len, children;
} hf__zk_stat;

/* The caller frees `path`, `names` and `data`. They are NULL unless the result is ZOK. */
typedef struct hf__zk_reply {
    int         rc;
    int         first_rc; /* multi: the result of its first part */
    hf__zk_stat stat;     /* multi: of its last set */
    char       *path;     /* create: the new node; multi: that of its last create */
    char      **names;    /* children: one allocation, with the texts */
    size_t      count;
    char       *data; /* get */
    size_t      data_len;
} hf__zk_reply;

/* Reads the body of the reply to a request of `type`. Its result is ZMARSHALLINGERROR if the body is malformed, and
 * ZSYSTEMERROR when out of memory. No allocation is larger than three times the message. */
hf__zk_reply hf__zk_decode_reply(hf__zk_input *message, const hf__zk_header *header, int type);

#endif
