# The stores on a database server. The same programs run on MySQL and on PostgreSQL.
hf_test_program(test_database_faults SOURCES server_faults.c)
hf_test_program(test_database_crowd SOURCES crowd.c)
hf_test_program(test_database_operation LIBS ${CMAKE_DL_LIBS}
                SOURCES operation.c lost_replies.c poolers.c clock.c doctor.c hosts.c sessions.c tls.c)

# No other library may be preloaded beside a sanitizer.
if(NOT HF_SANITIZE)
  set(skew $<TARGET_FILE:test_skew>)
endif()

function(hf_database_tests db)
  hf_test(NAME conformance-${db} SOURCES contract_${db}.c internals.c INTERNAL LIBS test_conformance DB ${db}
          GUARDS ${db} sql TIMEOUT 300)
  hf_test_command(NAME faults-${db} COMMAND test_database_faults ${db} GUARDS ${db} TIMEOUT 180)
  hf_test_command(NAME faults-${db}-crowd COMMAND test_database_crowd ${db} 3 GUARDS ${db})
  hf_test_command(NAME faults-${db}-operation COMMAND test_database_operation ${db} ${skew} GUARDS ${db} TIMEOUT 300)
  if(TARGET test_faults-out-of-memory)
    hf_test_command(NAME faults-${db}-out-of-memory COMMAND with_db ${db} $<TARGET_FILE:test_faults-out-of-memory> {} 5
                    GUARDS ${db})
  endif()
endfunction()

if(MARIADB_FOUND)
  hf_database_tests(mysql)
endif()
if(POSTGRES_FOUND)
  hf_database_tests(postgresql)
endif()
