# The command. It is a user of the library like any other: it includes <holdfast.h> and nothing of src/.
#
#   run/     run, once, lock and wait: the subcommands that wait
#   admin/   ls, show, jobs, break, renew, unlock, doctor, probe and schema
#   guard/   holdfast guard
#   bench/   holdfast bench
#   monitor/ metrics and top
#   serve/   the agent of the clients for Go, Node and Java
#   common/  code that those share; they do not include each other
hf_need_module(SMARTCOLS smartcols libsmartcols-dev)

include(CheckSymbolExists)
check_symbol_exists(mallinfo2 malloc.h HF_HAVE_MALLINFO2)

add_executable(holdfast_cli
  main.c
  admin/admin.c
  admin/break.c
  admin/cells.c
  admin/doctor.c
  admin/due.c
  admin/follow.c
  admin/history.c
  admin/jobs.c
  admin/ls.c
  admin/marks.c
  admin/probe.c
  admin/progress.c
  admin/schema.c
  admin/show.c
  admin/token.c
  bench/bench.c
  bench/contended.c
  bench/partner.c
  bench/sale.c
  bench/service.c
  bench/support.c
  bench/uncontended.c
  common/deadlock.c
  common/duration.c
  common/exit.c
  common/exposition.c
  common/full_result.c
  common/help.c
  common/holder.c
  common/leftovers.c
  common/log.c
  common/lost_output.c
  common/option.c
  common/probe_file.c
  common/run_metrics.c
  common/schedule.c
  common/schedule_file.c
  common/secret.c
  common/companion.c
  common/store.c
  common/table.c
  common/text.c
  guard/guard.c
  run/command.c
  run/display.c
  run/drain.c
  run/force.c
  run/guardian.c
  run/guardian_loop.c
  run/helper.c
  run/hook.c
  run/job.c
  run/latch.c
  run/lifeline.c
  run/loan.c
  run/lock.c
  run/long_wait.c
  run/master.c
  run/members.c
  run/nested.c
  run/notify.c
  run/notify_proxy.c
  run/numbers.c
  run/once.c
  run/options.c
  run/periodic.c
  run/process.c
  run/relay.c
  run/request.c
  run/result.c
  run/run.c
  run/session.c
  run/signals.c
  run/stray_words.c
  run/supersede.c
  run/supervise.c
  run/terminal.c
  run/wait.c
  run/witness.c
  $<IF:$<BOOL:${HF_HAVE_MALLINFO2}>,bench/heap_glibc.c,bench/heap_unknown.c>)
target_include_directories(holdfast_cli PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(holdfast_cli PRIVATE Holdfast::holdfast PkgConfig::SMARTCOLS)
add_subdirectory(monitor)
add_subdirectory(serve)

include(${PROJECT_SOURCE_DIR}/cmake/notices.cmake)

# A relative RPATH makes the installed tree relocatable, and ldconfig unnecessary.
set_target_properties(holdfast_cli PROPERTIES OUTPUT_NAME holdfast
                                              INSTALL_RPATH "$ORIGIN/../${CMAKE_INSTALL_LIBDIR}")

if(NOT HF_INSTALL)
  return()
endif()
install(TARGETS holdfast_cli RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES ${PROJECT_SOURCE_DIR}/docs/man/holdfast.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES completion/holdfast.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME holdfast)
