target_sources(holdfast_objects PRIVATE acquire.c acquire_blocking.c acquire_wake.c all.c admin.c call.c client.c pending_release.c reentry.c stats.c
                                        held_grant.c waiters.c renewer.c local_queue.c lock.c accessors.c release.c callbacks.c worker.c)
