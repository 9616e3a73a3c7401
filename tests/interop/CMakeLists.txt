# Other libraries on the same names. The peers are fetched from the net, so their tests are a stage of .ci/run (interop)
# and no test of CTest. The agent of Holdfast is built here, so that it stays a program that builds.
add_executable(interop_agent agent.c guard.c)
target_link_libraries(interop_agent PRIVATE Holdfast::holdfast Threads::Threads)

# What needs no net: keys that are laid out by hand. python3-redis is Debian's, as is pytest.
if(HF_TEST_REDIS AND HF_CLI)
  hf_test_command(
    NAME interop-layout
    COMMAND ${HF_PYTHON} -B -m pytest -q -rA -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR}/test_layout.py
    TIMEOUT 120
    ENV HOLDFAST=$<TARGET_FILE:holdfast_cli> HF_INTEROP_AGENT=$<TARGET_FILE:interop_agent>)
endif()

# Its benchmark, in its shortest form and with what Debian has: the table comes out whole.
if(HF_BENCH AND HF_TEST_REDIS AND ZOOKEEPER_LIB)
  hf_test_command(NAME interop-peers TIMEOUT 400
                  COMMAND ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/peers_table.py
                          ${PROJECT_SOURCE_DIR}/bench/peers/run ${PROJECT_BINARY_DIR}
                  ENV HF_TEST_PYTHON=${HF_PYTHON})
endif()
