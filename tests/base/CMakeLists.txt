hf_test(NAME unit-base SOURCES base.c INTERNAL)
hf_test(NAME unit-blocking SOURCES blocking.c INTERNAL)
hf_test(NAME unit-encodings SOURCES encodings.c INTERNAL)
hf_test(NAME unit-fork-gate SOURCES fork_gate.c INTERNAL)
hf_test(NAME unit-os SOURCES os.c INTERNAL)
hf_test(NAME unit-redact SOURCES redact.c)
hf_test(NAME unit-resolve SOURCES resolve.c INTERNAL)
hf_test(NAME unit-url SOURCES url.c INTERNAL)
hf_test(NAME unit-threads SOURCES threads.c INTERNAL)

# musl has only the strerror_r() of POSIX: without _GNU_SOURCE glibc offers the same one.
hf_test(NAME unit-error-posix SOURCES error_posix.c ../../src/base/error.c ../../src/base/redact.c)
target_include_directories(test_unit-error-posix PRIVATE ${PROJECT_SOURCE_DIR}/src)
target_compile_options(test_unit-error-posix PRIVATE -U_GNU_SOURCE -D_POSIX_C_SOURCE=200809L)

# The program must not link the library, which would keep it loaded.
if(NOT HF_STATIC)
  add_executable(test_dlclose dlclose.c)
  target_include_directories(test_dlclose PRIVATE ${PROJECT_SOURCE_DIR}/include)
  target_link_libraries(test_dlclose PRIVATE Threads::Threads ${CMAKE_DL_LIBS})
  add_dependencies(test_dlclose holdfast)
  hf_test_command(NAME faults-dlclose COMMAND test_dlclose $<TARGET_FILE:holdfast>)
endif()
