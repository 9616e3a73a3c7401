hf_test(NAME unit-stream SOURCES stream.c INTERNAL)
