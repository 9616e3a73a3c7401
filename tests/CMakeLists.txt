# The tests. base/, core/, jobs/, stores/ and cli/ mirror the source folders that they guard. The other folders are
# suites that run on every store, and lib/ is the code that tests share.
#
#   hf_test(NAME <name> SOURCES <files> [INTERNAL] [LIBS <libs>] [ARGS <args>] [DB <store>] [<options>])
#       A cmocka program, test_<name>, and the test that runs it. DB runs it by with_store, and passes its URL as the
#       first argument.
#
#   hf_test_program(<target> SOURCES <files> [INTERNAL] [LIBS <libs>])
#       The program alone. It sees the installed headers and tests/. With INTERNAL it sees src/ as well.
#
#   hf_test_command(NAME <name> COMMAND <command> [<options>])
#       Any command as a test.
#
#   <options>: [LONG] [GUARDS <source folders>] [TIMEOUT <seconds>] [ENV <A=B>...]
#
# A test has these labels, by which `make check T=<label>` selects it: its folder ("redis/pubsub"), the folders in GUARDS,
# and its tier. The tier is the first word of its name ("unit"). The target tests-<tier> builds the programs of a tier.
#
# One more label says when a test runs. `make test` runs those with "short", which HF_SHORT_TESTS names below. The gate
# adds those with "medium", which is the default. LONG gives the label "long", and leaves a test to `make test-all`. So
# does "repetition" among the GUARDS, which is for cases that other tests run on another store or with fewer callers,
# and so does "settled", which HF_SETTLED_TESTS gives. But the gate runs a settled test if its folder has changed since
# the last release. Unlike the long tests, these two kinds also run under the sanitizers. If a folder sets
# HF_TEST_CONFIGURATION, only `ctest -C <that name>` sees its tests.
#
# Each test runs in its own folder below the build folder (HF_TEST_DIR), and leaves files nowhere else. Its
# $HOLDFAST_STORE and its state directory are there too, because root's default store cannot be moved. The default timeout
# is 60 s. A sanitizer multiplies each timeout by four.
hf_need_module(CMOCKA cmocka libcmocka-dev)

# cmocka 2 deprecates assert_in_range(), but cmocka 1 does not have its replacement.
if(CMOCKA_VERSION VERSION_GREATER_EQUAL 2)
  target_compile_definitions(PkgConfig::CMOCKA INTERFACE CMOCKA_DISABLE_DEPRECATION_WARNINGS)
endif()

# Optimising the tests' own code takes more time than it saves. The library under test is optimised as usual.
add_compile_options(-O0)

set(HF_SANITIZER_ENV
    "ASAN_OPTIONS=abort_on_error=0:detect_leaks=1:detect_stack_use_after_return=1:strict_string_checks=1"
    "LSAN_OPTIONS=suppressions='${CMAKE_CURRENT_SOURCE_DIR}/lib/leaks.supp':print_suppressions=0"
    "UBSAN_OPTIONS=print_stacktrace=1:halt_on_error=1"
    "TSAN_OPTIONS=halt_on_error=0:exitcode=66:second_deadlock_stack=1")

# Linux shares the processors between sessions, and each backend of PostgreSQL is a session. In one session, all
# tests would get the share of one backend, and a test with 500 threads would take most of that.
find_program(HF_SETPRIV setpriv)
if(HF_SETPRIV AND NOT CMAKE_CROSSCOMPILING_EMULATOR)
  # When ctest is interrupted, timeout passes the signal on to the test's process group. It sets no limit.
  set(HF_OWN_SESSION ${HF_SETPRIV} --pdeathsig TERM setsid --wait timeout 0)
endif()

# Patterns for whole names. Each store must be among them, on a real server.
set(HF_SHORT_TESTS
    "(unit|timeline|fuzz|lib|example|readme|install|python)-.*"
    "guide(-c)?"
    "conformance-(common-.*|memory|example|sqlite|redis|redlock|zookeeper|etcd|mysql|postgresql)"
    "torture-redis-(sentinel|cluster)"
    "guards-(file|sqlite|redis|mysql|postgresql)"
    "stored-.*sqlite" "stored-.*redis"
    "api-(memory|sqlite)-.*"
    "cli-(admin|exit_codes|once|loss|serve|tokens|run_options|every)")
list(JOIN HF_SHORT_TESTS "|" HF_SHORT_TESTS)

# Costly tests of code that seldom changes. scripts/suites/settled-pattern selects them by the store in their names, or by
# their tier.
set(HF_SETTLED_TESTS
    "api-(memory|sqlite|redis)-(children|soak)"
    "cli-(days|descendants|kill|leaders|leftovers|nested_readers|passwords|redis_failures|self_test|terminal|watching)"
    "cli-(many-marks-sqlite|monitor-screen)"
    "etcd-(cluster|disk|overdue|security)"
    "faults-.*-(clock|long-queue|quiet-logs)"
    "faults-(mysql|postgresql)-(crowd|freeze|hosts|hot-name|operation|sharing)"
    "faults-redis-(acl|failover-.*|hostile|scripts|server-states|switches-.*|tls|waiting)"
    "guards-pgbouncer-lock"
    "pasted-urls-(mysql|postgresql)"
    "torture-(zookeeper|etcd|mysql|postgresql|redlock.*|.*-stalls)"
    "zookeeper-(command|faults|firewall|follower|limits|nodes|recovery|refusals|tls)")

function(hf_test_command)
  cmake_parse_arguments(PARSE_ARGV 0 T "LONG" "NAME;TIMEOUT" "COMMAND;GUARDS;ENV")
  if(NOT T_NAME OR NOT T_COMMAND OR T_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "hf_test_command: NAME or COMMAND is missing, or not known: ${T_UNPARSED_ARGUMENTS}")
  endif()
  if(NOT T_TIMEOUT)
    set(T_TIMEOUT 60)
  endif()
  math(EXPR T_TIMEOUT "3 * ${T_TIMEOUT}") # other tests and stages share the processors
  if(HF_SANITIZE)
    math(EXPR T_TIMEOUT "4 * ${T_TIMEOUT}")
  endif()
  if(T_LONG)
    list(APPEND T_GUARDS long)
  endif()
  if(T_NAME MATCHES "^(${HF_SHORT_TESTS})$" AND NOT T_NAME MATCHES "-(children|soak)$" AND NOT "long" IN_LIST T_GUARDS)
    list(APPEND T_GUARDS short)
  elseif(NOT "long" IN_LIST T_GUARDS AND NOT "repetition" IN_LIST T_GUARDS)
    set(label medium)
    foreach(pattern IN LISTS HF_SETTLED_TESTS) # one pattern for all would have too many groups for CMake
      if(T_NAME MATCHES "^${pattern}$")
        set(label settled)
      endif()
    endforeach()
    list(APPEND T_GUARDS ${label})
  endif()
  string(REGEX MATCH "^[a-z]+" tier ${T_NAME})
  file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR}/tests ${CMAKE_CURRENT_SOURCE_DIR})
  string(REGEX REPLACE "^(cli|clients|compat|core|faults|shipping|stores)/" "" folder ${folder})
  set(dir ${PROJECT_BINARY_DIR}/run/${T_NAME}) # short, since the path of a Unix socket has 107 bytes at most
  file(MAKE_DIRECTORY ${dir})

  list(GET T_COMMAND 0 program)
  if(HF_OWN_SESSION AND TARGET ${program})
    string(REGEX REPLACE "^[^;]+(.*)$" "$<TARGET_FILE:${program}>\\1" T_COMMAND "${T_COMMAND}")
  endif()
  add_test(NAME ${T_NAME} COMMAND ${HF_OWN_SESSION} ${T_COMMAND} WORKING_DIRECTORY ${dir}
           CONFIGURATIONS ${HF_TEST_CONFIGURATION})
  set_tests_properties(
    ${T_NAME} PROPERTIES
    LABELS "${tier};${folder};${T_GUARDS}"
    TIMEOUT ${T_TIMEOUT}
    COST ${T_TIMEOUT} # long tests start first, so that none runs alone at the end
    ENVIRONMENT "HF_TEST_DIR=${dir};${HF_SANITIZER_ENV};${T_ENV}"
    ENVIRONMENT_MODIFICATION "HOLDFAST_STORE=set:sqlite://${dir}/default.db;HOLDFAST_TRACE=unset:")
endfunction()

function(hf_test_program target)
  cmake_parse_arguments(PARSE_ARGV 1 T "INTERNAL" "" "SOURCES;LIBS")
  add_executable(${target} ${T_SOURCES})
  target_link_libraries(${target} PRIVATE test_filter ${T_LIBS} test_support)
  if(T_INTERNAL)
    target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/src)
    target_link_libraries(${target} PRIVATE holdfast_objects)
  else()
    target_link_libraries(${target} PRIVATE Holdfast::holdfast)
  endif()
endfunction()

function(hf_test)
  cmake_parse_arguments(PARSE_ARGV 0 T "INTERNAL;LONG" "NAME;TIMEOUT;DB" "SOURCES;LIBS;GUARDS;ENV;ARGS")
  if(NOT T_NAME OR NOT T_SOURCES OR T_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "hf_test: NAME or SOURCES is missing, or not known: ${T_UNPARSED_ARGUMENTS}")
  endif()
  set(internal)
  if(T_INTERNAL)
    set(internal INTERNAL)
  endif()
  hf_test_program(test_${T_NAME} SOURCES ${T_SOURCES} ${internal} LIBS ${T_LIBS})

  string(REGEX MATCH "^[a-z]+" tier ${T_NAME})
  if(NOT TARGET tests-${tier})
    add_custom_target(tests-${tier})
  endif()
  add_dependencies(tests-${tier} test_${T_NAME})

  if(T_DB)
    set(command with_store ${T_DB} $<TARGET_FILE:test_${T_NAME}> @URL@)
  else()
    set(command test_${T_NAME})
  endif()
  if(T_LONG)
    list(APPEND T_GUARDS long)
  endif()
  hf_test_command(NAME ${T_NAME} COMMAND ${command} ${T_ARGS} GUARDS ${T_GUARDS} TIMEOUT "${T_TIMEOUT}" ENV ${T_ENV})
endfunction()

# The system's Python comes first: it has the system's pytest and redis packages.
find_program(HF_PYTHON NAMES python3 PATHS /usr/bin NO_DEFAULT_PATH)
find_program(HF_PYTHON NAMES python3 REQUIRED)

# scripts/install-packages leaves MariaDB's server out on a machine that has MySQL's.
find_program(HF_MARIADBD mariadbd PATHS /usr/sbin NO_CMAKE_FIND_ROOT_PATH)
if(MARIADB_FOUND AND NOT HF_MARIADBD)
  message(STATUS "The tests of the MySQL store are left out, because they need the package mariadb-server")
  set(MARIADB_FOUND OFF)
endif()

foreach(folder lib stores/conformance base core core/timeline jobs stores api faults/torture faults/once guards
               compat/interop compat/stored cli cli/monitor clients/python examples shipping/install faults/matrix
               faults/sweep faults/fuzz clients/spring clients/transactions/c site)
  add_subdirectory(${folder})
endforeach()
