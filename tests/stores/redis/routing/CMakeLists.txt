hf_test(NAME unit-redis-slots SOURCES slots.c INTERNAL)
hf_test(NAME conformance-redis-cluster SOURCES contract.c INTERNAL LIBS test_conformance test_redis_fixture
        GUARDS repetition TIMEOUT 300)
hf_test(NAME faults-redis-cluster SOURCES faults.c LIBS test_redis_fixture TIMEOUT 180
        ARGS ${PROJECT_SOURCE_DIR}/docs/stores/redis.md)
