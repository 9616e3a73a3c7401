# The programs that the benchmarks drive. The command has a benchmark of its own, in cli/bench.
function(peers_program name)
  cmake_parse_arguments(PARSE_ARGV 1 P "" "" LINK)
  list(TRANSFORM P_UNPARSED_ARGUMENTS PREPEND peers/c/)
  add_executable(peers_${name} ${P_UNPARSED_ARGUMENTS})
  set_target_properties(peers_${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY peers)
  target_link_libraries(peers_${name} PRIVATE ${P_LINK} Threads::Threads)
endfunction()

peers_program(delay_proxy delay_proxy.c)

# The agents of service.py and sale.py.
peers_program(orders_holdfast orders.c orders_holdfast.c LINK Holdfast::holdfast)
if(MARIADB_FOUND)
  peers_program(orders_mysql orders.c orders_by_hand.c by_hand_mysql.c LINK PkgConfig::MARIADB)
endif()
if(POSTGRES_FOUND)
  peers_program(orders_postgresql orders.c orders_by_hand.c by_hand_postgresql.c LINK PkgConfig::POSTGRES)
endif()

add_executable(release_pairs release/pairs.c)
target_link_libraries(release_pairs PRIVATE Holdfast::holdfast)
target_link_options(release_pairs PRIVATE LINKER:--enable-new-dtags) # lets LD_LIBRARY_PATH choose a release

# features/build links this driver against the checkout that is measured. Here it is only compiled, and so checked.
if(MARIADB_FOUND AND POSTGRES_FOUND)
  add_library(features_driver OBJECT features/drivers/driver.c)
  target_link_libraries(features_driver PRIVATE Holdfast::holdfast PkgConfig::MARIADB PkgConfig::POSTGRES)
endif()
