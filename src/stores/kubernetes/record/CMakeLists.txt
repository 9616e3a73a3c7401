# Locks on any server that has records with compare-and-swap. The backend links jansson.
target_sources(holdfast_objects PRIVATE crowd.c erased.c format.c list.c names.c record.c renew.c rules.c store.c swap.c
                                        term.c waiters.c)
