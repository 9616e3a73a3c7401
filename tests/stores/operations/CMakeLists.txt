# What the stores' pages tell an operator to do: grant the least rights, and move to another server.
function(operation_test name script store needs)
  if(${needs})
    hf_test_command(NAME faults-${store}-${name} TIMEOUT 240
                    COMMAND ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script}.py ${store} ${PROJECT_BINARY_DIR}
                    ${ARGN})
  endif()
endfunction()

operation_test(switchover switchover postgresql POSTGRES_FOUND --lease 60 GUARDS database postgresql postgres)
operation_test(switchover switchover mysql MARIADB_FOUND --lease 60 --count 2 GUARDS database mysql LONG)
operation_test(switchover switchover redis-sentinel HF_TEST_REDIS --lease 60 GUARDS redis)
operation_test(switchover switchover redis-cluster HF_TEST_REDIS GUARDS redis LONG)

operation_test(switchover-failures switchover_failures postgresql POSTGRES_FOUND LONG)
operation_test(switchover-failures switchover_failures mysql MARIADB_FOUND LONG)
operation_test(switchover-failures switchover_failures redis-sentinel HF_TEST_REDIS LONG)

operation_test(switchover-inputs switchover_inputs postgresql POSTGRES_FOUND LONG)
operation_test(switchover-inputs switchover_inputs mysql MARIADB_FOUND LONG)
operation_test(switchover-inputs switchover_inputs redis-sentinel HF_TEST_REDIS GUARDS redis)

operation_test(switchover-by-copy switchover_by_copy postgresql POSTGRES_FOUND GUARDS database postgresql postgres LONG)
operation_test(switchover-by-copy switchover_by_copy mysql MARIADB_FOUND GUARDS database mysql LONG)

operation_test(quiet-logs quiet_logs postgresql POSTGRES_FOUND GUARDS database postgresql postgres)
operation_test(quiet-logs quiet_logs mysql MARIADB_FOUND GUARDS database mysql)
operation_test(quiet-logs quiet_logs redis HF_TEST_REDIS GUARDS redis)
operation_test(quiet-logs quiet_logs redis-sentinel HF_TEST_REDIS GUARDS redis LONG)
operation_test(quiet-logs quiet_logs redis-cluster HF_TEST_REDIS GUARDS redis LONG)
operation_test(quiet-logs quiet_logs redlock HF_TEST_REDIS GUARDS redlock LONG)
operation_test(quiet-logs quiet_logs etcd HF_TEST_ETCD GUARDS etcd LONG)
operation_test(quiet-logs quiet_logs zookeeper ZOOKEEPER_LIB GUARDS zookeeper LONG)
