# The contract of <holdfast/store.h> as a suite. Each store runs it from contract.c in its folder below tests/stores.
add_library(test_conformance STATIC party.c operations.c short_lease.c run.c attempt.c release.c renew.c queue.c
                                    kinds.c admin.c notifications.c threads.c marks.c detach.c)
target_include_directories(test_conformance PRIVATE ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(test_conformance PUBLIC test_support)

# hf_conformance_test(<store> <command> [<options of hf_test_command>])
# For a store on which the long cases take seconds: they are a long test of their own.
function(hf_conformance_test store)
  hf_test_command(NAME conformance-${store} COMMAND ${ARGN} ENV HF_LONG_CASES=no)
  hf_test_command(NAME conformance-${store}-long COMMAND ${ARGN} ENV HF_LONG_CASES=only LONG)
endfunction()
