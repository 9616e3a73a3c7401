# The command. It is a user of the library like any other: it includes <holdfast.h> and nothing of src/.
hf_need_module(SMARTCOLS smartcols libsmartcols-dev)

include(CheckSymbolExists)
check_symbol_exists(mallinfo2 malloc.h HF_HAVE_MALLINFO2)

add_executable(holdfast_cli
  bench.c
  bench_alone.c
  bench_both.c
  $<IF:$<BOOL:${HF_HAVE_MALLINFO2}>,bench_heap_glibc.c,bench_heap_unknown.c>
  bench_tools.c
  break.c
  command.c
  display.c
  doctor.c
  duration.c
  guardian.c
  guardian_loop.c
  help.c
  holder.c
  job.c
  admin.c
  ls.c
  main.c
  nested.c
  options.c
  run.c
  log.c
  schema.c
  secret.c
  show.c
  signals.c store.c
  supervise.c
  table.c
  terminal.c
  text.c
  wait.c)
target_link_libraries(holdfast_cli PRIVATE Holdfast::holdfast PkgConfig::SMARTCOLS)
# Installed, it finds the library beside itself: the tree may be moved, and no ldconfig is needed.
set_target_properties(holdfast_cli PROPERTIES OUTPUT_NAME holdfast
                                              INSTALL_RPATH "$ORIGIN/../${CMAKE_INSTALL_LIBDIR}")

if(NOT HF_INSTALL)
  return()
endif()
install(TARGETS holdfast_cli RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES ${PROJECT_SOURCE_DIR}/docs/man/holdfast.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES completion/holdfast.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME holdfast)
