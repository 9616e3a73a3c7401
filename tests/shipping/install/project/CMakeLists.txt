# An external project that uses only the installed package.
cmake_minimum_required(VERSION 3.25...4.4)
project(consumer LANGUAGES C CXX)

set(WANTED_VERSION 0.1 CACHE STRING "")
find_package(Holdfast ${WANTED_VERSION} REQUIRED COMPONENTS static)
find_package(SQLite3 REQUIRED)

set(CMAKE_C_STANDARD 99)
set(CMAKE_CXX_STANDARD 11)
foreach(kind shared static)
  set(library Holdfast::holdfast)
  if(kind STREQUAL static)
    set(library Holdfast::holdfast_static)
  endif()
  add_executable(cmake-c-${kind} ../consumer.c)
  add_executable(cmake-cxx-${kind} ../consumer.cpp)
  target_link_libraries(cmake-c-${kind} PRIVATE ${library})
  target_link_libraries(cmake-cxx-${kind} PRIVATE ${library})
endforeach()

add_executable(order ../../../../examples/order.c)
target_link_libraries(order PRIVATE Holdfast::holdfast_static SQLite::SQLite3)
