hf_test(NAME unit-redis-sentinel-vote SOURCES vote.c INTERNAL)
hf_test(NAME conformance-redis-sentinel SOURCES contract.c INTERNAL LIBS test_conformance test_redis_fixture
        TIMEOUT 300 LONG)
hf_test(NAME faults-redis-sentinel SOURCES faults.c LIBS test_redis_fixture TIMEOUT 180
        ARGS ${PROJECT_SOURCE_DIR}/docs/stores/redis.md)
