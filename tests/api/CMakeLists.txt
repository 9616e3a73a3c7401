# The public interface over every store: one program, and each of its groups once for each store.
set(groups input names basic owners leases loss callbacks waiting queues local_queue soak rw permits all event_loop process children
           operator)
set(sources main.c support.c)
foreach(group ${groups})
  list(APPEND sources ${group}.c)
endforeach()

hf_test_program(test_api SOURCES ${sources})

# The child of a process with threads may not allocate under a sanitizer (its allocator's locks stay as the fork found
# them, where glibc's are put right), nor start threads under the thread sanitizer. These run in the plain builds.
if(HF_SANITIZE)
  list(REMOVE_ITEM groups children)
endif()
foreach(store memory sqlite)
  foreach(group ${groups})
    hf_test_command(NAME api-${store}-${group} COMMAND test_api ${store}: ${group} TIMEOUT 120)
  endforeach()
endforeach()

# A database server is heavy: one for many groups, and the groups in which the store has a part; what takes long and
# is hardly the store's, on one of the two. All of them by hand: with_db mysql test_api {}
set(mysql_1 basic rw permits input names soak)
set(mysql_2 loss waiting queues all children operator)
set(postgresql_1 leases rw permits input names)
set(postgresql_2 basic loss waiting queues all operator event_loop soak)
if(HF_SANITIZE)
  list(REMOVE_ITEM mysql_2 children)
endif()
foreach(db mysql postgresql)
  if(TARGET with_db)
    foreach(part 1 2)
      hf_test_command(NAME api-${db}-${part} COMMAND with_db ${db} $<TARGET_FILE:test_api> {} ${${db}_${part}}
                      TIMEOUT 180)
    endforeach()
  endif()
endforeach()

# Each group over a Redis server of its own.
if(HF_TEST_REDIS)
  foreach(group ${groups})
    hf_test_command(NAME api-redis-${group} COMMAND with_redis -- $<TARGET_FILE:test_api> @URL@ ${group} TIMEOUT 120)
  endforeach()
  # A majority of five: those groups that ask for no fair lock and no permits.
  hf_test_command(NAME api-redlock COMMAND with_redis -- $<TARGET_FILE:test_api>
                                           redlock://@REDLOCK@?durable=yes&fence=majority rw loss callbacks TIMEOUT 180)
  # Where no news is heard, who waits polls.
  # A cluster is heavy: one for the groups in which it has a part.
  hf_test_command(NAME api-redis-cluster COMMAND with_redis -- $<TARGET_FILE:test_api> redis-cluster://@CLUSTER@ basic queues
                                                 permits event_loop operator process TIMEOUT 120)
  hf_test_command(NAME api-redis-lines-unheard
                  COMMAND with_redis -- $<TARGET_FILE:test_api> @URL@?news=off local_queue TIMEOUT 120)
endif()

# Several servers are heavier: a few groups beside Sentinels, all grants confirmed by a replica.
if(HF_TEST_REDIS)
  hf_test_command(NAME api-redis-sentinel
                  COMMAND with_redis -- $<TARGET_FILE:test_api> redis-sentinel://@SENTINEL@?replicas=1 basic owners loss rw
                          permits operator TIMEOUT 120)
endif()

# A server is heavy: one for many groups.
if(ZOOKEEPER_LIB)
  list(LENGTH groups count)
  math(EXPR half "${count} / 2")
  list(SUBLIST groups 0 ${half} first)
  list(SUBLIST groups ${half} -1 second)
  hf_test_command(NAME api-zookeeper-1 COMMAND test_api zookeeper: ${first} TIMEOUT 480)
  hf_test_command(NAME api-zookeeper-2 COMMAND test_api zookeeper: ${second} TIMEOUT 480)
endif()
