# The agent for the C libraries in the comparison that bench/peers/run makes.
if(BENCH_HIREDIS_FOUND)
  add_executable(peers_agent c/agent.c c/holdfast.c c/bare.c c/flock.c)
  target_link_libraries(peers_agent PRIVATE Holdfast::holdfast PkgConfig::BENCH_HIREDIS Threads::Threads)
endif()
add_executable(peers_delay_proxy c/delay_proxy.c)
add_executable(peers_crowd c/crowd.c)
target_link_libraries(peers_crowd PRIVATE Holdfast::holdfast)

# The C agents of service.py and sale.py.
add_library(peers_orders OBJECT c/orders.c)
add_executable(peers_orders_holdfast c/orders_holdfast.c)
target_link_libraries(peers_orders_holdfast PRIVATE peers_orders Holdfast::holdfast Threads::Threads)
foreach(db mysql postgresql)
  if((db STREQUAL mysql AND MARIADB_FOUND) OR (db STREQUAL postgresql AND POSTGRES_FOUND))
    add_executable(peers_orders_${db} c/orders_by_hand.c c/by_hand_${db}.c)
    target_link_libraries(peers_orders_${db} PRIVATE peers_orders Threads::Threads
                                                     PkgConfig::$<IF:$<STREQUAL:${db},mysql>,MARIADB,POSTGRES>)
  endif()
endforeach()
