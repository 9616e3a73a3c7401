# Code that the tests share, and its own tests.
find_program(HF_REDIS_SERVER redis-server)
pkg_check_modules(TEST_HIREDIS IMPORTED_TARGET GLOBAL hiredis)

add_library(test_filter OBJECT filter.c)
target_link_libraries(test_filter PUBLIC PkgConfig::CMOCKA)

add_library(test_support STATIC apitest.c certs.c child.c dbserver.c etcd_server.c kube_server.c loop_disk.c netbox.c
                                pgbouncer.c program.c proxy.c server.c zkserver.c)
target_include_directories(test_support PUBLIC ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(test_support PUBLIC PkgConfig::CMOCKA Threads::Threads)
hf_test(NAME lib-proxy SOURCES proxy_test.c)
hf_test(NAME lib-netbox-refused SOURCES netbox_refused_test.c)

if(SQLITE_FOUND)
  add_library(test_sqlite_blocker STATIC sqlite_blocker.c)
  target_link_libraries(test_sqlite_blocker PUBLIC test_support PkgConfig::SQLITE)
endif()

# It replaces malloc(), as a sanitizer does.
if(NOT HF_SANITIZE)
  add_library(test_out_of_memory OBJECT EXCLUDE_FROM_ALL out_of_memory.c failing_malloc.c)
  target_link_libraries(test_out_of_memory PUBLIC test_support)
endif()

add_executable(with_store with_store.c)
target_link_libraries(with_store PRIVATE test_support)

add_library(test_skew MODULE skew.c)

# The tests of the Redis store need its server beside its client library.
if(HF_REDIS_SERVER AND TEST_HIREDIS_FOUND)
  add_library(test_redis_server STATIC redis_server.c redis_set.c redis_sentinels.c redis_cluster.c
              ttl_watch.c)
  target_include_directories(test_redis_server PUBLIC ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(test_redis_server PUBLIC test_support PkgConfig::TEST_HIREDIS)
  target_link_libraries(with_store PRIVATE test_redis_server)
  target_compile_definitions(with_store PRIVATE HF_TEST_REDIS)
  hf_test(NAME lib-redis-server SOURCES redis_server_test.c LIBS test_redis_server)
  # Without network namespaces, the tests cut links with proxies.
  execute_process(COMMAND sh -c "PATH=$PATH:/usr/sbin:/sbin; (unshare -n true || unshare -rn true) && ip -V"
                  RESULT_VARIABLE no_networks OUTPUT_QUIET ERROR_QUIET)
  if(no_networks)
    message(STATUS "Tests: no network namespaces here (or no ip): links are cut by proxies")
  else()
    hf_test(NAME lib-netbox SOURCES netbox_test.c LIBS test_redis_server)
  endif()
  if(HF_SANITIZE) # a sanitizer's library would have to come first
    hf_test(NAME lib-redis-sets SOURCES redis_sets_test.c LIBS test_redis_server TIMEOUT 120)
  else()
    hf_test(NAME lib-redis-sets SOURCES redis_sets_test.c LIBS test_redis_server TIMEOUT 120
            ARGS $<TARGET_FILE:test_skew>)
  endif()
  hf_test_command(NAME lib-with-store
                  COMMAND with_store redlock expr @URL@?durable=yes :
                          "redlock://\\(127.0.0.1:[0-9]*,\\)\\{4\\}127.0.0.1:[0-9]*.durable=yes")

  # The other folders add their Redis tests if HF_TEST_REDIS is set.
  if(HIREDIS_FOUND AND OPENSSL_FOUND)
    set(HF_TEST_REDIS ON PARENT_SCOPE)
  endif()
endif()

# The other folders add their etcd tests if HF_TEST_ETCD is set.
find_program(HF_ETCD etcd)
find_program(HF_ETCDCTL etcdctl)
if(NGHTTP2_FOUND AND HF_ETCD AND HF_ETCDCTL)
  set(HF_TEST_ETCD ON PARENT_SCOPE)
endif()

if(MARIADB_FOUND OR POSTGRES_FOUND)
  hf_test_command(NAME lib-db-reports-a-failed-start COMMAND sh -c
                  "HF_MYSQLD=/nowhere/mysqld \"$1\" mysql true 2>&1 | grep 'mysqld.*No such file'" sh $<TARGET_FILE:with_store>)
endif()
# AppArmor lets the server use this folder, but not one under a home folder.
if(MARIADB_FOUND)
  hf_test_command(NAME lib-db-under-apparmor COMMAND with_store mysql sh -c
                  "port=\${0##*:} && mariadb --no-defaults --skip-ssl -h 127.0.0.1 -P \${port%/*} -u app -Ne \"$1\" | grep -x 1"
                  @URL@ "SELECT @@datadir LIKE '/var/tmp/%' AND @@tmpdir LIKE '/var/tmp/%'" TIMEOUT 120)
endif()
# As in a clone below /root, which PostgreSQL's user cannot enter.
if(POSTGRES_FOUND)
  hf_test_command(NAME lib-db-in-a-closed-folder COMMAND sh -c
                  "mkdir -p -m 700 closed && cd closed && exec \"$1\" postgresql true" sh $<TARGET_FILE:with_store>)
endif()
