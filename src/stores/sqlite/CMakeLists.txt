# The embedded store: one SQLite file, for the processes of one machine.
target_sources(holdfast_objects PRIVATE attempt.c check.c conn.c detach.c dialect.c fifo.c fork_registry.c group.c
               list.c listener.c marks.c meta.c path.c release.c renew.c sqlite.c transaction.c vfs.c wal_files.c
               write_queue.c)
target_link_libraries(holdfast_objects PUBLIC PkgConfig::SQLITE)
target_compile_definitions(holdfast_objects PRIVATE HF_STORE_SQLITE)
set_property(GLOBAL APPEND PROPERTY HF_PC_REQUIRES sqlite3)
