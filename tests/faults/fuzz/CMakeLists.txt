# Fuzz targets. Each is one function that takes bytes, and is built into two programs:
#
#   fuzz_<target>     a regular test for any compiler. It replays each file of corpus/<target>, seeded mutations of
#                     those files, and random inputs.
#   libfuzz_<target>  a coverage-guided fuzzer (clang's libFuzzer, preset "fuzz"). Run it manually or through
#                     .ci/run: libfuzz_url -max_total_time=20 NEW_CORPUS tests/faults/fuzz/corpus/url
string(FIND "${HF_SANITIZE}" "fuzzer-no-link" HF_FUZZER)

function(hf_fuzz name mutations)
  cmake_parse_arguments(PARSE_ARGV 2 T "" "" "LIBS;SOURCES")
  foreach(prefix fuzz libfuzz)
    if(prefix STREQUAL "fuzz")
      add_executable(fuzz_${name} ${name}.c replay.c ${T_SOURCES})
    elseif(HF_FUZZER GREATER -1)
      add_executable(libfuzz_${name} ${name}.c ${T_SOURCES})
      target_link_options(libfuzz_${name} PRIVATE -fsanitize=fuzzer)
    else()
      continue()
    endif()
    target_include_directories(${prefix}_${name} PRIVATE ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/tests)
    target_link_libraries(${prefix}_${name} PRIVATE ${T_LIBS} Threads::Threads)
  endforeach()
  hf_test_command(NAME fuzz-${name} COMMAND fuzz_${name} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name} ${mutations} 1)
endfunction()

hf_fuzz(url 2000 LIBS holdfast_objects)
hf_fuzz(name 2000 LIBS holdfast_objects)
hf_fuzz(zone 2000 LIBS holdfast_objects)
hf_fuzz(cron 2000 LIBS holdfast_objects)
hf_fuzz(api 300 LIBS Holdfast::holdfast)
if(HIREDIS_FOUND AND OPENSSL_FOUND)
  hf_fuzz(replies 300 LIBS holdfast_objects)
endif()
if(HF_ZOOKEEPER)
  hf_fuzz(nodes 2000 LIBS holdfast_objects)
  hf_fuzz(zookeeper 2000 LIBS holdfast_objects)
endif()
if(NGHTTP2_FOUND)
  hf_fuzz(etcd 500 LIBS holdfast_objects)
endif()
if(KUBERNETES_FOUND)
  hf_fuzz(kubeconfig 2000 LIBS holdfast_objects)
  hf_fuzz(lease 2000 LIBS holdfast_objects)
endif()
if(SQLITE_FOUND AND MARIADB_FOUND AND POSTGRES_FOUND)
  hf_fuzz(rows 2000 LIBS holdfast_objects)
endif()

# The command's parsers and formatters, without the code that starts processes.
set(HF_FUZZ_LINE admin/admin.c run/options/options.c common/duration.c common/exit.c common/help.c common/holder.c
                 common/container.c common/option.c common/secret.c common/store.c common/text.c)
list(TRANSFORM HF_FUZZ_LINE PREPEND ${PROJECT_SOURCE_DIR}/cli/)
hf_fuzz(line 2000 LIBS Holdfast::holdfast SOURCES ${HF_FUZZ_LINE})
hf_fuzz(schedule 1000 LIBS Holdfast::holdfast
        SOURCES ${PROJECT_SOURCE_DIR}/cli/common/schedule.c ${PROJECT_SOURCE_DIR}/cli/common/text.c)
pkg_check_modules(JANSSON QUIET IMPORTED_TARGET GLOBAL jansson>=2.11)
if(JANSSON_FOUND)
  hf_fuzz(serve 2000 LIBS Holdfast::holdfast PkgConfig::JANSSON
          SOURCES ${PROJECT_SOURCE_DIR}/cli/serve/input.c ${PROJECT_SOURCE_DIR}/cli/serve/request.c)
endif()
foreach(target fuzz_line libfuzz_line fuzz_schedule libfuzz_schedule fuzz_serve libfuzz_serve)
  if(TARGET ${target})
    target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/cli)
  endif()
endforeach()
