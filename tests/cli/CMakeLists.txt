# Tests of the command. The pytest programs (Debian's python3-pytest) run it as real processes.
set(cli ${PROJECT_SOURCE_DIR}/cli)
hf_test(NAME cli-units SOURCES units.c ${cli}/admin/loopback.c ${cli}/common/duration.c ${cli}/common/text.c
  ${cli}/common/secret.c)
target_include_directories(test_cli-units PRIVATE ${cli} ${PROJECT_SOURCE_DIR}/src)
hf_test(NAME cli-guardian SOURCES guardian.c
  ${cli}/run/guardian/command.c ${cli}/run/guardian/guardian.c ${cli}/run/guardian/guardian_loop.c
  ${cli}/run/guardian/hook.c ${cli}/run/guardian/lifeline.c ${cli}/run/guardian/requests.c
  ${cli}/run/guardian/witness.c
  ${cli}/run/process/helper.c ${cli}/run/process/job.c ${cli}/run/process/members.c
  ${cli}/run/process/process.c ${cli}/run/process/signals.c)
target_include_directories(test_cli-guardian PRIVATE ${cli} ${PROJECT_SOURCE_DIR}/src)
target_link_options(test_cli-guardian PRIVATE -Wl,--wrap=setpgid,--wrap=waitpid)

if(NOT HF_CLI)
  return()
endif()

set(pytest ${HF_PYTHON} -B -m pytest -q -rA -s -p no:cacheprovider)
set(env HOLDFAST=$<TARGET_FILE:holdfast_cli> HF_TEST_PYTHON=${HF_PYTHON})
set(parts exit_codes kill loss terminal admin once every tokens stamps run_options times named_store hosts
          periods leaders descendants nested_readers store_file force paused_waiter leftovers notify forget local_file
          job_requests)
if(JANSSON_FOUND)
  list(APPEND parts serve self_test)
endif()
if(HF_TEST_REDIS)
  list(APPEND parts redis redis_doctor redis_failures redis_refusals opening)
  if(serve IN_LIST parts)
    list(APPEND parts serve_outages)
  endif()
endif()
foreach(part ${parts})
  hf_test_command(NAME cli-${part} COMMAND ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/test_${part}.py TIMEOUT 240 ENV ${env})
endforeach()
hf_test_command(NAME cli-bench COMMAND ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/test_bench.py TIMEOUT 240 ENV ${env} LONG)
if(MARIADB_FOUND)
  hf_test_command(NAME cli-mysql-socket COMMAND ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/test_mysql_socket.py
                  TIMEOUT 240 ENV ${env} LONG)
endif()

# A static program has no Kerberos or LDAP, and Python cannot load a library that has a sanitizer.
if(MARIADB_FOUND AND POSTGRES_FOUND AND NOT HF_SANITIZE AND NOT HF_STATIC)
  hf_test_command(NAME cli-blocked-logins COMMAND ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/test_blocked_logins.py
                  TIMEOUT 240 ENV ${env} HF_LIBRARY=$<TARGET_FILE:holdfast>)
endif()

foreach(store redis:HF_TEST_REDIS mysql:MARIADB_FOUND postgresql:POSTGRES_FOUND)
  string(REGEX MATCH "(.*):(.*)" store ${store})
  if(${CMAKE_MATCH_2})
    hf_test_command(NAME cli-driver-urls-${CMAKE_MATCH_1}
                    COMMAND with_store ${CMAKE_MATCH_1} env HF_STORE=@URL@ ${pytest}
                            ${CMAKE_CURRENT_SOURCE_DIR}/test_driver_urls.py TIMEOUT 240 ENV ${env})
  endif()
endforeach()

set(passwords ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/test_passwords.py)
set(empty_password ${CMAKE_CURRENT_SOURCE_DIR}/test_passwords.py::test_an_empty_password_means_none)
hf_test_command(NAME cli-passwords COMMAND ${passwords} TIMEOUT 240 ENV ${env})
foreach(store redis:HF_TEST_REDIS mysql:MARIADB_FOUND postgresql:POSTGRES_FOUND etcd:HF_TEST_ETCD
              zookeeper:ZOOKEEPER_LIB)
  string(REGEX MATCH "(.*):(.*)" store ${store})
  if(${CMAKE_MATCH_2})
    hf_test_command(NAME cli-passwords-${CMAKE_MATCH_1}
                    COMMAND with_store ${CMAKE_MATCH_1} env HF_STORE=@URL@ ${passwords}::test_a_wrong_separator ${empty_password}
                    TIMEOUT 240 ENV ${env} LONG)
  endif()
endforeach()

set(sound_store ${CMAKE_CURRENT_SOURCE_DIR}/test_self_test.py::test_a_sound_store_passes_and_keeps_no_lock_or_job)
foreach(store redis:HF_TEST_REDIS postgresql:POSTGRES_FOUND)
  string(REGEX MATCH "(.*):(.*)" store ${store})
  if(${CMAKE_MATCH_2} AND JANSSON_FOUND)
    hf_test_command(NAME cli-self-test-${CMAKE_MATCH_1}
                    COMMAND with_store ${CMAKE_MATCH_1} env HF_STORE=@URL@ ${pytest} ${sound_store}
                    TIMEOUT 240 ENV ${env} LONG)
  endif()
endforeach()

set(many_marks ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/test_many_marks.py TIMEOUT 400 ENV ${env})
hf_test_command(NAME cli-many-marks-sqlite COMMAND ${many_marks})
foreach(store redis:HF_TEST_REDIS mysql:MARIADB_FOUND postgresql:POSTGRES_FOUND etcd:HF_TEST_ETCD
              zookeeper:ZOOKEEPER_LIB)
  string(REGEX MATCH "(.*):(.*)" store ${store})
  if(${CMAKE_MATCH_2})
    hf_test_command(NAME cli-many-marks-${CMAKE_MATCH_1}
                    COMMAND with_store ${CMAKE_MATCH_1} env HF_STORE=@URL@ ${many_marks} LONG)
  endif()
endforeach()

# Named periods, --force, --supersede, --follow, nested readers, deadlocks and leftovers on the servers.
foreach(store redis:HF_TEST_REDIS mysql:MARIADB_FOUND postgresql:POSTGRES_FOUND etcd:HF_TEST_ETCD
              zookeeper:ZOOKEEPER_LIB)
  string(REGEX MATCH "(.*):(.*)" store ${store})
  if(${CMAKE_MATCH_2})
    hf_test_command(NAME cli-jobs-${CMAKE_MATCH_1}
                    COMMAND with_store ${CMAKE_MATCH_1} env HF_STORE=@URL@ ${pytest}
                            ${CMAKE_CURRENT_SOURCE_DIR}/test_periods.py ${CMAKE_CURRENT_SOURCE_DIR}/test_leaders.py
                            ${CMAKE_CURRENT_SOURCE_DIR}/test_nested_readers.py ${CMAKE_CURRENT_SOURCE_DIR}/test_force.py
                            ${CMAKE_CURRENT_SOURCE_DIR}/test_leftovers.py ${CMAKE_CURRENT_SOURCE_DIR}/test_forget.py
                            ${CMAKE_CURRENT_SOURCE_DIR}/test_job_requests.py
                    TIMEOUT 400 ENV ${env} LONG)
  endif()
endforeach()

foreach(store redis:HF_TEST_REDIS redis-cluster:HF_TEST_REDIS redlock:HF_TEST_REDIS mysql:MARIADB_FOUND
              postgresql:POSTGRES_FOUND etcd:HF_TEST_ETCD zookeeper:ZOOKEEPER_LIB)
  string(REGEX MATCH "(.*):(.*)" store ${store})
  if(${CMAKE_MATCH_2})
    hf_test_command(NAME cli-refusals-${CMAKE_MATCH_1}
                    COMMAND with_store ${CMAKE_MATCH_1} env HF_STORE=@URL@ ${pytest}
                            ${CMAKE_CURRENT_SOURCE_DIR}/test_refusals.py
                    TIMEOUT 400 ENV ${env} JAVA_TOOL_OPTIONS=-Dzookeeper.enforceQuota=true LONG)
  endif()
endforeach()

# These stores have a session, which is shorter than the tests' leases.
set(times ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/test_times.py TIMEOUT 240 ENV ${env})
if(HF_TEST_ETCD)
  hf_test_command(NAME cli-times-etcd COMMAND with_store etcd env HF_STORE=@URL@?session=6s ${times} GUARDS repetition)
endif()
if(ZOOKEEPER_LIB)
  hf_test_command(NAME cli-times-zookeeper COMMAND with_store zookeeper env HF_STORE=@URL@?session=8s ${times} LONG)
endif()

# Several hosts and a server. The test suite has Redis. The target check-hosts has each check-hosts-<store>.
# A sanitizer's library would have to be preloaded first, and a static program preloads nothing.
if(NOT HF_SANITIZE AND NOT HF_STATIC)
  list(APPEND env HF_SKEW_LIBRARY=$<TARGET_FILE:test_skew>)
endif()
set(hosts ${env} ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/test_hosts.py)
if(HF_TEST_REDIS)
  hf_test_command(NAME cli-hosts-redis COMMAND with_store redis env HF_STORE=@URL@ ${hosts}
                  GUARDS repetition TIMEOUT 240)
endif()
set(query_zookeeper ?session=6s)
set(query_etcd ?session=6s)
set(query_redlock ?durable=yes)
add_custom_target(check-hosts)
foreach(store redis redis-sentinel redis-cluster redlock zookeeper etcd mysql postgresql)
  set(dir ${PROJECT_BINARY_DIR}/run/hosts-${store})
  file(MAKE_DIRECTORY ${dir})
  add_custom_target(check-hosts-${store}
                    COMMAND with_store ${store} env HF_TEST_DIR=${dir} HF_STORE=@URL@${query_${store}} ${hosts}
                    DEPENDS holdfast_cli test_skew WORKING_DIRECTORY ${dir} USES_TERMINAL VERBATIM)
  add_dependencies(check-hosts check-hosts-${store})
endforeach()

# What a run leaves in the store for later callers.
set(records test_supersede.py test_lost_output.py)
if(NOT HF_SANITIZE AND NOT HF_STATIC)
  list(APPEND records test_wrong_clock.py)
endif()
if(JANSSON_FOUND)
  list(APPEND records test_edits.py)
endif()
list(TRANSFORM records PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
set(watching ${CMAKE_CURRENT_SOURCE_DIR}/test_jobs.py ${CMAKE_CURRENT_SOURCE_DIR}/test_wait.py
             ${CMAKE_CURRENT_SOURCE_DIR}/test_schedule.py)
if(NOT HF_SANITIZE AND NOT HF_STATIC)
  hf_test_command(NAME cli-days COMMAND ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/test_days.py TIMEOUT 240 ENV ${env})
  hf_test_command(NAME cli-cron COMMAND ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/test_cron.py TIMEOUT 240 ENV ${env})
  hf_test_command(NAME cli-job-defaults COMMAND ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/test_job_defaults.py
                  TIMEOUT 240 ENV ${env})
  hf_test_command(NAME cli-jobs-guide COMMAND ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/test_jobs_guide.py
                  TIMEOUT 240 ENV ${env})
endif()
if(HF_TEST_REDIS AND NOT HF_SANITIZE AND NOT HF_STATIC)
  set(far_clock ${CMAKE_CURRENT_SOURCE_DIR}/test_wrong_clock.py::test_a_far_clock)
  hf_test_command(NAME cli-far-clock COMMAND with_store redis env HF_STORE=@URL@ ${pytest} ${far_clock}_is_refused
                          ${far_clock}_leaves_a_mark_that_outlasts_its_period TIMEOUT 240 ENV ${env})
endif()
hf_test_command(NAME cli-watching COMMAND ${pytest} ${watching} TIMEOUT 240 ENV ${env} GUARDS jobs)
hf_test_command(NAME cli-records COMMAND ${pytest} ${records} TIMEOUT 240 ENV ${env})
foreach(store redis:HF_TEST_REDIS mysql:MARIADB_FOUND postgresql:POSTGRES_FOUND etcd:HF_TEST_ETCD
              zookeeper:ZOOKEEPER_LIB)
  string(REGEX MATCH "(.*):(.*)" store ${store})
  if(${CMAKE_MATCH_2})
    hf_test_command(NAME cli-records-${CMAKE_MATCH_1}
                    COMMAND with_store ${CMAKE_MATCH_1} env HF_STORE=@URL@ ${pytest} ${records} ${watching}
                    TIMEOUT 400 ENV ${env} LONG)
  endif()
endforeach()
if(HF_TEST_REDIS)
  hf_test_command(NAME cli-records-redlock
                  COMMAND with_store redlock env HF_STORE=@URL@${query_redlock} ${pytest}
                          ${CMAKE_CURRENT_SOURCE_DIR}/test_supersede.py
                  TIMEOUT 240 ENV ${env} LONG)
endif()
