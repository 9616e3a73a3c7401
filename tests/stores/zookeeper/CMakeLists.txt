# Tests that are specific to ZooKeeper: sessions, lost replies, vanishing nodes, and other libraries on the same names.
# Each program starts its own server or ensemble.
add_library(test_zookeeper_fixture STATIC fixture.c session.c ../../lib/zkraw.c)
target_include_directories(test_zookeeper_fixture PRIVATE ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(test_zookeeper_fixture PUBLIC test_support ${ZOOKEEPER_LIB})

hf_test(NAME unit-zookeeper SOURCES protocol.c INTERNAL GUARDS zookeeper/protocol)
hf_test_program(test_conformance-zookeeper SOURCES contract.c INTERNAL LIBS test_conformance)
add_dependencies(tests-conformance test_conformance-zookeeper)
hf_conformance_test(zookeeper test_conformance-zookeeper TIMEOUT 600)
hf_test_command(NAME conformance-zookeeper-kazoo COMMAND test_conformance-zookeeper layout=kazoo ENV HF_CASE=semaphore
                GUARDS repetition TIMEOUT 240)
if(TARGET test_out_of_memory)
  hf_test(NAME faults-zookeeper-out-of-memory SOURCES out_of_memory.c LIBS test_out_of_memory TIMEOUT 240 LONG ARGS 3)
endif()

hf_test(NAME zookeeper-faults SOURCES faults.c INTERNAL LIBS test_zookeeper_fixture TIMEOUT 360)
hf_test(NAME zookeeper-follower SOURCES follower.c INTERNAL LIBS test_zookeeper_fixture TIMEOUT 240)
hf_test(NAME zookeeper-nodes SOURCES nodes.c INTERNAL LIBS test_zookeeper_fixture TIMEOUT 240)
hf_test(NAME zookeeper-recovery SOURCES recovery.c INTERNAL LIBS test_zookeeper_fixture TIMEOUT 360)
hf_test(NAME zookeeper-refusals SOURCES refusals.c INTERNAL LIBS test_zookeeper_fixture TIMEOUT 240)
hf_test(NAME zookeeper-firewall SOURCES firewall.c INTERNAL LIBS test_zookeeper_fixture TIMEOUT 240)
hf_test(NAME zookeeper-tls SOURCES tls.c INTERNAL LIBS test_zookeeper_fixture TIMEOUT 240)
hf_test(NAME zookeeper-limits SOURCES limits.c INTERNAL LIBS test_zookeeper_fixture TIMEOUT 480)
hf_test(NAME zookeeper-holders SOURCES holders.c INTERNAL LIBS test_zookeeper_fixture TIMEOUT 360 LONG)
hf_test(NAME zookeeper-marks SOURCES marks.c INTERNAL LIBS test_zookeeper_fixture TIMEOUT 240)
target_link_options(test_zookeeper-marks PRIVATE -Wl,--wrap=hf__zk_batch_sent)

# Live Curator and Kazoo, from Debian's packages.
hf_test(NAME zookeeper-interop SOURCES interop.c INTERNAL LIBS test_zookeeper_fixture TIMEOUT 360 LONG)
target_compile_definitions(test_zookeeper-interop PRIVATE HF_TEST_SOURCE="${CMAKE_CURRENT_SOURCE_DIR}")

hf_test(NAME zookeeper-client SOURCES client.c INTERNAL LIBS test_zookeeper_fixture TIMEOUT 240)

# The long run: test_zookeeper-ensemble 600 8
hf_test(NAME zookeeper-ensemble SOURCES ensemble.c INTERNAL LIBS test_zookeeper_fixture TIMEOUT 360 LONG)

if(TARGET holdfast_cli)
  hf_test_command(NAME zookeeper-command TIMEOUT 240
                  COMMAND with_store zookeeper ${CMAKE_CURRENT_SOURCE_DIR}/command $<TARGET_FILE:holdfast_cli> @URL@)
endif()
if(TARGET settlement)
  hf_test_command(NAME zookeeper-settlement TIMEOUT 360 LONG
                  COMMAND with_store zookeeper ${CMAKE_CURRENT_SOURCE_DIR}/settle $<TARGET_FILE:settlement>
                          @URL@?session=4s)
endif()
