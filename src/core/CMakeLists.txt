# Listed from the bottom up: a folder uses only those that are listed before it.
target_sources(holdfast_objects PRIVATE
  values/history.c values/holder.c values/job.c values/job_clock.c values/job_turns.c values/refusal.c values/stamp.c
  values/stats.c values/stop.c values/token.c values/url_review.c
  client/call.c client/callbacks.c client/client.c client/local_queue.c client/lock.c client/once.c client/scan.c
  client/schedule.c client/waiters.c client/window.c
  grants/accessors.c grants/forced_claim.c grants/held_grant.c grants/job_entry.c grants/job_record.c
  grants/pending_release.c grants/reentry.c grants/unconfirmed.c
  machines/acquire.c machines/claim_steps.c machines/job_acquire.c machines/job_edit.c machines/job_past.c
  machines/job_steps.c machines/job_zone.c machines/patience.c machines/release.c machines/rounds.c machines/wait_status.c
  drivers/acquire_blocking.c drivers/all.c drivers/detach.c drivers/job_admin.c drivers/renewer.c drivers/series.c
  drivers/worker.c)
