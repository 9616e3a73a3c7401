/* SPDX-License-Identifier: MIT */
/* The list operation: reads the claims of one name, or of all names. */
#include "base/error.h"
#include "stores/sqlite/transaction.h"

static int read_rows(hf__txn *txn, const hf_request *request, hf__sql_list *list)
{
    hf__sql_value name = HF__BYTES(request->name, request->name_len), now;
    int           status = txn->ops->now(txn->conn, &list->now_us, txn->err);

    if (status != HF_OK)
        return status;
    now = HF__NUMBER(list->now_us);
    if (request->name != NULL)
        status = txn->ops->run(txn->conn, HF__SQL_NAME, (hf__sql_value[]){name, now}, 2, hf__sql_list_row, list, NULL,
                               txn->err);
    else
        status = txn->ops->run(txn->conn, HF__SQL_ALL, &now, 1, hf__sql_list_row, list, NULL, txn->err);
    if (status == HF_OK)
        status = txn->ops->now(txn->conn, &list->now_us, txn->err); /* again, not to overstate a fresh renewal */
    return status == HF_OK ? hf__sql_list_status(list, txn->err) : status;
}

int hf__txn_list(hf__txn *txn, hf_request *request, hf__sql_list **out)
{
    hf__sql_list *list = hf__sql_list_new();
    int           status;

    *out = list;
    if (list == NULL)
        return hf__fail(&request->err, HF_EEXHAUSTED, "out of memory while listing");
    txn->err = &request->err;
    status = txn->ops->begin(txn->conn, false, request->deadline_us, &request->err);
    if (status == HF_OK) {
        status = read_rows(txn, request, list);
        txn->ops->rollback(txn->conn);
    }
    for (size_t i = 0; i < list->count; i++) {
        hf__place *place = &list->items[i].place;
        place->gone = place->liveness.inode != 0 && txn->hooks->alive(txn->owner, &place->liveness) == HF__DEAD;
    }
    return status;
}
