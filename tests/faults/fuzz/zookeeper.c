/* SPDX-License-Identifier: MIT */
/*
 * Fuzzes the bytes that a ZooKeeper server sends. The input is a stream of messages. Each is decoded as a handshake, as
 * a watch event, and as the reply to each type of request. A result must lie within its message, and a failure must
 * carry no result.
 */
#include <string.h>

#include "faults/fuzz/fuzz.h"
#include "stores/zookeeper/protocol/wire.h"

static void check_reply(hf__zk_input body, const hf__zk_header *header, int type)
{
    size_t       size = body.left, texts = 0;
    hf__zk_reply reply = hf__zk_decode_reply(&body, header, type);

    NEED(reply.rc <= ZOK && (header->rc == ZOK || reply.rc == header->rc));
    NEED(!body.malformed || reply.rc == ZMARSHALLINGERROR);
    NEED(reply.rc == ZOK || (reply.path == NULL && reply.names == NULL && reply.data == NULL && reply.count == 0));
    NEED(reply.rc != ZOK || type != HF__ZK_CREATE2_OP || reply.path != NULL);
    NEED(reply.path == NULL || (reply.path[0] == '/' && strlen(reply.path) < size));
    NEED(reply.data_len <= size && (reply.data != NULL) == (reply.data_len > 0));
    for (size_t i = 0; i < reply.count; i++) {
        NEED(reply.names[i][0] != '\0');
        texts += strlen(reply.names[i]);
    }
    NEED(texts + 4 * reply.count <= size);
    free(reply.path);
    free(reply.names);
    free(reply.data);
}

static void check_message(hf__zk_input message)
{
    static const int types[] = {HF__ZK_CREATE2_OP, HF__ZK_DELETE_OP,   HF__ZK_EXISTS_OP, HF__ZK_GET_OP,
                                HF__ZK_SET_OP,     HF__ZK_CHILDREN_OP, HF__ZK_SYNC_OP,   HF__ZK_MULTI_OP};
    hf__zk_input     copy = message, path;
    hf__zk_handshake handshake;
    hf__zk_header    header;

    if (hf__zk_decode_handshake(&copy, &handshake))
        NEED(handshake.session_ms >= 0 && message.left >= 36);
    if (!hf__zk_decode_header(&message, &header))
        return;
    copy = message;
    if (hf__zk_decode_event(&copy, &path))
        NEED(path.at >= message.at && path.at + path.left <= message.at + message.left);
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
        check_reply(message, &header, types[i]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    hf__zk_input stream = {.at = (const char *)data, .left = size}, message;
    size_t       used = 0;

    while (hf__zk_decode_message(&stream, HF__ZK_MESSAGE_MAX, &message)) {
        used += 4 + message.left;
        check_message(message);
    }
    NEED(used + stream.left == size); /* an incomplete message stays in the stream */
    return 0;
}
