hf_test(NAME unit-redis-resolve SOURCES resolve.c INTERNAL LIBS test_redis_unit_fixture)
hf_test(NAME faults-redis-tls SOURCES tls.c LIBS test_redis_fixture TIMEOUT 120)
hf_test(NAME faults-redis-passwords SOURCES passwords.c LIBS test_redis_fixture TIMEOUT 120)
hf_test(NAME faults-redis-urls SOURCES urls.c LIBS test_redis_fixture TIMEOUT 120)
hf_test(NAME faults-redis-acl SOURCES acl.c LIBS test_redis_fixture TIMEOUT 240
        ARGS ${PROJECT_SOURCE_DIR}/docs/stores/redis.md)
if(TARGET test_lib-netbox)
  hf_test(NAME faults-redis-firewall SOURCES firewall.c LIBS test_redis_fixture TIMEOUT 120)
endif()
