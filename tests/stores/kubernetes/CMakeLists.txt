# All tests that need a kube-apiserver. Only `ctest -C kubernetes` sees them, as tests/stores/kubernetes/check-kubernetes runs it.
set(HF_TEST_CONFIGURATION kubernetes)

hf_test(NAME kubernetes-client SOURCES client.c INTERNAL DB kubernetes TIMEOUT 120)

hf_test_program(test_conformance-kubernetes SOURCES contract.c INTERNAL LIBS test_conformance)
set(conformance COMMAND with_store kubernetes $<TARGET_FILE:test_conformance-kubernetes> @URL@)
hf_test_command(NAME conformance-kubernetes ${conformance} TIMEOUT 900 ENV HF_LONG_CASES=no HF_ONE_KIND=yes)
hf_test_command(NAME conformance-kubernetes-long ${conformance} TIMEOUT 1800 LONG)

# The URL names nothing, as in a pod: with_store has set $KUBECONFIG.
set(api COMMAND with_store kubernetes $<TARGET_FILE:test_api> kubernetes:)
hf_test_command(NAME api-kubernetes ${api} loss queues operator once periods latches tokens TIMEOUT 600)
hf_test_command(NAME api-kubernetes-kinds ${api} basic names leases rw permits TIMEOUT 1800 LONG)
hf_test_command(NAME api-kubernetes-waiting ${api} waiting event_loop local_queue servers TIMEOUT 1800 LONG)
hf_test_command(NAME api-kubernetes-core ${api} input owners callbacks all process TIMEOUT 1800 LONG)
if(NOT HF_SANITIZE) # see tests/api/CMakeLists.txt
  hf_test_command(NAME api-kubernetes-rounds ${api} soak children TIMEOUT 1800 LONG)
endif()

foreach(name leases links swaps)
  hf_test(NAME kubernetes-${name} SOURCES ${name}.c lease_fixture.c INTERNAL LIBS test_conformance DB kubernetes
          TIMEOUT 400)
endforeach()

# --- The store as its users meet it ---
if(NOT HF_SANITIZE) # a sanitizer's library would have to be preloaded first
  set(skew --skew $<TARGET_FILE:test_skew>)
endif()
hf_test_command(NAME torture-kubernetes TIMEOUT 600
                COMMAND $<TARGET_FILE:torture> --on kubernetes --seconds 15 --processes 4 --lease 2500 --told 5000
                        --min-validity 50 --min-grants 10 ${skew})

if(HF_EXAMPLES)
  set(demo with_store kubernetes ${PROJECT_SOURCE_DIR}/tests/examples/run-demo $<TARGET_FILE:settlement> --store @URL@)
  hf_test_command(NAME settlement-demo-kubernetes COMMAND ${demo} TIMEOUT 900 LONG)
  hf_test_command(NAME settlement-demo-kubernetes-short COMMAND ${demo} TIMEOUT 600
                  ENV HF_REQUESTS=100 HF_INPUT=${PROJECT_SOURCE_DIR}/examples/settlement/requests.csv)
endif()

function(kubernetes_pytest name)
  string(REPLACE - _ file ${name})
  hf_test_command(NAME kubernetes-${name} ${ARGN} TIMEOUT 900
                  COMMAND with_store kubernetes ${HF_PYTHON} -B -m pytest -q -s -p no:cacheprovider
                          ${CMAKE_CURRENT_SOURCE_DIR}/test_${file}.py
                  ENV HOLDFAST=$<TARGET_FILE:holdfast_cli> HF_INTEROP_AGENT=$<TARGET_FILE:interop_agent>
                      PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/compat/interop)
endfunction()
if(HF_CLI)
  kubernetes_pytest(login)
  kubernetes_pytest(manifests)
  kubernetes_pytest(client-go)
  kubernetes_pytest(overload LONG)
  kubernetes_pytest(quota LONG)
  kubernetes_pytest(takeover LONG)
endif()
