hf_test(NAME conformance-sql-queue SOURCES queue.c INTERNAL)

add_library(test_sql_once STATIC once_helpers.c)
target_compile_definitions(test_sql_once PRIVATE SCHEMA_FOLDER="${CMAKE_CURRENT_SOURCE_DIR}")
target_link_libraries(test_sql_once PUBLIC test_support)
