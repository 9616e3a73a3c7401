# The matrix of options, stores and distances. See README.md; `make faults T=matrix` runs all of it.
if(NOT TARGET holdfast_cli)
  return()
endif()
set(holdfast $<TARGET_FILE:holdfast_cli>)
set(matrix ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/matrix.py ${PROJECT_BINARY_DIR} --holdfast ${holdfast})

hf_test_command(NAME matrix-options
                COMMAND ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/check_options.py ${holdfast} ${PROJECT_SOURCE_DIR}/docs)

if(SQLITE_FOUND)
  hf_test_command(NAME matrix-sees-overlap TIMEOUT 120
                  COMMAND sh -c "\"$@\" | grep '^FAILED: .*overlap: the'" sh
                          ${matrix} --sabotage --cell "sqlite story=dead-waiter lease=1")
endif()

# Kubernetes is left out, because its server is fetched and takes much of the processor.
set(stores)
foreach(store sqlite:SQLITE_FOUND redis:HF_TEST_REDIS redis-sentinel:HF_TEST_REDIS redis-cluster:HF_TEST_REDIS
              redlock:HF_TEST_REDIS zookeeper:ZOOKEEPER_LIB etcd:HF_TEST_ETCD mysql:MARIADB_FOUND postgresql:POSTGRES_FOUND)
  string(REGEX MATCH "(.*):(.*)" store ${store})
  if(${CMAKE_MATCH_2})
    list(APPEND stores --on ${CMAKE_MATCH_1})
  endif()
endforeach()
if(stores)
  hf_test_command(NAME matrix-slice TIMEOUT 600 LONG COMMAND ${matrix} --slice ${stores} --pace 0.25 --slack 8 --repeats 2)
endif()
