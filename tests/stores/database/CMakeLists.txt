# The stores on a database server. The same programs run on MySQL and on PostgreSQL.
hf_test_program(test_database_faults SOURCES server_faults.c fixture.c)
hf_test_program(test_database_crowd SOURCES crowd.c)
hf_test_program(test_database_operation SOURCES operation.c sessions.c doctor.c tls.c poolers.c fixture.c
                LIBS test_sql_once)
hf_test_program(test_database_once SOURCES once.c fixture.c LIBS test_sql_once)
hf_test_program(test_database_lost_replies SOURCES lost_replies.c fixture.c)
hf_test_program(test_database_sharing SOURCES sharing.c fixture.c INTERNAL)
hf_test_program(test_database_hot_name SOURCES hot_name.c fixture.c)
hf_test_program(test_database_many SOURCES many.c fixture.c)
hf_test_program(test_database_hosts SOURCES hosts.c fixture.c LIBS ${CMAKE_DL_LIBS})
hf_test_program(test_database_stale_reads SOURCES stale_reads.c fixture.c LIBS test_sql_once)
hf_test_program(test_database_freeze SOURCES freeze.c fixture.c LIBS test_sql_once)
hf_test_program(test_database_managed SOURCES managed.c fixture.c)
hf_test_program(test_database_schemas SOURCES schemas.c fixture.c LIBS test_sql_once)
hf_test_program(test_database_slow SOURCES slow.c tls.c fixture.c)
hf_test_program(test_database_clock SOURCES clock.c fixture.c)

hf_test(NAME unit-database-scan-plan SOURCES scan_plan.c INTERNAL)

# hf_database_tests(<scheme> [<more labels>...])
function(hf_database_tests db)
  set(guards GUARDS ${db} ${ARGN})
  hf_test_program(test_conformance-${db} SOURCES contract_${db}.c internals.c INTERNAL LIBS test_conformance)
  add_dependencies(tests-conformance test_conformance-${db})
  hf_conformance_test(${db} with_store ${db} $<TARGET_FILE:test_conformance-${db}> @URL@ ${guards} sql TIMEOUT 400)
  hf_test_command(NAME faults-${db} COMMAND test_database_faults ${db} ${PROJECT_SOURCE_DIR}/docs/stores/databases.md
                  ${guards} TIMEOUT 180)
  hf_test_command(NAME faults-${db}-crowd COMMAND test_database_crowd ${db} 3 ${guards} TIMEOUT 120)
  hf_test_command(NAME faults-${db}-operation COMMAND test_database_operation ${db} ${guards} TIMEOUT 300 LONG)
  hf_test_command(NAME faults-${db}-lost-replies COMMAND test_database_lost_replies ${db} ${guards} TIMEOUT 180)
  hf_test_command(NAME faults-${db}-sharing COMMAND test_database_sharing ${db} ${guards} TIMEOUT 300)
  hf_test_command(NAME faults-${db}-hot-name COMMAND test_database_hot_name ${db} ${guards} TIMEOUT 300)
  hf_test_command(NAME faults-${db}-many COMMAND test_database_many ${db} ${guards} repetition TIMEOUT 400)
  hf_test_command(NAME faults-${db}-hosts COMMAND test_database_hosts ${db} ${guards} TIMEOUT 180)
  hf_test_command(NAME faults-${db}-once COMMAND test_database_once ${db} ${guards} TIMEOUT 180)
  hf_test_command(NAME faults-${db}-freeze COMMAND test_database_freeze ${db} ${guards} TIMEOUT 180)
  hf_test_command(NAME faults-${db}-managed COMMAND test_database_managed ${db} ${guards} TIMEOUT 120)
  hf_test_command(NAME faults-${db}-stale-reads COMMAND test_database_stale_reads ${db} ${guards} TIMEOUT 300 LONG)
  hf_test_command(NAME faults-${db}-slow COMMAND test_database_slow ${db} ${guards} TIMEOUT 400 LONG)
  # No other library may be preloaded beside a sanitizer.
  if(NOT HF_SANITIZE)
    hf_test_command(NAME faults-${db}-clock COMMAND test_database_clock ${db} $<TARGET_FILE:test_skew> ${guards}
                    TIMEOUT 180)
    # The gate leaves that test out, except for this case.
    hf_test_command(NAME faults-${db}-rising-fences COMMAND test_database_clock ${db} $<TARGET_FILE:test_skew> ${guards}
                    TIMEOUT 180 ENV HF_CASE=fences_rise)
  endif()
  if(TARGET test_faults-out-of-memory)
    # libpq would load Kerberos's library, which leaks when one of its allocations fails.
    hf_test_command(NAME faults-${db}-out-of-memory COMMAND with_store ${db} $<TARGET_FILE:test_faults-out-of-memory> @URL@ 5
                    ${guards} TIMEOUT 120 LONG ENV PGGSSENCMODE=disable)
  endif()
endfunction()

if(MARIADB_FOUND)
  hf_database_tests(mysql)
endif()
if(POSTGRES_FOUND)
  hf_database_tests(postgresql postgres)
  hf_test_command(NAME faults-postgresql-schemas COMMAND test_database_schemas postgresql GUARDS postgresql postgres
                  TIMEOUT 180)
endif()
