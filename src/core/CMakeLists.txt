# Listed from the bottom up: a folder uses only those that are listed before it.
target_sources(holdfast_objects PRIVATE
  values/holder.c values/refusal.c values/stamp.c values/stats.c values/stop.c values/token.c values/url_review.c
  client/call.c client/callbacks.c client/client.c client/local_queue.c client/lock.c client/once.c client/scan.c
  client/schedule.c client/waiters.c client/window.c
  grants/accessors.c grants/forced_claim.c grants/held_grant.c grants/own_renewal.c grants/pending_release.c
  grants/reentry.c grants/unconfirmed.c
  machines/acquire.c machines/attempt_reply.c machines/claim_steps.c machines/patience.c machines/release.c
  machines/rounds.c machines/wait_status.c
  drivers/acquire_blocking.c drivers/all.c drivers/detach.c drivers/fan_out.c drivers/renewer.c drivers/series.c drivers/worker.c)
