hf_test(NAME unit-redis-subscriptions SOURCES subscriptions.c INTERNAL)
hf_test(NAME conformance-redis-listener SOURCES listener.c listener_fixture.c INTERNAL LIBS test_redis_server
        TIMEOUT 120)
hf_test(NAME faults-redis-waiting SOURCES waiting.c LIBS test_redis_fixture TIMEOUT 300)
hf_test(NAME faults-redis-dropped SOURCES dropped.c LIBS test_redis_fixture TIMEOUT 120)
hf_test(NAME faults-redis-no-publish SOURCES no_publish.c LIBS test_redis_fixture TIMEOUT 120)
hf_test(NAME faults-redis-crowd SOURCES crowd.c LIBS test_redis_fixture GUARDS repetition TIMEOUT 400)
