# The command. It is a user of the library like any other: of src/ it includes only the inline functions for arrays,
# hex and UTF-8. ARCHITECTURE.md lists its folders.
hf_need_module(SMARTCOLS smartcols libsmartcols-dev)

include(CheckSymbolExists)
check_symbol_exists(mallinfo2 malloc.h HF_HAVE_MALLINFO2)

add_executable(holdfast_cli
  main.c
  admin/admin.c
  admin/break.c
  admin/cells.c
  admin/doctor.c admin/loopback.c admin/production.c
  admin/due.c
  admin/follow.c
  admin/forget.c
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
  common/container.c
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
  run/guardian/command.c
  run/waiting/display.c
  run/supervision/drain.c
  run/waiting/force.c
  run/guardian/guardian.c
  run/guardian/guardian_loop.c
  run/process/helper.c
  run/guardian/hook.c
  run/process/job.c
  run/latch.c
  run/guardian/lifeline.c
  run/waiting/loan.c
  run/lock.c
  run/waiting/long_wait.c
  run/supervision/master.c
  run/process/members.c
  run/waiting/nested.c
  run/systemd/notify.c
  run/systemd/notify_proxy.c
  run/waiting/numbers.c
  run/once/once.c
  run/options/options.c
  run/once/periodic.c
  run/process/process.c
  run/once/relay.c
  run/options/request.c
  run/once/result.c
  run/run.c
  run/session.c
  run/process/signals.c
  run/options/stray_words.c
  run/waiting/supersede.c
  run/supervision/supervise.c
  run/supervision/terminal.c
  run/waiting/wait.c
  run/guardian/requests.c
  run/guardian/witness.c
  $<IF:$<BOOL:${HF_HAVE_MALLINFO2}>,bench/heap_glibc.c,bench/heap_unknown.c>)
target_include_directories(holdfast_cli PRIVATE ${CMAKE_CURRENT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(holdfast_cli PRIVATE Holdfast::holdfast PkgConfig::SMARTCOLS)
# assert() is active in the same builds as the library's assertions.
target_compile_options(holdfast_cli PRIVATE $<IF:$<BOOL:${HF_ASSERTS}>,-UNDEBUG,-DNDEBUG>)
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
