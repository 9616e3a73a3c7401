hf_test(NAME unit-base SOURCES base.c INTERNAL)
hf_test(NAME unit-encodings SOURCES encodings.c INTERNAL)
hf_test(NAME unit-url SOURCES url.c INTERNAL)
hf_test(NAME unit-threads SOURCES threads.c INTERNAL)

# musl has only the strerror_r() of POSIX: without _GNU_SOURCE glibc offers the same one.
hf_test(NAME unit-error-posix SOURCES error_posix.c ../../src/base/error.c)
target_include_directories(test_unit-error-posix PRIVATE ${PROJECT_SOURCE_DIR}/src)
target_compile_options(test_unit-error-posix PRIVATE -U_GNU_SOURCE -D_POSIX_C_SOURCE=200809L)
