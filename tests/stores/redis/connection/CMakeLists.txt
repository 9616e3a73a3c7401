hf_test(NAME unit-redis-multiplexer SOURCES multiplexer.c INTERNAL LIBS test_redis_unit_fixture)
hf_test(NAME unit-redis-threads SOURCES threads.c INTERNAL LIBS test_redis_unit_fixture)
hf_test(NAME faults-redis-retry SOURCES retry.c LIBS test_redis_fixture TIMEOUT 120)
hf_test(NAME faults-redis-lost-replies SOURCES lost_replies.c LIBS test_redis_fixture TIMEOUT 300)
hf_test(NAME faults-redis-server-states SOURCES server_states.c LIBS test_redis_fixture TIMEOUT 300)
hf_test(NAME faults-redis-far SOURCES distance.c LIBS test_redis_fixture ARGS single far TIMEOUT 120)
hf_test_command(NAME faults-redis-slow COMMAND test_faults-redis-far single slow TIMEOUT 120 LONG)
foreach(distance far slow)
  hf_test_command(NAME faults-redis-${distance}-sentinel COMMAND test_faults-redis-far sentinel ${distance}
                  GUARDS redis/sentinel TIMEOUT 180 LONG)
  hf_test_command(NAME faults-redis-${distance}-cluster COMMAND test_faults-redis-far cluster ${distance}
                  GUARDS redis/routing TIMEOUT 180 LONG)
  hf_test_command(NAME faults-redlock-${distance} COMMAND test_faults-redis-far redlock ${distance}
                  GUARDS redlock TIMEOUT 180 LONG)
endforeach()
hf_test(NAME faults-redis-narrow-link SOURCES narrow_link.c LIBS test_redis_fixture TIMEOUT 400 LONG)
foreach(scheme redis-cluster redlock)
  hf_test_command(NAME faults-${scheme}-narrow-link COMMAND test_faults-redis-narrow-link ${scheme} TIMEOUT 400 LONG)
endforeach()
