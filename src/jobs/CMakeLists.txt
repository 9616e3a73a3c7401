# What observers learn of jobs from their records. Listed from the bottom up.
target_sources(holdfast_objects PRIVATE
  timetables/pairing.c timetables/time_union.c timetables/timetable.c
  timeline/history.c timeline/timeline.c
  reports/due.c reports/gaps.c reports/hosts.c reports/list.c reports/state.c reports/trailing.c
  latch/input.c latch/latch.c latch/survey.c)
