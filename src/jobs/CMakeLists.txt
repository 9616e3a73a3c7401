# Listed from the bottom up.
target_sources(holdfast_objects PRIVATE
  calendar/calendar.c calendar/cron.c calendar/cron_code.c calendar/cron_format.c calendar/cron_period.c
  calendar/cron_text.c calendar/zone.c calendar/zone_rule.c
  values/clock.c values/history.c values/job.c values/turns.c
  runs/acquire.c runs/edit.c runs/entry.c runs/handle.c runs/past.c runs/period.c runs/record.c runs/release.c runs/skew.c
  runs/zone.c
  timetables/pairing.c timetables/time_union.c timetables/timetable.c
  timeline/history.c timeline/records.c timeline/timeline.c
  admin/periods.c
  reports/due.c reports/gaps.c reports/hosts.c reports/list.c reports/state.c reports/trailing.c
  latch/input.c latch/latch.c latch/survey.c)
