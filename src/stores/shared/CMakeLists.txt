# What all stores share.
target_sources(holdfast_objects PRIVATE executor.c findings.c listing.c mark_rule.c name_window.c queue_rule.c race.c
                                        renewal_pace.c)
