hf_test(NAME conformance-redis-late SOURCES late_requests.c INTERNAL LIBS test_conformance test_redis_server
        TIMEOUT 120)
hf_test(NAME faults-redis-deaths SOURCES deaths.c LIBS test_redis_fixture TIMEOUT 120)
hf_test(NAME faults-redis-fair SOURCES fair.c LIBS test_redis_fixture TIMEOUT 120)
hf_test(NAME faults-redis-replicas SOURCES replicas.c LIBS test_redis_fixture TIMEOUT 120)
hf_test(NAME faults-redis-reported-replicas SOURCES reported_replicas.c LIBS test_redis_fixture TIMEOUT 240)
hf_test(NAME faults-redis-sets SOURCES sets.c LIBS test_redis_fixture TIMEOUT 120)
hf_test(NAME faults-redis-restart SOURCES restart.c LIBS test_redis_fixture TIMEOUT 120)
hf_test(NAME faults-redis-once-and-tokens SOURCES once_and_tokens.c LIBS test_redis_fixture)
hf_test(NAME faults-redis-hand-over SOURCES hand_over.c LIBS test_redis_fixture TIMEOUT 120)
foreach(variant plain cluster)
  hf_test_command(NAME faults-redis-hand-over-${variant} COMMAND test_faults-redis-hand-over ${variant} TIMEOUT 120)
endforeach()
if(NOT HF_SANITIZE) # no other library may be preloaded beside a sanitizer
  hf_test(NAME faults-redis-clock SOURCES clock.c LIBS test_redis_fixture TIMEOUT 120 ARGS $<TARGET_FILE:test_skew>)
endif()
# An entry in a fair queue outlasts its lease by fair-wait.
if(TARGET test_faults-stopped-processes)
  hf_test_command(NAME faults-redis-stopped-processes
                  COMMAND with_store redis $<TARGET_FILE:test_faults-stopped-processes> @URL@?fair-wait=500ms)
endif()
hf_test(NAME faults-redis-demoted SOURCES demoted.c LIBS test_redis_fixture TIMEOUT 120)
