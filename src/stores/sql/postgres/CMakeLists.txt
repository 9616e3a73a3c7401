# PostgreSQL, by its client library.
target_sources(holdfast_objects PRIVATE check.c conn.c connect.c dialect.c errors.c freeze.c gated.c listener.c
               messages.c pooled.c postgres.c survey.c tables.c target.c)
target_link_libraries(holdfast_objects PUBLIC PkgConfig::POSTGRES)
target_compile_definitions(holdfast_objects PRIVATE HF_STORE_POSTGRES)
set_property(GLOBAL APPEND PROPERTY HF_PC_REQUIRES libpq)
