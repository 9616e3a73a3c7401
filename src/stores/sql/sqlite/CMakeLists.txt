# The embedded store: one SQLite file, for the processes of one machine.
target_sources(holdfast_objects PRIVATE
  files/default_path.c files/fifo.c files/listener.c files/path.c files/space.c files/spares.c files/user_groups.c
  files/vfs.c files/wal_files.c files/write_queue.c
  locks/attempt.c locks/detach.c locks/group.c locks/list.c locks/marks.c locks/read_queue.c locks/release.c
  locks/renew.c locks/transaction.c
  connection/conn.c connection/dialect.c connection/fork_registry.c connection/meta.c connection/query.c
  connection/reserve.c
  check.c sqlite.c)
target_link_libraries(holdfast_objects PUBLIC PkgConfig::SQLITE)
target_compile_definitions(holdfast_objects PRIVATE HF_STORE_SQLITE)
set_property(GLOBAL APPEND PROPERTY HF_PC_REQUIRES sqlite3)
