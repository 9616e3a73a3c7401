# A failover, a slot that moves, a master that dies right after a grant. Without options each program runs its long form:
# switches sentinel; switches cluster; moves; survival.
foreach(program switches moves survival)
  hf_test_program(${program} SOURCES ${program}.c topology.c churn.c LIBS test_redis_server)
endforeach()
hf_test_command(NAME faults-redis-switches-sentinel COMMAND switches sentinel --kills 1 --stops 1 --within 10000
                GUARDS redis/sentinel TIMEOUT 120)
hf_test_command(NAME faults-redis-switches-cluster COMMAND switches cluster --kills 1 --stops 1 --within 10000
                GUARDS redis/routing TIMEOUT 120)
hf_test_command(NAME faults-redis-moves COMMAND moves --moves 2 --pause 200 --lease 4500 GUARDS redis/routing TIMEOUT 120)
hf_test_command(NAME faults-redis-survival COMMAND survival --rounds 1 --delay 300 GUARDS redis/locks TIMEOUT 300)
