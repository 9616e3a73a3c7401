hf_test(NAME conformance-memory SOURCES contract.c INTERNAL LIBS test_conformance TIMEOUT 120)
