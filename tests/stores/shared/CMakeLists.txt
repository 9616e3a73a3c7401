hf_test(NAME conformance-common-rules SOURCES rules.c INTERNAL)
hf_test(NAME conformance-common-reports SOURCES reports.c INTERNAL)
hf_test(NAME unit-executor SOURCES executor.c INTERNAL)

hf_test_program(test_late_removals SOURCES late_removals.c)
foreach(store redis:HF_TEST_REDIS: postgresql:POSTGRES_FOUND: mysql:MARIADB_FOUND:LONG etcd:HF_TEST_ETCD:LONG
              zookeeper:ZOOKEEPER_LIB:LONG)
  string(REGEX MATCH "(.*):(.*):(.*)" store ${store})
  if(${CMAKE_MATCH_2})
    hf_test_command(NAME faults-${CMAKE_MATCH_1}-late-removals ${CMAKE_MATCH_3}
                    COMMAND with_store ${CMAKE_MATCH_1} $<TARGET_FILE:test_late_removals> @URL@ TIMEOUT 180)
  endif()
endforeach()

hf_test_program(test_long_queue SOURCES long_queue.c INTERNAL LIBS test_conformance)
foreach(store postgresql:POSTGRES_FOUND mysql:MARIADB_FOUND etcd:HF_TEST_ETCD zookeeper:ZOOKEEPER_LIB)
  string(REGEX MATCH "(.*):(.*)" store ${store})
  if(${CMAKE_MATCH_2})
    hf_test_command(NAME faults-${CMAKE_MATCH_1}-long-queue GUARDS ${CMAKE_MATCH_1}
                    COMMAND with_store ${CMAKE_MATCH_1} $<TARGET_FILE:test_long_queue> @URL@ TIMEOUT 300)
  endif()
endforeach()

if(OPENSSL_FOUND)
  hf_test_program(test_openssl_exit SOURCES openssl_exit.c LIBS PkgConfig::OPENSSL)
  foreach(store postgresql:POSTGRES_FOUND mysql:MARIADB_FOUND)
    string(REGEX MATCH "(.*):(.*)" store ${store})
    if(${CMAKE_MATCH_2})
      hf_test_command(NAME faults-${CMAKE_MATCH_1}-openssl-exit GUARDS ${CMAKE_MATCH_1}
                      COMMAND with_store ${CMAKE_MATCH_1} $<TARGET_FILE:test_openssl_exit> @URL@ TIMEOUT 120)
    endif()
  endforeach()
endif()
