/* SPDX-License-Identifier: MIT */
/* See lost_output.h. */
#include "common/lost_output.h"

#include <string.h>

bool lost_output(const hf_holder *writer)
{
    return strncmp(writer->note, HF_LOST_OUTPUT_NOTE, strlen(HF_LOST_OUTPUT_NOTE)) == 0;
}

static bool read_mark(const hf_mark *mark, void *lost)
{
    *(bool *)lost = lost_output(&mark->holder);
    return false;
}

int lost_output_of(hf_client *client, const char *name, bool *lost, hf_error *err)
{
    *lost = false;
    int status = *name != '\0' ? hf_list_marks(client, name, read_mark, lost, err) : HF_OK;
    return status == HF_EREFUSED ? HF_OK : status; /* a monitor's account may read only the jobs' records */
}
