# The bare client uses the store's gRPC layer, and the server is that of the tests.
set(lib ${PROJECT_SOURCE_DIR}/tests/lib)
add_executable(bench_etcd main.c pair.c handoff.c ../common.c ${lib}/etcd_server.c ${lib}/proxy.c ${lib}/server.c)
target_include_directories(bench_etcd PRIVATE .. ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(bench_etcd PRIVATE holdfast_objects)
