# Runs the examples and the code in README.md as a user would, and tests the parts of the settlement example.
set(examples ${PROJECT_BINARY_DIR}/examples)

# --- the small programs, on each store that they can run on ---
foreach(name mutex downgrade semaphore transfer lost once token epoll uv)
  if(NOT TARGET example_${name})
    continue()
  endif()
  hf_test_command(NAME example-${name}
                  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-example sqlite $<TARGET_FILE:example_${name}>)
  if(NOT name MATCHES "^(downgrade|lost|token)$") # those open two clients, which share nothing in memory
    hf_test_command(NAME example-${name}-memory
                    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-example memory $<TARGET_FILE:example_${name}>)
  endif()
endforeach()

if(TARGET example_prefork AND TARGET holdfast_cli AND NOT HF_SANITIZE)
  hf_test_command(NAME example-prefork
                  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-prefork $<TARGET_FILE:example_prefork>
                          $<TARGET_FILE:holdfast_cli>)
endif()

if(TARGET example_settle AND TARGET holdfast_cli)
  hf_test_command(NAME example-settle
                  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-settle $<TARGET_FILE:example_settle> $<TARGET_FILE:holdfast_cli>)
endif()

# --- README.md: its first shell lines are run. guide-c has its program in C ---
file(READ ${PROJECT_SOURCE_DIR}/README.md readme)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/README.md)
if(NOT readme MATCHES "\n```sh\n([^`]+)\n```\n")
  message(FATAL_ERROR "README.md has no example for the shell any more")
endif()
string(REPLACE "=sqlite: " "=$HOLDFAST_STORE " lines "${CMAKE_MATCH_1}") # the user's own file must stay as it is
file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/readme.sh CONTENT "${lines}\n" @ONLY)
if(TARGET holdfast_cli)
  hf_test_command(NAME readme-shell
                  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-readme-shell $<TARGET_FILE:holdfast_cli>
                          ${CMAKE_CURRENT_BINARY_DIR}/readme.sh)
endif()

# --- the manual: its commands are run, on the embedded store and on a server ---
if(TARGET holdfast_cli AND HF_TEST_REDIS)
  hf_test_command(NAME guide TIMEOUT 480
                  COMMAND with_store redis --durable
                          ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/run_guide.py $<TARGET_FILE:holdfast_cli>
                          ${PROJECT_SOURCE_DIR} @URL@)
endif()

# --- docs/guide/c.md: its programs are compiled by its own commands, which know no sanitizer ---
if(TARGET holdfast_cli AND SQLITE_FOUND AND HF_HAS_CXX AND NOT HF_SANITIZE)
  hf_test_command(NAME guide-c TIMEOUT 240 ENV CC=${CMAKE_C_COMPILER} CXX=${CMAKE_CXX_COMPILER}
                  COMMAND ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/run_guide.py $<TARGET_FILE:holdfast_cli>
                          ${PROJECT_SOURCE_DIR} sqlite: c $<TARGET_FILE:Holdfast::holdfast>)
endif()

# --- the promises of the recipes, which README.md lists ---
function(promises_test topic)
  hf_test_command(NAME guide-${topic} TIMEOUT 240 ${ARGN}
                  COMMAND ${HF_PYTHON} -B -m pytest -q -rP -p no:cacheprovider --basetemp=tmp
                          ${CMAKE_CURRENT_SOURCE_DIR}/test_${topic}.py
                  ENV HOLDFAST=$<TARGET_FILE:holdfast_cli> HF_LIBRARY=$<TARGET_FILE:Holdfast::holdfast>
                      HF_WITH_STORE=$<TARGET_FILE:with_store> CC=${CMAKE_C_COMPILER} CXX=${CMAKE_CXX_COMPILER})
endfunction()

if(TARGET holdfast_cli AND HF_TEST_REDIS AND SQLITE_FOUND)
  promises_test(scheduled_jobs)
  promises_test(shell_recipes)
  promises_test(sqlite_scripts)
  if(TEST guide-c)
    promises_test(c_programs)
    if(MARIADB_FOUND AND POSTGRES_FOUND)
      promises_test(c_databases)
    endif()
  endif()
  if(MARIADB_FOUND AND POSTGRES_FOUND)
    promises_test(large_fleet LONG)
  endif()
endif()

# --- docs/guide/recipes.md on each other store, if the variable `needs` is set. The gate runs it on PostgreSQL. ---
function(recipes_test store needs url)
  if(NOT TARGET holdfast_cli OR NOT ${needs})
    return()
  endif()
  if(NOT store STREQUAL sqlite)
    set(servers with_store ${store})
  endif()
  if(store STREQUAL postgresql)
    set(duration TIMEOUT 480)
  else()
    set(duration TIMEOUT 240 LONG)
  endif()
  hf_test_command(NAME guide-recipes-${store} ${duration}
                  COMMAND ${servers} ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/run_guide.py
                          $<TARGET_FILE:holdfast_cli> ${PROJECT_SOURCE_DIR} ${url} recipes)
endfunction()

recipes_test(sqlite SQLITE_FOUND sqlite:recipes.db)
recipes_test(redis-sentinel HF_TEST_REDIS @URL@)
recipes_test(redis-cluster HF_TEST_REDIS @URL@)
recipes_test(redlock HF_TEST_REDIS @URL@?durable=yes&fence=majority)
recipes_test(zookeeper ZOOKEEPER_LIB @URL@)
recipes_test(etcd HF_TEST_ETCD @URL@)
recipes_test(mysql MARIADB_FOUND @URL@)
recipes_test(postgresql POSTGRES_FOUND @URL@)
set(HF_TEST_CONFIGURATION kubernetes)
recipes_test(kubernetes KUBERNETES_FOUND @URL@)
unset(HF_TEST_CONFIGURATION)

# A sanitizer's library would have to be preloaded first, and a static program preloads nothing.
if(TARGET holdfast_cli AND SQLITE_FOUND AND NOT HF_SANITIZE AND NOT HF_STATIC)
  hf_test_command(NAME guide-scheduled-year TIMEOUT 1800 LONG
                  COMMAND ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/scheduled_year.py $<TARGET_FILE:holdfast_cli>
                          $<TARGET_FILE:test_skew> ${PROJECT_SOURCE_DIR})
endif()

# --- settlement ---
if(TARGET settlement)
  hf_test(NAME settlement-databases SOURCES databases.c LIBS settlement_parts)
  hf_test(NAME settlement-interleavings SOURCES interleavings.c LIBS settlement_parts TIMEOUT 300 LONG)
  add_executable(print_requests print_requests.c)
  target_link_libraries(print_requests PRIVATE settlement_parts)
  hf_test_command(NAME settlement-tables
                  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-tables $<TARGET_FILE:print_requests>)
  hf_test_command(NAME settlement-input
                  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-input $<TARGET_FILE:settlement-generate>
                          $<TARGET_FILE:settlement> ${PROJECT_SOURCE_DIR}/examples/settlement/requests.csv)
  hf_test_command(NAME settlement-demo TIMEOUT 300 LONG
                  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-demo $<TARGET_FILE:settlement>)
  set(requests ${PROJECT_SOURCE_DIR}/examples/settlement/requests.csv)
  hf_test_command(NAME settlement-demo-short TIMEOUT 120 ENV HF_REQUESTS=3 HF_INPUT=${requests}
                  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-demo $<TARGET_FILE:settlement>)
  hf_test_command(NAME settlement-demo-once TIMEOUT 120 ENV HF_REQUESTS=200 HF_INPUT=${requests}
                  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-demo $<TARGET_FILE:settlement> --once)
  if(HF_TEST_REDIS)
    hf_test_command(NAME settlement-demo-redis TIMEOUT 300 LONG
                    COMMAND with_store redis ${CMAKE_CURRENT_SOURCE_DIR}/run-demo $<TARGET_FILE:settlement> --store @URL@)
    hf_test_command(NAME settlement-without-fences
                    COMMAND with_store redlock --durable
                            sh -c "! \"$0\" --store \"$1?durable=yes\" 2>out && grep 'need a stamp' out"
                            $<TARGET_FILE:settlement> @URL@)
  endif()
  # On a database server: its locks, its orders and their versions in one database.
  foreach(db mysql postgresql)
    if((db STREQUAL mysql AND MARIADB_FOUND) OR (db STREQUAL postgresql AND POSTGRES_FOUND))
      hf_test_command(NAME settlement-demo-${db} TIMEOUT 300 LONG ENV HF_REQUESTS=600 HF_INPUT=${requests}
                      COMMAND with_store ${db} sh -c "\"$1\" \"$4\" && \"$2\" \"$3\" --store \"$4\"" sh
                              $<TARGET_FILE:test_settlement-databases> ${CMAKE_CURRENT_SOURCE_DIR}/run-demo
                              $<TARGET_FILE:settlement> @URL@)
    endif()
  endforeach()
endif()
