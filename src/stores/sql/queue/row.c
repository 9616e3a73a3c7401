/* SPDX-License-Identifier: MIT */
/* See row.h. */
#include "stores/sql/queue/row.h"

#include <stdckdint.h>

#include "base/id.h"

void hf__sql_bytes_read(void *to, size_t size, const hf__sql_value *column)
{
    memset(to, 0, size);
    memcpy(to, column->bytes, column->len < size ? column->len : size);
}

static int64_t clamp(int64_t number, int64_t min, int64_t max)
{
    return number < min ? min : number > max ? max : number;
}

int64_t hf__sql_time_read(const hf__sql_value *column)
{
    return clamp(column->number, 0, HF__SQL_TIME_MAX_US);
}

void hf__sql_place_read(hf__place *place, const hf__sql_value *columns)
{
    memset(place, 0, sizeof *place);
    place->ticket = clamp(columns[0].number, 1, HF__SQL_TIME_MAX_US); /* 0 would mean "not queued" */
    hf__sql_bytes_read(&place->id, sizeof(hf_id), &columns[1]);
    place->kind = (int)columns[2].number;
    place->mode = (int)columns[3].number;
    place->capacity = clamp(columns[4].number, 1, HF_LIMIT_MAX);
    place->weight = place->weight_before = clamp(columns[5].number, 1, place->capacity);
    place->expires_us = hf__sql_time_read(&columns[6]);
    hf__sql_bytes_read(&place->liveness.client, sizeof(hf_id), &columns[7]);
    place->liveness.device = columns[8].number;
    place->liveness.inode = columns[9].number;
}

static void copy_text(char *to, size_t size, const hf__sql_value *value)
{
    size_t len = value->len < size - 1 ? value->len : size - 1;

    if (len > 0)
        memcpy(to, value->bytes, len);
    to[len] = '\0';
}

void hf__sql_holder_read(hf_holder *holder, const hf__sql_value *columns)
{
    memset(holder, 0, sizeof *holder);
    copy_text(holder->host, sizeof holder->host, &columns[0]);
    copy_text(holder->program, sizeof holder->program, &columns[1]);
    copy_text(holder->note, sizeof holder->note, &columns[2]);
    holder->pid = columns[3].number;
    holder->since_ms = columns[4].number;
}

bool hf__sql_was_released(const hf__place *place)
{
    static const hf_id no_client;

    return place != NULL && hf__id_equal(&place->liveness.client, &no_client);
}

bool hf__sql_number_row(void *number, const hf__sql_value *columns, int count)
{
    (void)count;
    *(int64_t *)number = columns[0].number;
    return false;
}

bool hf__sql_is_detached(const hf__place *place)
{
    char client[HF_ID_HEX];

    hf__id_hex(&place->liveness.client, client);
    return strcmp(client, HF__SQL_DETACHED_HEX) == 0;
}

hf__place *hf__sql_find_grant(const hf__queue *queue, const hf_id *id)
{
    hf__place *place = hf__queue_find(queue, id);

    return place != NULL && !hf__sql_was_released(place) && hf__queue_granted(queue, place) ? place : NULL;
}

int64_t hf__sql_number_of(const char *text, size_t len)
{
    bool    negative = len > 0 && text[0] == '-';
    int64_t number = 0;

    for (size_t i = negative; i < len && text[i] >= '0' && text[i] <= '9'; i++)
        if (ckd_mul(&number, number, 10) || ckd_add(&number, number, text[i] - '0'))
            return 0;
    return negative ? -number : number;
}
