# The engine that the MySQL and PostgreSQL stores share.
target_sources(holdfast_objects PRIVATE attempt.c batch.c check.c database.c detach.c failover.c fork_lock.c group.c
               group_attempt.c group_release.c list.c marks.c notify.c opening.c pace.c patience.c poller.c pool.c
               queue.c release.c renew.c round_trip.c sharing.c sweep.c uncontended.c waiters.c)
