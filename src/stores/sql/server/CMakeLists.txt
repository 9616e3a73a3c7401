# The engine that the MySQL and PostgreSQL stores share.
target_sources(holdfast_objects PRIVATE
  driver/batch.c driver/failover.c driver/patience.c driver/survey.c
  client/opening.c client/pace.c client/pool.c client/round_trip.c client/scan_plan.c client/waiters.c
  locks/attempt.c locks/detach.c locks/marks.c locks/notify.c locks/poller.c locks/queue.c locks/refusal.c
  locks/release.c locks/renew.c locks/stay.c locks/uncontended.c
  groups/group.c groups/group_attempt.c groups/group_release.c groups/sharing.c
  admin/check.c admin/list.c admin/sweep.c
  database.c)
