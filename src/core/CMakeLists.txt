target_sources(holdfast_objects PRIVATE acquire.c acquire_run.c acquire_wake.c all.c browse.c call.c client.c pending_release.c entry.c figures.c
                                        held_grant.c waiters.c renewer.c local_queue.c lock.c own.c release.c callbacks.c worker.c)
