/* SPDX-License-Identifier: MIT */
/* The list operation: reads the claims of one name, or of all names. */
#include "base/error.h"
#include "stores/sqlite/transaction.h"

static int read_rows(hf__sql *sql, const hf_request *request, hf__sql_list *list)
{
    hf__sql_value name = HF__BYTES(request->name, request->name_len), now;
    int           status = sql->ops->now(sql->conn, &list->now_us, sql->err);

    if (status != HF_OK)
        return status;
    now = HF__NUMBER(list->now_us);
    if (request->name != NULL)
        status = sql->ops->run(sql->conn, HF__SQL_NAME, (hf__sql_value[]){name, now}, 2, hf__sql_list_row, list, NULL,
                               sql->err);
    else
        status = sql->ops->run(sql->conn, HF__SQL_ALL, &now, 1, hf__sql_list_row, list, NULL, sql->err);
    if (status == HF_OK)
        status = sql->ops->now(sql->conn, &list->now_us, sql->err); /* again, not to overstate a fresh renewal */
    return status == HF_OK ? hf__sql_list_whole(list, sql->err) : status;
}

int hf__sql_list_read(hf__sql *sql, hf_request *request, hf__sql_list **out)
{
    hf__sql_list *list = hf__sql_list_new();
    int           status;

    *out = list;
    if (list == NULL)
        return hf__fail(&request->err, HF_EEXHAUSTED, "out of memory while listing");
    sql->err = &request->err;
    status = sql->ops->begin(sql->conn, false, request->deadline_us, &request->err);
    if (status == HF_OK) {
        status = read_rows(sql, request, list);
        sql->ops->rollback(sql->conn);
    }
    for (size_t i = 0; i < list->count; i++) {
        hf__place *place = &list->items[i].place;
        place->gone = place->life.inode != 0 && sql->hooks->alive(sql->owner, &place->life) == HF__DEAD;
    }
    return status;
}
