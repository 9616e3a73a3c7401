# The public interface on every store. One program has all groups of cases, and each test runs some of them on one
# store.
set(groups input names basic owners leases loss callbacks waiting queues local_queue soak rw permits all all_started
           all_large event_loop process children operator once periods latches tokens servers)
list(TRANSFORM groups APPEND .c OUTPUT_VARIABLE sources)
hf_test_program(test_api SOURCES main.c support.c ${sources})
set(api $<TARGET_FILE:test_api>)

# api_test(<name> COMMAND <command with the store's URL> GROUPS <groups> <options of hf_test_command>)
function(api_test name)
  cmake_parse_arguments(PARSE_ARGV 1 A "LONG" "TIMEOUT" "COMMAND;GROUPS;GUARDS")
  # Under a sanitizer, the child of a threaded process cannot allocate: unlike glibc, the sanitizer does not reset its
  # allocator's locks at a fork. The thread sanitizer does not let the child start threads either.
  if(HF_SANITIZE)
    list(REMOVE_ITEM A_GROUPS children)
  endif()
  if(NOT A_TIMEOUT)
    set(A_TIMEOUT 180)
  endif()
  if(A_LONG)
    list(APPEND A_GUARDS long)
  endif()
  if(A_GROUPS)
    hf_test_command(NAME api-${name} COMMAND ${A_COMMAND} ${A_GROUPS} GUARDS ${A_GUARDS} TIMEOUT ${A_TIMEOUT})
  endif()
endfunction()

foreach(group ${groups})
  api_test(memory-${group} COMMAND test_api memory: GROUPS ${group} GUARDS core memory)
  api_test(sqlite-${group} COMMAND test_api sqlite: GROUPS ${group} GUARDS core sqlite)
endforeach()

# These groups test the core and hardly depend on the store, or have many rounds. On a server other than a single Redis
# they are long tests. A server is slow to start, so each one serves several groups.
set(core_groups input owners callbacks local_queue all all_started all_large process)
set(many_rounds soak children)

# api_tests_on_database(<store> <guards> FIRST <groups> SECOND <groups>): the second groups count as a repetition, and
# all other groups are long tests.
function(api_tests_on_database store guards)
  cmake_parse_arguments(PARSE_ARGV 2 D "" "" "FIRST;SECOND")
  set(on_store COMMAND with_store ${store} ${api} @URL@ GUARDS ${guards} database TIMEOUT 400)
  set(others ${groups})
  list(REMOVE_ITEM others ${D_FIRST} ${D_SECOND} ${many_rounds})
  api_test(${store}-1 ${on_store} GROUPS ${D_FIRST})
  api_test(${store}-2 ${on_store} GROUPS ${D_SECOND} GUARDS repetition)
  api_test(${store}-long ${on_store} GROUPS ${others} LONG)
  api_test(${store}-rounds ${on_store} GROUPS ${many_rounds} LONG)
endfunction()

if(MARIADB_FOUND)
  api_tests_on_database(mysql "mysql;repetition" FIRST basic rw permits names once periods tokens
                        SECOND loss waiting queues operator)
endif()
if(POSTGRES_FOUND)
  api_tests_on_database(postgresql "postgres;postgresql" FIRST leases rw permits names once periods tokens
                        SECOND basic loss waiting queues operator event_loop)
endif()

if(HF_TEST_REDIS)
  set(on_redis COMMAND with_store redis ${api})
  foreach(group ${groups})
    set(guards redis/locks)
    if(group MATCHES "^(waiting|queues|local_queue|event_loop|soak)$")
      list(APPEND guards redis/pubsub)
    elseif(group MATCHES "^(operator|names)$")
      list(APPEND guards redis/admin)
    endif()
    api_test(redis-${group} ${on_redis} @URL@ GROUPS ${group} GUARDS ${guards})
  endforeach()
  # Without notifications, waiters poll.
  api_test(redis-local_queue-polling ${on_redis} @URL@?news=off GROUPS local_queue GUARDS redis/locks redis/pubsub)

  # Sets of servers are slow to start, so each set serves the groups that depend on it.
  api_test(redis-cluster COMMAND with_store redis-cluster ${api} @URL@
           GROUPS basic queues permits event_loop operator once periods tokens servers
           GUARDS redis/routing repetition TIMEOUT 300)
  api_test(redis-cluster-process COMMAND with_store redis-cluster ${api} @URL@ GROUPS process latches
           GUARDS redis/routing LONG)
  api_test(redis-sentinel COMMAND with_store redis-sentinel ${api} @URL@?replicas=1
           GROUPS basic owners loss rw permits operator servers GUARDS redis/sentinel repetition TIMEOUT 300)
  # Redlock has neither fair locks nor semaphores, which all cases of "queues" and "permits" need.
  set(on_redlock COMMAND with_store redlock ${api} @URL@?durable=yes&fence=majority GUARDS redlock TIMEOUT 400)
  api_test(redlock ${on_redlock} GROUPS basic names rw loss operator once periods tokens servers GUARDS repetition)
  api_test(redlock-core ${on_redlock} GROUPS ${core_groups} event_loop LONG)
  api_test(redlock-waiting ${on_redlock} GROUPS leases waiting latches LONG)
  api_test(redlock-rounds ${on_redlock} GROUPS ${many_rounds} LONG)
endif()

# api_tests_of_all_groups(<store> COMMAND <command with the store's URL>)
function(api_tests_of_all_groups store)
  set(on_store ${ARGN} GUARDS ${store} TIMEOUT 600)
  api_test(${store}-1 ${on_store} GROUPS basic names loss queues operator once periods tokens GUARDS repetition)
  api_test(${store}-2 ${on_store} GROUPS leases rw permits event_loop servers GUARDS repetition)
  api_test(${store}-3 ${on_store} GROUPS waiting latches LONG)
  api_test(${store}-core ${on_store} GROUPS ${core_groups} LONG)
  api_test(${store}-rounds ${on_store} GROUPS ${many_rounds} LONG)
endfunction()

if(ZOOKEEPER_LIB)
  api_tests_of_all_groups(zookeeper COMMAND test_api zookeeper:)
endif()
if(HF_TEST_ETCD)
  api_tests_of_all_groups(etcd COMMAND with_store etcd ${api} @URL@?session=120s)
endif()

# <holdfast.hpp> adds nothing that depends on the store.
if(HF_HAS_CXX AND TARGET PkgConfig::SQLITE)
  add_executable(test_api-cxx cxx.cpp)
  target_link_libraries(test_api-cxx PRIVATE Holdfast::holdfast PkgConfig::SQLITE Threads::Threads)
  hf_test_command(NAME api-cxx-sqlite COMMAND test_api-cxx sqlite:cxx.db)
  foreach(result false 1)
    hf_test_command(NAME api-cxx-refuses-${result}
                    COMMAND ${CMAKE_CXX_COMPILER} -std=c++17 -fsyntax-only -DRESULT=${result}
                            -I${PROJECT_SOURCE_DIR}/include ${CMAKE_CURRENT_SOURCE_DIR}/cxx_refused.cpp)
    set_tests_properties(api-cxx-refuses-${result} PROPERTIES PASS_REGULAR_EXPRESSION "to fail, it throws")
  endforeach()
  if(HF_TEST_REDIS)
    hf_test_command(NAME api-cxx-redis COMMAND with_store redis $<TARGET_FILE:test_api-cxx> @URL@)
  endif()
endif()
