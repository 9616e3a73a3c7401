hf_test(NAME unit-stream SOURCES stream.c INTERNAL)
hf_test(NAME unit-dialer SOURCES dialer.c INTERNAL)
