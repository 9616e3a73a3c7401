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

add_executable(settlement-generate generate.c)

# Everything but main(), so that the tests can link it.
add_library(settlement_parts STATIC fault.c shared.c db.c db_sqlite.c die.c folder.c ledger.c orders.c process.c
                                    progress.c supervisor.c report.c requests.c run.c settle.c
                                    sweep.c table.c worker.c)
target_include_directories(settlement_parts PUBLIC ${CMAKE_CURRENT_SOURCE_DIR} PRIVATE ${CSV_INCLUDE})
target_link_libraries(settlement_parts PUBLIC Holdfast::holdfast PkgConfig::SQLITE ${CSV_LIBRARY})

# Database drivers for the orders: those that are available, with SQLite last.
pkg_check_modules(SETTLEMENT_MYSQL IMPORTED_TARGET libmariadb liburiparser)
if(SETTLEMENT_MYSQL_FOUND)
  target_sources(settlement_parts PRIVATE db_mysql.c)
  target_link_libraries(settlement_parts PUBLIC PkgConfig::SETTLEMENT_MYSQL)
  string(APPEND drivers "&db_mysql,")
endif()
pkg_check_modules(SETTLEMENT_POSTGRES IMPORTED_TARGET libpq)
if(SETTLEMENT_POSTGRES_FOUND)
  target_sources(settlement_parts PRIVATE db_postgres.c)
  target_link_libraries(settlement_parts PUBLIC PkgConfig::SETTLEMENT_POSTGRES)
  string(APPEND drivers "&db_postgres,")
endif()
target_compile_definitions(settlement_parts PRIVATE SETTLEMENT_BUILD="${CMAKE_CURRENT_BINARY_DIR}"
                                                    "DB_DRIVERS=${drivers}&db_sqlite")

add_executable(settlement main.c)
target_compile_definitions(settlement PRIVATE SETTLEMENT_INPUT="${CMAKE_CURRENT_SOURCE_DIR}/requests.csv")
target_link_libraries(settlement PRIVATE settlement_parts)
