# hf_once() under kills and stops. These runs are small; README.md has the command for the full size.
add_executable(once_faults main.c supervisor.c worker.c)
target_include_directories(once_faults PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(once_faults PRIVATE Holdfast::holdfast)
add_custom_target(tests-once DEPENDS once_faults with_store)

function(once_test name condition)
  if(${condition})
    hf_test_command(NAME once-${name} TIMEOUT 120
                    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run -b ${PROJECT_BINARY_DIR} -k 48 ${ARGN})
  endif()
endfunction()

once_test(control SQLITE_FOUND -r control sqlite)
once_test(sqlite SQLITE_FOUND -r once sqlite GUARDS sqlite)
once_test(redis HF_TEST_REDIS -r once redis GUARDS redis)
once_test(zookeeper ZOOKEEPER_LIB -r once zookeeper GUARDS zookeeper)
once_test(mysql MARIADB_FOUND -r once mysql GUARDS mysql)
once_test(postgresql POSTGRES_FOUND -r once postgresql GUARDS postgres)
once_test(etcd HF_TEST_ETCD -r once etcd GUARDS etcd)
