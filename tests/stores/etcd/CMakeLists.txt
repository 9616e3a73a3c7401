# Tests that are specific to etcd. All but the unit tests start their own server or cluster.
hf_test_program(test_conformance-etcd SOURCES contract.c INTERNAL LIBS test_conformance)
add_dependencies(tests-conformance test_conformance-etcd)
hf_conformance_test(etcd with_store etcd $<TARGET_FILE:test_conformance-etcd> @URL@?session=120s TIMEOUT 400)

hf_test(NAME unit-etcd-cursor SOURCES cursor.c INTERNAL)
hf_test(NAME unit-etcd-version SOURCES version.c INTERNAL ARGS ${PROJECT_SOURCE_DIR}/docs/stores/etcd.md)

add_library(test_etcd_fixture OBJECT fixture.c)
target_include_directories(test_etcd_fixture PRIVATE ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(test_etcd_fixture PUBLIC test_support)
foreach(name client faults cluster security interop overdue)
  hf_test(NAME etcd-${name} SOURCES ${name}.c INTERNAL LIBS test_etcd_fixture TIMEOUT 240)
endforeach()
hf_test(NAME etcd-distance SOURCES distance.c INTERNAL LIBS test_etcd_fixture TIMEOUT 240 LONG)

execute_process(COMMAND sh -c "PATH=$PATH:/usr/sbin:/sbin; unshare -m true && test -w \"$(losetup -f)\" && mkfs.ext4 -V"
                RESULT_VARIABLE no_loop_devices OUTPUT_QUIET ERROR_QUIET)
if(no_loop_devices)
  message(STATUS "Tests: no loop devices here (or no root, or no mkfs.ext4): etcd's disk is not stalled")
else()
  hf_test_command(NAME etcd-disk COMMAND test_etcd-cluster disk TIMEOUT 240)
  set_tests_properties(etcd-disk PROPERTIES SKIP_RETURN_CODE 77)
endif()

if(TARGET test_out_of_memory)
  hf_test(NAME faults-etcd-out-of-memory SOURCES out_of_memory.c LIBS test_out_of_memory DB etcd ARGS 13 TIMEOUT 240
          LONG)
endif()
if(TARGET holdfast_cli)
  hf_test_command(NAME etcd-command TIMEOUT 240
                  COMMAND with_store etcd ${CMAKE_CURRENT_SOURCE_DIR}/command $<TARGET_FILE:holdfast_cli> @URL@)
endif()
if(TARGET holdfast_cli AND SQLITE_FOUND)
  hf_test(NAME etcd-restore SOURCES restore.c INTERNAL LIBS test_etcd_fixture ARGS $<TARGET_FILE:holdfast_cli>
          TIMEOUT 240)
endif()
