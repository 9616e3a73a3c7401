# A fault in each message of each operation. See README.md; `make faults T=sweep` runs all of it.
if(NOT TARGET holdfast_cli)
  return()
endif()
hf_test_command(NAME sweep-rows COMMAND ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/check_rows.py
                                        $<TARGET_FILE:holdfast_cli> ${PROJECT_SOURCE_DIR}/include)

# Python loads the library, so it must be an ordinary one of this machine.
if(HF_SANITIZE OR CMAKE_CROSSCOMPILING OR CMAKE_TOOLCHAIN_FILE)
  return()
endif()

# The trials that guard particular code, and that a random share could miss.
function(hf_sweep_test store row fault)
  hf_test_command(NAME sweep-${store}-${row}-${fault} TIMEOUT 600 LONG GUARDS ${ARGN}
                  COMMAND ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/sweep.py ${PROJECT_BINARY_DIR} --on ${store}
                          --row ${row} --fault ${fault})
endfunction()

if(HF_TEST_REDIS)
  hf_sweep_test(redis hf_all drop core)
  hf_sweep_test(redis once unknown redis)
endif()
if(MARIADB_FOUND)
  hf_sweep_test(mysql hf_once cut-behind mysql)
endif()
if(POSTGRES_FOUND)
  hf_sweep_test(postgresql run slow database)
  hf_sweep_test(postgresql once unknown postgres)
  foreach(kind postgresql pgbouncer)
    hf_test_command(NAME faults-${kind}-silence TIMEOUT 300 GUARDS postgres
                    COMMAND ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/silence.py ${PROJECT_BINARY_DIR} ${kind})
  endforeach()
endif()
if(ZOOKEEPER_LIB)
  hf_sweep_test(zookeeper run-renewals drop zookeeper)
endif()
