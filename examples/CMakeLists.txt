# Short, complete programs. They use the library as any program does: Holdfast::holdfast and the installed headers.
function(hf_example name)
  add_executable(example_${name} ${name}.c)
  set_target_properties(example_${name} PROPERTIES OUTPUT_NAME ${name})
  target_link_libraries(example_${name} PRIVATE Holdfast::holdfast ${ARGN})
endfunction()

hf_example(mutex)
hf_example(downgrade)
hf_example(semaphore Threads::Threads)
hf_example(transfer Threads::Threads)
hf_example(lost)
hf_example(epoll)

pkg_check_modules(UV IMPORTED_TARGET libuv)
if(UV_FOUND)
  hf_example(uv PkgConfig::UV)
else()
  hf_part("examples/uv" "left out: it needs libuv1-dev")
endif()

add_subdirectory(settlement)
