# The torture test, for every store: it injects faults into processes and servers, and checks the workers' log for
# violations. The checker has its own tests.
hf_test(NAME torture-checker SOURCES checker_test.c checker.c record.c)

add_executable(torture torture.c run.c coordinator.c schedule.c nemesis.c processes.c final_checks.c report.c worker.c
               programs.c rounds.c grant.c library.c names.c guarded.c record.c checker.c fixtures/registry.c)
target_include_directories(torture PRIVATE ${PROJECT_SOURCE_DIR}/tests . ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(torture PRIVATE test_support Holdfast::holdfast ${CMAKE_DL_LIBS})

# The sources of the fixture "redis-cluster" are in fixtures/ and define `const fixture fixture_redis_cluster`
# (fixture.h). Several fixtures may name the same sources and libraries.
set(FIXTURES)
function(torture_fixture)
  cmake_parse_arguments(PARSE_ARGV 0 B "" "NAME" "SOURCES;LIBS")
  string(REPLACE "-" "_" name ${B_NAME})
  list(TRANSFORM B_SOURCES PREPEND fixtures/)
  target_sources(torture PRIVATE ${B_SOURCES})
  target_link_libraries(torture PRIVATE ${B_LIBS})
  set(FIXTURES ${FIXTURES} "FIXTURE(${name})\n" PARENT_SCOPE)
endfunction()

torture_fixture(NAME memory SOURCES memory.c)
pkg_check_modules(SQLITE3 REQUIRED IMPORTED_TARGET sqlite3)
torture_fixture(NAME sqlite SOURCES sqlite.c LIBS PkgConfig::SQLITE3)
if(HF_TEST_REDIS)
  set(SERVERS_LIBS test_redis_server)
  torture_fixture(NAME redis SOURCES redis.c network.c LIBS ${SERVERS_LIBS})
  torture_fixture(NAME redis-sentinel SOURCES redis_sentinel.c LIBS ${SERVERS_LIBS})
  torture_fixture(NAME redis-cluster SOURCES redis_cluster.c LIBS ${SERVERS_LIBS})
  torture_fixture(NAME redlock SOURCES redlock.c redlock_links.c redlock_inspect.c LIBS ${SERVERS_LIBS})
endif()
if(ZOOKEEPER_LIB)
  torture_fixture(NAME zookeeper SOURCES zookeeper.c zookeeper_routes.c ../../../lib/zkraw.c LIBS ${ZOOKEEPER_LIB})
endif()
if(HF_TEST_ETCD)
  torture_fixture(NAME etcd SOURCES etcd.c)
endif()
if(KUBERNETES_FOUND) # its short run is in tests/stores/kubernetes
  torture_fixture(NAME kubernetes SOURCES kubernetes.c)
endif()

foreach(db mysql postgresql)
  if((db STREQUAL mysql AND MARIADB_FOUND) OR (db STREQUAL postgresql AND POSTGRES_FOUND))
    torture_fixture(NAME ${db} SOURCES database.c network.c)
  endif()
endforeach()

list(JOIN FIXTURES "" FIXTURES)
file(CONFIGURE OUTPUT fixtures_built.h CONTENT "@FIXTURES@" @ONLY)

# Short runs; `make faults T=torture` does the long ones. These share the machine with other tests, so they get a wide
# slack.
#   torture_test(<name> <seconds> <options of torture> [GUARDS <source folders>])
function(torture_test name seconds)
  hf_test_command(NAME torture-${name} COMMAND torture --seconds ${seconds} --told 2000 --min-validity 50 ${ARGN}
                  TIMEOUT 240)
endfunction()
hf_test_command(NAME torture-replays COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/replays $<TARGET_FILE:torture>)
torture_test(memory 3 --on memory --threads 2 --min-grants 30 GUARDS core memory)
torture_test(memory-stalls 6 --on memory --threads 4 --lease 1500 --stall 100 --min-grants 30 GUARDS core memory)
set(stall_options --lease 30000 --stall 5000 --threads 2 --min-grants 100)
torture_test(sqlite-stalls 7 --on sqlite ${stall_options} GUARDS core sqlite)
torture_test(sqlite 6 --on sqlite --processes 8 --lease 500 --min-grants 30 GUARDS core sqlite)
torture_test(sqlite-threads 4 --on sqlite --processes 3 --threads 4 --lease 500 --min-grants 30 GUARDS core sqlite)
torture_test(sqlite-busy 5 --on sqlite --processes 8 --busy --lease 300 --min-grants 30 GUARDS core sqlite)
torture_test(user 3 --store sqlite:user.db --processes 4 --lease 500 --min-grants 20 GUARDS core sqlite)
torture_test(control 3 --on sqlite --control --processes 6 --lease 500)
if(HF_TEST_REDIS)
  set(redis_folders redis/locks redis/pubsub redis/connection)
  torture_test(redis 7 --on redis --processes 6 --min-grants 30 GUARDS ${redis_folders})
  torture_test(redis-stalls 7 --on redis --processes 8 ${stall_options} GUARDS ${redis_folders})
  torture_test(redis-threads 5 --on redis --variant no-restarts --processes 3 --threads 4 --min-grants 30
               GUARDS ${redis_folders})
  torture_test(redis-sentinel 8 --on redis-sentinel --only process-kill,process-stop,master-kill,sentinel-stop
               --processes 4 --threads 2 --min-grants 20 GUARDS redis/sentinel)
  torture_test(redis-cluster 8 --on redis-cluster --processes 4 --threads 2 --min-grants 20 GUARDS redis/routing)
  if(HF_SANITIZE) # the servers cannot preload a sanitized module: the sanitizer's runtime would have to load first
    set(SKEW)
  else()
    set(SKEW --skew $<TARGET_FILE:test_skew>)
  endif()
  torture_test(redlock 8 --on redlock ${SKEW} --processes 8 --min-grants 20 GUARDS redlock)
  torture_test(redlock-fences 6 --on redlock --variant fences --processes 6 GUARDS redlock)
  torture_test(redlock-breaks 7 --on redlock --variant forget --only flush,process-stop --must-break --processes 8
               --threads 3 GUARDS redlock LONG)
endif()
set(database_options --processes 4 --threads 2 --lease 2500 --min-grants 30)
if(MARIADB_FOUND)
  torture_test(mysql 8 --on mysql ${database_options} GUARDS mysql database)
endif()
if(POSTGRES_FOUND)
  torture_test(postgresql 8 --on postgresql ${database_options} GUARDS postgres postgresql database)
endif()
if(ZOOKEEPER_LIB)
  torture_test(zookeeper 8 --on zookeeper --processes 6 --lease 2500 --min-grants 30 GUARDS zookeeper)
  set_tests_properties(torture-zookeeper PROPERTIES PROCESSORS 4) # three JVMs, which restart, have one share
endif()
if(HF_TEST_ETCD)
  torture_test(etcd 8 --on etcd --processes 4 --lease 2500 --min-grants 10 GUARDS etcd)
endif()

set(commands ${CMAKE_CURRENT_SOURCE_DIR}/commands)
hf_test_command(NAME torture-commands-judge
                COMMAND ${HF_PYTHON} -B -m pytest -q -p no:cacheprovider ${commands}/test_judge.py)
if(HF_CLI AND HF_TEST_REDIS)
  hf_test_command(NAME torture-commands TIMEOUT 400 LONG
                  COMMAND ${HF_PYTHON} -B ${commands}/run ${PROJECT_BINARY_DIR} sqlite redis --jobs 2)
endif()
