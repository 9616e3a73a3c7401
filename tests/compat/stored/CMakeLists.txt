# Today's code opens what each release has stored. HF_RESOURCE is the URL of the server.
if(NOT HF_CLI)
  return()
endif()

set(here ${CMAKE_CURRENT_SOURCE_DIR})
set(guards ${PROJECT_SOURCE_DIR}/tests/guards)

# name, server, test file
function(hf_stored_test name server file)
  if(NOT server STREQUAL sqlite)
    set(launcher with_store ${server} env HF_RESOURCE=@URL@)
  endif()
  hf_test_command(NAME stored-${name} TIMEOUT 480
                  COMMAND ${launcher} ${HF_PYTHON} -B -m pytest -q -p no:cacheprovider --basetemp=tmp ${here}/${file}.py
                  ENV HOLDFAST=$<TARGET_FILE:holdfast_cli> HF_SKEW_LIBRARY=$<TARGET_FILE:test_skew>
                      PYTHONPATH=${guards}:${guards}/sql)
endfunction()

# store, the variable that says if its tests can run
function(hf_stored_tests store found)
  if(NOT ${found})
    return()
  endif()
  # A sanitizer's library would have to be preloaded before the clock's, and a static program preloads nothing.
  if(NOT HF_SANITIZE AND NOT HF_STATIC)
    hf_stored_test(${store} ${store} test_stores)
  endif()
  if(store MATCHES "sql")
    hf_stored_test(guards-${store} ${store} test_schemas)
  elseif(store STREQUAL redis)
    hf_stored_test(guards-redis redis test_redis_guard)
  endif()
endfunction()

hf_stored_tests(sqlite SQLITE_FOUND)
hf_stored_tests(redis HF_TEST_REDIS)
hf_stored_tests(mysql MARIADB_FOUND)
hf_stored_tests(postgresql POSTGRES_FOUND)
hf_stored_tests(zookeeper ZOOKEEPER_LIB)
hf_stored_tests(etcd HF_TEST_ETCD)
set(HF_TEST_CONFIGURATION kubernetes)
hf_stored_tests(kubernetes KUBERNETES_FOUND)
