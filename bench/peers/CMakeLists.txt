# The agent for the C libraries in the comparison that bench/peers/run makes.
if(BENCH_HIREDIS_FOUND)
  add_executable(peers_agent c/agent.c c/holdfast.c c/bare.c c/flock.c)
  target_link_libraries(peers_agent PRIVATE Holdfast::holdfast PkgConfig::BENCH_HIREDIS Threads::Threads)
endif()
add_executable(peers_delay_proxy c/delay_proxy.c)
