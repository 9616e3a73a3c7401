# An external project that fetches Holdfast from a git repository, and has its own targets, tests and installed files.
cmake_minimum_required(VERSION 4.4)
project(parent LANGUAGES C)
enable_testing()

include(FetchContent)
FetchContent_Declare(holdfast GIT_REPOSITORY ${HOLDFAST_REPOSITORY} GIT_TAG main)
FetchContent_MakeAvailable(holdfast)

add_executable(parent ${CONSUMER})
target_link_libraries(parent PRIVATE Holdfast::holdfast)
add_executable(parent-static ${CONSUMER})
target_link_libraries(parent-static PRIVATE Holdfast::holdfast_static)

# Common target names, which must not collide with Holdfast's.
foreach(target bench test_api torture settlement install_all)
  add_custom_target(${target})
endforeach()
add_test(NAME parent COMMAND parent memory:)
install(TARGETS parent-static)
if(HF_INSTALL)
  set_property(TARGET parent PROPERTY INSTALL_RPATH "$ORIGIN/../${CMAKE_INSTALL_LIBDIR}")
  install(TARGETS parent)
endif()
