hf_test(NAME conformance-common-rules SOURCES rules.c INTERNAL)
hf_test(NAME conformance-common-reports SOURCES reports.c INTERNAL)
hf_test(NAME unit-executor SOURCES executor.c INTERNAL)
