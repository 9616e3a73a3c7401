/* SPDX-License-Identifier: MIT */
/* The rule of a protected table on MySQL, after its words have been read. */
#ifndef HF_GUARDS_RULE_H
#define HF_GUARDS_RULE_H

#include <holdfast/guard.h>

typedef enum hf__operation { HF__INSERT, HF__UPDATE, HF__DELETE, HF__OPERATIONS } hf__operation;
typedef enum hf__rule_mode { HF__RULE_REFUSE, HF__RULE_WARN, HF__RULE_OFF } hf__rule_mode;

typedef struct hf__rule {
    const char        *table, *lock;
    const char *const *columns;
    size_t             column_count;
    bool               checks[HF__OPERATIONS];
    bool               locks_inserts;
    hf__rule_mode      mode;
} hf__rule;

/* Returns HF_OK or HF_EINVALID. The server checks the names and the expression. */
[[nodiscard]] int hf__rule_read(hf__rule *rule, const hf_rule *given, hf_error *err);

/* The length of the quoted text, the word or the other character with which `sql` begins. */
size_t hf__token_length(const char *sql);

#endif
