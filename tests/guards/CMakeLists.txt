# Tests of the guards on real resources, and of examples/guards. HF_RESOURCE is the URL of the resource.
hf_test(NAME unit-guards SOURCES api.c)

if(NOT HF_CLI)
  return()
endif()

set(pytest ${HF_PYTHON} -B -m pytest -q -p no:cacheprovider --basetemp=tmp)
set(env HOLDFAST=$<TARGET_FILE:holdfast_cli> HF_WITH_STORE=$<TARGET_FILE:with_store> PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR})
set(here ${CMAKE_CURRENT_SOURCE_DIR})

# name, server, test files...
function(hf_guard_test name server)
  list(TRANSFORM ARGN REPLACE ".+" "${here}/\\0.py" OUTPUT_VARIABLE files)
  if(server)
    set(launcher with_store ${server} env HF_RESOURCE=@URL@)
  endif()
  hf_test_command(NAME guards-${name} COMMAND ${launcher} ${pytest} ${files} TIMEOUT 480 ENV ${env})
endfunction()

hf_guard_test(file "" test_file)
hf_guard_test(sqlite "" sql/test_guard sql/test_once sql/test_open_transactions sql/test_sqlite sql/test_install sql/test_doctor)
if(HF_TEST_REDIS)
  hf_guard_test(redis redis test_redis)
  hf_guard_test(redis-cluster redis-cluster test_redis_cluster)
endif()
if(HF_TEST_REDIS AND HF_TEST_ETCD AND ZOOKEEPER_LIB AND MARIADB_FOUND AND POSTGRES_FOUND)
  hf_test_command(NAME guards-setups COMMAND ${pytest} ${here}/test_setups.py TIMEOUT 480 ENV ${env} LONG)
  hf_test_command(NAME guards-standbys COMMAND ${pytest} ${here}/test_standbys.py TIMEOUT 240 ENV ${env} LONG)
endif()
if(MARIADB_FOUND)
  hf_guard_test(mysql-lagging mysql sql/test_lagging)
  hf_guard_test(mysql mysql sql/test_guard sql/test_open_transactions sql/test_scopes sql/test_servers sql/test_mysql
                sql/test_begin_end sql/test_protect)
  hf_guard_test(mysql-entries mysql sql/test_entries)
  hf_guard_test(mysql-sweep mysql sql/test_sweep)
  hf_guard_test(mysql-lock mysql sql/test_lock sql/test_lock_take_over sql/test_work)
  hf_guard_test(mysql-migrations mysql sql/test_migrations)
  hf_guard_test(mysql-replace mysql sql/test_replace)
  hf_guard_test(mysql-production mysql sql/test_production)
  hf_guard_test(mysql-take-over mysql sql/test_take_over)
  hf_guard_test(mysql-copies mysql sql/test_protected_copies sql/test_protect_manual sql/test_install sql/test_doctor)
endif()
if(TARGET example_deposit)
  list(APPEND env HF_DEPOSIT=$<TARGET_FILE:example_deposit>)
  hf_guard_test(postgresql postgresql sql/test_guard sql/test_open_transactions sql/test_scopes sql/test_servers sql/test_postgresql
                sql/test_protect)
  hf_guard_test(postgresql-copies postgresql sql/test_protected_copies sql/test_protect_manual sql/test_install sql/test_doctor
                sql/test_bound_rules)
  hf_guard_test(postgresql-entries postgresql sql/test_entries)
  hf_guard_test(postgresql-sweep postgresql sql/test_sweep)
  hf_guard_test(postgresql-lock postgresql sql/test_lock sql/test_lock_take_over)
  hf_guard_test(postgresql-migrations postgresql sql/test_migrations)
  hf_guard_test(postgresql-production postgresql sql/test_production)
  hf_guard_test(postgresql-take-over postgresql sql/test_take_over)
  list(APPEND env HF_PGBOUNCER=yes)
  hf_guard_test(pgbouncer-lock postgresql sql/test_lock sql/test_lock_take_over)
  hf_guard_test(pgbouncer-take-over postgresql sql/test_take_over sql/test_sweep)
  hf_guard_test(pgbouncer postgresql sql/test_guard sql/test_open_transactions sql/test_scopes sql/test_postgresql
                sql/test_protect)
  hf_test_command(NAME guards-pgbouncer-production TIMEOUT 480 ENV ${env}
                  COMMAND with_store postgresql env HF_RESOURCE=@URL@ ${pytest}
                          ${here}/sql/test_production.py::test_the_idle_limit_frees_a_row_that_other_names_need)
endif()
