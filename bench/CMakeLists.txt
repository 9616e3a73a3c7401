# Benchmarks: programs that print tables (--full for the figures that take minutes).
hf_need_module(SQLITE3 sqlite3 libsqlite3-dev)
add_executable(holdfast_bench main.c common.c table.c sqlite.c reentry.c handoff.c waiters.c many.c)
set_target_properties(holdfast_bench PROPERTIES OUTPUT_NAME bench)
target_link_libraries(holdfast_bench PRIVATE Holdfast::holdfast PkgConfig::SQLITE3 Threads::Threads)

# The Redis store beside a bare hiredis client, on servers that the benchmark starts as the tests do.
pkg_check_modules(BENCH_HIREDIS IMPORTED_TARGET hiredis)
if(BENCH_HIREDIS_FOUND)
  add_executable(bench-redis main.c common.c redis/table.c redis/capture.c redis/pair.c redis/threads.c redis/turns.c
                             redis/handoff.c redis/idle.c redis/redlock.c redis/server_time.c
                             ${PROJECT_SOURCE_DIR}/tests/lib/redis_server.c
                             ${PROJECT_SOURCE_DIR}/tests/lib/server.c)
  target_include_directories(bench-redis PRIVATE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/redis
                                                 ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(bench-redis PRIVATE Holdfast::holdfast PkgConfig::BENCH_HIREDIS Threads::Threads)
endif()

# Of its own, since it starts a server, and has Curator beside it.
if(ZOOKEEPER_LIB)
  add_executable(bench_zookeeper zookeeper.c ${PROJECT_SOURCE_DIR}/tests/lib/zkserver.c
                                 ${PROJECT_SOURCE_DIR}/tests/lib/server.c)
  target_include_directories(bench_zookeeper PRIVATE ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/tests/lib)
  target_compile_definitions(bench_zookeeper PRIVATE HF_PEER="${PROJECT_SOURCE_DIR}/tests/stores/zookeeper/Peer.java")
  target_link_libraries(bench_zookeeper PRIVATE Holdfast::holdfast ${ZOOKEEPER_LIB} Threads::Threads)
endif()

# The databases beside their bare client libraries: with_store mysql --durable bench_mysql @URL@ does it on a private server.
foreach(db mysql postgresql)
  if((db STREQUAL mysql AND MARIADB_FOUND) OR (db STREQUAL postgresql AND POSTGRES_FOUND))
    add_executable(bench_${db} database.c bare_${db}.c)
    target_link_libraries(bench_${db} PRIVATE Holdfast::holdfast Threads::Threads
                                              PkgConfig::$<IF:$<STREQUAL:${db},mysql>,MARIADB,POSTGRES>)
  endif()
endforeach()

if(NGHTTP2_FOUND)
  add_subdirectory(etcd)
endif()
add_subdirectory(peers)
