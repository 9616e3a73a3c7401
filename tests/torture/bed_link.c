/* SPDX-License-Identifier: MIT */
/* Network faults for a single server; see the header. */
#include "bed_link.h"

#include "lib/proxy.h"

static proxy  *way;
static int64_t struck;

int link_begin(const char *upstream)
{
    way = proxy_start(upstream);
    return proxy_port(way);
}

void link_clear(void)
{
    proxy_clear(way);
}

void link_end(void)
{
    proxy_end(way);
    way = NULL;
}

int64_t link_struck(void)
{
    return struck;
}

/* The proxy rule of each active fault. */
#define RULES 32
static struct {
    const blow *of;
    int         rule;
} rules[RULES];

static bool rule_add(const blow *b, const proxy_rule *rule)
{
    for (int i = 0; i < RULES; i++)
        if (!rules[i].of) {
            rules[i].of = b;
            rules[i].rule = proxy_add(way, rule);
            return true;
        }
    return false;
}

void link_heal(const blow *b)
{
    for (int i = 0; i < RULES; i++)
        if (rules[i].of == b) {
            struck += proxy_hits(way, rules[i].rule);
            proxy_remove(way, rules[i].rule);
            rules[i].of = NULL;
        }
}

bool link_delay(const blow *b)
{
    return rule_add(b, &(proxy_rule){.way = b->n[0] % 2 ? PROXY_UP : PROXY_DOWN,
                                     .what = PROXY_DELAY,
                                     .delay_ms = 2,
                                     .jitter_ms = 60,
                                     .per_mille = 200});
}

bool link_cut_reply(const blow *b)
{
    return rule_add(b, &(proxy_rule){.way = PROXY_DOWN,
                                     .what = PROXY_CUT,
                                     .bytes = b->n[0] % 2 ? 0 : b->n[1] % 90,
                                     .end = (int)(b->n[2] % 2),
                                     .per_mille = 4});
}

bool link_cut_request(const blow *b)
{
    return rule_add(
        b, &(proxy_rule){
               .way = PROXY_UP, .what = PROXY_CUT, .bytes = b->n[1] % 900, .end = (int)(b->n[2] % 2), .per_mille = 4});
}

bool link_reset(const blow *b)
{
    proxy_drop(way, (int)(b->n[0] % 2));
    return true;
}
