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

# A smoke test of bench/peers with Debian's libraries: the table must be complete.
if(HF_BENCH AND HF_TEST_REDIS AND ZOOKEEPER_LIB AND NGHTTP2_FOUND AND MARIADB_FOUND AND POSTGRES_FOUND)
  hf_test_command(NAME interop-peers TIMEOUT 400 LONG
                  COMMAND ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/peers_table.py
                          ${PROJECT_SOURCE_DIR}/bench/peers/run ${PROJECT_BINARY_DIR}
                  ENV HF_TEST_PYTHON=${HF_PYTHON})
endif()
if(HF_BENCH AND POSTGRES_FOUND)
  hf_test_command(NAME interop-service TIMEOUT 400 LONG
                  COMMAND ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/service_table.py
                          ${PROJECT_SOURCE_DIR}/bench/peers/service.py ${PROJECT_BINARY_DIR})
endif()
