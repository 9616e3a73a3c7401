# Listed from the bottom up: a file calls only files that are listed before it.
target_sources(holdfast_objects PRIVATE
  # values
  holder.c job.c once.c stamp.c stop.c token.c url_review.c
  # state
  client.c lock.c stats.c waiters.c local_queue.c schedule.c window.c callbacks.c call.c scan.c
  # grants
  held_grant.c reentry.c accessors.c pending_release.c job_record.c
  # state machines
  job_acquire.c acquire.c release.c
  # drivers
  worker.c acquire_blocking.c all.c detach.c job_admin.c renewer.c
  # public functions
  api/handle.c api/locking.c api/async.c api/once.c api/tokens.c api/admin.c api/metrics.c api/open.c)
