# Order settlement: a generator of requests, and the demo, which also runs as its workers and sweepers.
if(NOT SQLITE_FOUND)
  hf_part("examples/settlement" "left out: it needs the store sqlite")
  return()
endif()
find_path(CSV_INCLUDE csv.h)
find_library(CSV_LIBRARY csv)
mark_as_advanced(CSV_INCLUDE CSV_LIBRARY)
if(NOT CSV_INCLUDE OR NOT CSV_LIBRARY)
  hf_part("examples/settlement" "left out: it needs libcsv-dev")
  return()
endif()

add_executable(settlement-generate demo/generate.c)

# Everything but main(), so that the tests can link it.
add_library(settlement_parts STATIC
            settle.c orders.c ledger.c
            db/db.c db/db_sqlite.c
            support/die.c support/requests.c
            demo/fault.c demo/folder.c demo/process.c demo/progress.c demo/report.c demo/run.c demo/shared.c
            demo/supervisor.c demo/sweep.c demo/worker.c)
target_include_directories(settlement_parts PUBLIC ${CMAKE_CURRENT_SOURCE_DIR} PRIVATE ${CSV_INCLUDE})
target_link_libraries(settlement_parts PUBLIC Holdfast::holdfast PkgConfig::SQLITE ${CSV_LIBRARY})

# Database drivers for the orders: those that are available, with SQLite last.
pkg_check_modules(SETTLEMENT_MYSQL IMPORTED_TARGET libmariadb liburiparser)
if(SETTLEMENT_MYSQL_FOUND)
  target_sources(settlement_parts PRIVATE db/db_mysql.c)
  target_link_libraries(settlement_parts PUBLIC PkgConfig::SETTLEMENT_MYSQL)
  string(APPEND drivers "&db_mysql,")
endif()
pkg_check_modules(SETTLEMENT_POSTGRES IMPORTED_TARGET libpq)
if(SETTLEMENT_POSTGRES_FOUND)
  target_sources(settlement_parts PRIVATE db/db_postgres.c)
  target_link_libraries(settlement_parts PUBLIC PkgConfig::SETTLEMENT_POSTGRES)
  string(APPEND drivers "&db_postgres,")
endif()
target_compile_definitions(settlement_parts PRIVATE SETTLEMENT_BUILD="${CMAKE_CURRENT_BINARY_DIR}"
                                                    "DB_DRIVERS=${drivers}&db_sqlite")

add_executable(settlement demo/main.c)
target_compile_definitions(settlement PRIVATE SETTLEMENT_INPUT="${CMAKE_CURRENT_SOURCE_DIR}/requests.csv")
target_link_libraries(settlement PRIVATE settlement_parts)
