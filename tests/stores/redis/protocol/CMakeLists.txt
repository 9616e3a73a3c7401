hf_test(NAME unit-redis-config SOURCES config.c INTERNAL)
hf_test(NAME unit-redis-reader SOURCES reader.c INTERNAL)
hf_test(NAME unit-redis-reason SOURCES reason.c INTERNAL)
hf_test(NAME unit-redis-errors SOURCES errors.c INTERNAL LIBS test_redis_unit_fixture)
hf_test(NAME faults-redis-hostile SOURCES hostile.c LIBS test_redis_fixture TIMEOUT 120)
# The test bounds the resident memory, and by default AddressSanitizer keeps up to 256 MB of freed blocks resident.
set_property(TEST faults-redis-hostile APPEND PROPERTY ENVIRONMENT_MODIFICATION
             ASAN_OPTIONS=path_list_append:quarantine_size_mb=8)
