# Core plus memory store on a virtual clock.
#
#   play      plays one file of traces/: what happens when, and the whole expected log
#   schedule  random schedules with faults, by seed
#   mutant_*  schedule built on a copy of one source with one rule broken; it must fail
add_library(timeline_sim OBJECT sim.c net.c)
target_include_directories(timeline_sim PUBLIC ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(timeline_sim PUBLIC holdfast_objects) # for its headers; an object library passes no objects on
add_library(timeline_schedule_main OBJECT schedule.c)
target_link_libraries(timeline_schedule_main PRIVATE timeline_sim)

add_executable(timeline_play play.c)
target_link_libraries(timeline_play PRIVATE timeline_sim holdfast_objects)

file(GLOB traces CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/traces/*.trace)
foreach(trace ${traces})
  get_filename_component(name ${trace} NAME_WE)
  hf_test_command(NAME timeline-${name} GUARDS core memory COMMAND timeline_play ${trace})
endforeach()

add_executable(timeline_schedule)
target_link_libraries(timeline_schedule PRIVATE timeline_schedule_main timeline_sim holdfast_objects)
foreach(sweep "schedule;--steps;100000" "schedule-unordered;--unordered;--steps;50000"
              "schedule-long;--steps;1000000;LONG" "schedule-unordered-long;--unordered;--steps;500000;LONG")
  list(POP_FRONT sweep name)
  hf_test_command(NAME timeline-${name} COMMAND timeline_schedule ${sweep} GUARDS core memory TIMEOUT 300)
endforeach()

# timeline_mutant(<name> <rule that must fail> <source> [UNORDERED] OLD <line> NEW <line> [OLD2 <line> NEW2 <line>])
function(timeline_mutant name rule source)
  cmake_parse_arguments(PARSE_ARGV 3 M "UNORDERED" "OLD;NEW;OLD2;NEW2" "")
  set(copy ${CMAKE_CURRENT_BINARY_DIR}/mutant_${name}.c)
  set(second)
  if(M_OLD2)
    set(second "-DOLD2=${M_OLD2}" "-DNEW2=${M_NEW2}")
  endif()
  add_custom_command(
    OUTPUT ${copy}
    COMMAND ${CMAKE_COMMAND} -DIN=${PROJECT_SOURCE_DIR}/src/${source} -DOUT=${copy} "-DOLD=${M_OLD}" "-DNEW=${M_NEW}"
            ${second} -P ${CMAKE_CURRENT_SOURCE_DIR}/mutant.cmake
    DEPENDS ${PROJECT_SOURCE_DIR}/src/${source} ${CMAKE_CURRENT_SOURCE_DIR}/mutant.cmake
    VERBATIM)
  # The linker finds the copy's symbols first, so it never takes the original from the archive.
  add_executable(timeline_mutant_${name} ${copy})
  target_link_libraries(timeline_mutant_${name} PRIVATE timeline_schedule_main timeline_sim holdfast_static)
  hf_test_command(NAME timeline-mutant-${name} GUARDS core memory
                  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/must_fail.sh ${rule} $<TARGET_FILE:timeline_mutant_${name}>
                          $<$<BOOL:${M_UNORDERED}>:--unordered>)
endfunction()

timeline_mutant(
  counter-read-after-the-attempt liveness core/machines/claim_steps.c
  OLD "    a->seen = a->waiter.count;" NEW ""
  OLD2 "    a->failures = 0;" NEW2 "    a->failures = 0, a->seen = a->waiter.count;")
timeline_mutant(no-post-on-a-fresh-watch liveness stores/memory/memory.c
                OLD "at_once = row == NULL || row->pending" NEW "at_once = false")
timeline_mutant(unknown-resets-the-deadline deadline core/grants/held_grant.c
                OLD "schedule_renewal(held, retry_us"
                NEW "held->deadline_us = hf__held_grant_deadline(held, renewal->lease_ms, sent_us), \
                     schedule_renewal(held, retry_us")
timeline_mutant(deadline-counted-from-the-answer deadline core/grants/held_grant.c
                OLD "hf__held_grant_deadline(held, lease_ms, sent_us)"
                NEW "hf__held_grant_deadline(held, lease_ms, now_us)")
timeline_mutant(release-without-a-tombstone orphan stores/memory/operations.c
                OLD "request->release.unanswered && !add_tombstone(table, request)"
                NEW "false && !add_tombstone(table, request)")
timeline_mutant(failed-attempt-is-forgotten orphan core/machines/claim_steps.c
                OLD "    if (!a->needs_undo)" NEW "    if (true)")
timeline_mutant(renewal-shortens-the-lease deadline stores/memory/operations.c
                OLD "    return HF_RENEWAL_RENEWED" NEW "    row->expires_us -= 300000; return HF_RENEWAL_RENEWED")
timeline_mutant(next-head-is-not-woken liveness core/client/local_queue.c UNORDERED
                OLD "    if (was_head && queue->members != NULL && queue->holder == NULL)"
                NEW "    if (false && was_head)")
