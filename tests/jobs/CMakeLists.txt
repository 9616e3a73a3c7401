# The tests of `holdfast jobs` and `holdfast wait` in tests/cli guard src/jobs as well.
hf_test(NAME unit-calendar SOURCES calendar.c INTERNAL)
hf_test(NAME unit-timetable SOURCES timetable.c INTERNAL TIMEOUT 120)
