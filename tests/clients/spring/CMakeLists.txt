# The C side of tests/clients/spring/run, which is no part of `make test`.
if(TARGET settlement_parts)
  add_executable(spring_c_worker c_worker.c)
  target_link_libraries(spring_c_worker PRIVATE settlement_parts)
endif()
