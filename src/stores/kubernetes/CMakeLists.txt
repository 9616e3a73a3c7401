# The Kubernetes store. libcurl provides HTTP, jansson JSON, and libyaml reads kubeconfig files.
target_sources(holdfast_objects PRIVATE client/check.c client/client.c client/document.c client/errors.c
                                        client/exchange.c client/http.c client/kubeconfig.c
                                        client/login.c client/plugin.c client/rights.c client/target.c client/watch.c)
target_sources(holdfast_objects PRIVATE lease/calls.c lease/object.c lease/sweeper.c kubernetes.c)

set_property(SOURCE ../registry.c TARGET_DIRECTORY holdfast_objects APPEND PROPERTY COMPILE_DEFINITIONS
                                                                                   HF_STORE_KUBERNETES)
target_link_libraries(holdfast_objects PUBLIC PkgConfig::KUBERNETES)
set_property(GLOBAL APPEND PROPERTY HF_PC_REQUIRES libcurl jansson yaml-0.1)
