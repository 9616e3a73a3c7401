hf_test(NAME faults-redis-failover-sentinel SOURCES failover.c LIBS test_redis_fixture ARGS sentinel
        GUARDS redis/sentinel TIMEOUT 240)
hf_test_command(NAME faults-redis-failover-cluster COMMAND test_faults-redis-failover-sentinel cluster
                GUARDS redis/routing TIMEOUT 240)

# These programs measure failovers for the manual. The tests run them with fewer rounds and wider time bounds.
foreach(program switches moves survival)
  hf_test_program(${program} SOURCES ${program}.c churn.c LIBS test_redis_fixture)
endforeach()
hf_test_command(NAME faults-redis-switches-sentinel COMMAND switches sentinel --kills 1 --stops 1 --within 10000
                GUARDS redis/sentinel TIMEOUT 180)
hf_test_command(NAME faults-redis-switches-cluster COMMAND switches cluster --kills 1 --stops 1 --within 10000
                GUARDS redis/routing TIMEOUT 180)
hf_test_command(NAME faults-redis-moves COMMAND moves --moves 2 --pause 200 --lease 6000 GUARDS redis/routing
                TIMEOUT 120)
hf_test_command(NAME faults-redis-survival COMMAND survival --rounds 1 --delay 2000 GUARDS redis/locks TIMEOUT 180)

hf_test(NAME faults-redis-under-load-sentinel SOURCES under_load.c LIBS test_redis_fixture ARGS sentinel
        GUARDS redis/locks TIMEOUT 240)
hf_test_command(NAME faults-redis-under-load-cluster COMMAND test_faults-redis-under-load-sentinel cluster
                GUARDS redis/locks TIMEOUT 240)
