# Tests of hf_metrics(), holdfast metrics, holdfast top and --metrics-dir. They use the fixtures of tests/cli.
# Those that need Prometheus, a large store or all servers are not listed here; the script `run` starts them.
hf_test(NAME api-metrics SOURCES client.c GUARDS core)
hf_test(NAME unit-metrics-text SOURCES text.c INTERNAL GUARDS core)
target_link_options(test_unit-metrics-text PRIVATE LINKER:--wrap=hf_stats,--wrap=hf_prefix_stats,--wrap=hf_process_stats)
pkg_check_modules(VECTORS_JSON IMPORTED_TARGET jansson)
if(VECTORS_JSON_FOUND)
  hf_test(NAME api-process-metrics SOURCES process.c LIBS PkgConfig::VECTORS_JSON GUARDS core
          ARGS ${PROJECT_SOURCE_DIR}/tests/clients/vectors/prefixes.json)
endif()

if(NOT HF_CLI OR NOT HF_EXAMPLES)
  return()
endif()
set(parts jobs metrics runs top)
if(HF_TEST_REDIS)
  list(APPEND parts redis)
endif()
if(NOT TARGET PkgConfig::NCURSES)
  list(APPEND parts no_screen)
elseif(HF_TEST_REDIS)
  list(APPEND parts screen)
endif()
foreach(part ${parts})
  hf_test_command(
    NAME cli-monitor-${part}
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${PROJECT_BINARY_DIR} ${part}
    GUARDS cli
    TIMEOUT 240
    ENV HF_TEST_PYTHON=${HF_PYTHON})
endforeach()
