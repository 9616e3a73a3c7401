# Interoperability with other lock libraries. These are downloaded, so their tests are the interop stage of .ci/run and
# not part of CTest. Holdfast's agent is built here, so that every build checks it.
add_executable(interop_agent agent.c guard.c)
target_link_libraries(interop_agent PRIVATE Holdfast::holdfast Threads::Threads)

# The offline part, which writes the other libraries' keys directly. It uses Debian's python3-redis and pytest.
if(HF_TEST_REDIS AND HF_CLI)
  hf_test_command(
    NAME interop-layout
    COMMAND ${HF_PYTHON} -B -m pytest -q -rA -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR}/test_layout.py
    TIMEOUT 120
    ENV HOLDFAST=$<TARGET_FILE:holdfast_cli> HF_INTEROP_AGENT=$<TARGET_FILE:interop_agent>)
endif()

# A smoke test of bench/peers/service.py with Debian's libraries: the table must be complete.
if(HF_BENCH AND POSTGRES_FOUND)
  hf_test_command(NAME interop-service TIMEOUT 400 LONG
                  COMMAND ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/service_table.py
                          ${PROJECT_SOURCE_DIR}/bench/peers/service.py ${PROJECT_BINARY_DIR})
endif()

# The numbers of requests and statements for a pair, as bench/release counts them.
foreach(store redis:HF_TEST_REDIS mysql:MARIADB_FOUND postgresql:POSTGRES_FOUND etcd:HF_TEST_ETCD
              zookeeper:ZOOKEEPER_LIB)
  string(REGEX MATCH "(.*):(.*)" store ${store})
  if(${CMAKE_MATCH_2} AND HF_BENCH AND HF_CLI AND JANSSON_FOUND)
    hf_test_command(NAME requests-${CMAKE_MATCH_1} TIMEOUT 240 GUARDS ${CMAKE_MATCH_1}
                    COMMAND ${HF_PYTHON} -B ${PROJECT_SOURCE_DIR}/bench/release/check_counts.py ${PROJECT_BINARY_DIR}
                            ${CMAKE_MATCH_1})
  endif()
endforeach()
