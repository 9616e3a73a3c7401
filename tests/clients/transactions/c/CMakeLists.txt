# What only C can get wrong in a transaction. The script `build` makes the workers for the matrix.

# name, source, driver, its library, options of hf_test...
function(hf_transact_test name source driver library)
  # In a static program, the driver's own allocations would fail too.
  if(TARGET ${library} AND NOT HF_STATIC AND NOT HF_SELF_CONTAINED)
    hf_test(NAME ${name} SOURCES ${source} failing_calls.c driver_${driver}.c INTERNAL LIBS ${library}
            GUARDS transaction TIMEOUT 240 ${ARGN})
    target_link_options(test_${name} PRIVATE LINKER:--wrap=malloc,--wrap=calloc,--wrap=realloc)
  endif()
endfunction()

hf_transact_test(unit-transact-sqlite calls.c sqlite3 PkgConfig::SQLITE)
hf_transact_test(api-transact-postgresql calls.c libpq PkgConfig::POSTGRES DB postgresql)
hf_transact_test(api-transact-mysql calls.c mysql PkgConfig::MARIADB DB mysql)
hf_transact_test(unit-transact-sqlite-lock lock_in.c sqlite3 PkgConfig::SQLITE)
hf_transact_test(api-transact-postgresql-lock lock_in.c libpq PkgConfig::POSTGRES DB postgresql)
hf_transact_test(api-transact-mysql-lock lock_in.c mysql PkgConfig::MARIADB DB mysql)

if(TARGET test_unit-transact-sqlite)
  hf_test(NAME unit-transact-shared-sqlite SOURCES shared_sqlite.c INTERNAL LIBS PkgConfig::SQLITE GUARDS transaction)
endif()
if(TARGET test_api-transact-postgresql AND POSTGRES_VERSION VERSION_GREATER_EQUAL 14)
  hf_test(NAME api-transact-libpq SOURCES libpq.c INTERNAL LIBS PkgConfig::POSTGRES GUARDS transaction DB pgbouncer)
endif()

pkg_check_modules(VECTORS_JSON IMPORTED_TARGET jansson)
if(VECTORS_JSON_FOUND)
  hf_test(NAME unit-transact-results SOURCES results.c INTERNAL LIBS PkgConfig::VECTORS_JSON GUARDS transaction
          ARGS ${PROJECT_SOURCE_DIR}/tests/clients/vectors/results.json)
  hf_test(NAME unit-transact-errors SOURCES errors.c INTERNAL LIBS PkgConfig::VECTORS_JSON GUARDS transaction
          ARGS ${PROJECT_SOURCE_DIR}/tests/clients/vectors/errors.json)
endif()
