# Tests the installed package as external programs use it (pkg-config and CMake, C99 and C++, shared and static), and
# the source tree as a subproject. Sanitizer builds are excluded, because an uninstrumented program cannot load their
# library.
if(HF_INSTALL AND NOT HF_SANITIZE AND NOT HF_STATIC)
  find_program(HF_CXX NAMES c++ g++ clang++ REQUIRED)
  hf_test_command(NAME install-consumers TIMEOUT 300 LONG
                  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${PROJECT_BINARY_DIR}
                  ENV CC=${CMAKE_C_COMPILER} CXX=${HF_CXX} CMAKE=${CMAKE_COMMAND})
  hf_test_command(NAME install-subproject TIMEOUT 400 LONG
                  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-subproject ${PROJECT_SOURCE_DIR}
                  ENV CC=${CMAKE_C_COMPILER} CMAKE=${CMAKE_COMMAND})
  if(HF_CLI)
    hf_test_command(NAME install-advice COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/advice ${PROJECT_BINARY_DIR}
                    ENV CC=${CMAKE_C_COMPILER} CMAKE=${CMAKE_COMMAND})
  endif()
endif()

if(CMAKE_C_COMPILER_ID STREQUAL GNU)
  hf_test_command(NAME install-old-tools COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/old-tools
                  ENV CC=${CMAKE_C_COMPILER} CMAKE=${CMAKE_COMMAND})
endif()

get_property(private_hiredis TARGET holdfast_objects PROPERTY INTERFACE_SOURCES)
if(private_hiredis AND HF_TEST_REDIS AND SQLITE_FOUND)
  hf_test(NAME install-own-libraries SOURCES own_libraries.c DB redis)
endif()

find_program(HF_APT apt-get)
if(HF_APT)
  hf_test_command(NAME install-packages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/packages)
endif()
