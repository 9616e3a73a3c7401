# The library. Sources are listed folder by folder; each store adds its own in stores/<name>/CMakeLists.txt and tells
# the registry by a definition that it is there.
#
#   holdfast_objects  every object once; tests of internals link these
#   holdfast          the shared library        holdfast_static  the static one
#   holdfast_libc     on Windows, the POSIX names for code that is linked with the static one; empty elsewhere
add_library(holdfast_libc INTERFACE)
add_library(holdfast_objects OBJECT)
target_link_libraries(holdfast_objects PRIVATE $<BUILD_INTERFACE:holdfast_libc>)
target_include_directories(holdfast_objects PUBLIC ${PROJECT_SOURCE_DIR}/include PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
if(HF_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(HF_ASSERTS ON PARENT_SCOPE)
  target_compile_definitions(holdfast_objects PRIVATE HF_ASSERTS=1) # see base/assert.h
endif()
hf_need_module(URIPARSER liburiparser liburiparser-dev)
target_link_libraries(holdfast_objects PUBLIC PkgConfig::URIPARSER Threads::Threads)
set_property(GLOBAL PROPERTY HF_PC_REQUIRES liburiparser)

add_subdirectory(base/os)
add_subdirectory(base)
add_subdirectory(core)
add_subdirectory(jobs)
add_subdirectory(api)
add_subdirectory(stores)
add_subdirectory(guards)
add_subdirectory(doctor)
add_subdirectory(transaction)

add_library(holdfast_static STATIC)
target_link_libraries(holdfast_static PRIVATE holdfast_objects)
set_target_properties(holdfast_static PROPERTIES OUTPUT_NAME holdfast)
target_include_directories(holdfast_static INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                                                     $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
add_library(Holdfast::holdfast_static ALIAS holdfast_static)
if(HF_STATIC)
  add_library(Holdfast::holdfast ALIAS holdfast_static)
  return()
endif()

add_library(holdfast SHARED)
target_link_libraries(holdfast PRIVATE holdfast_objects)
# The soname does not follow the major version, because programs of every release load libholdfast.so.0.
set_target_properties(holdfast PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION 0)
target_include_directories(holdfast INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                                              $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
add_library(Holdfast::holdfast ALIAS holdfast)

# A thread's destructor and an abandoned name lookup run the library's code after hf_close(). So dlclose() must not unmap
# the library, nor a plug-in that contains it. macOS never unmaps code that has thread-local variables, as this has.
if(NOT APPLE AND NOT WIN32)
  target_link_options(holdfast PRIVATE LINKER:-z,nodelete)
  target_link_options(holdfast_static INTERFACE LINKER:-z,nodelete)
endif()
if(LINUX)
  target_link_options(holdfast PRIVATE LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
  set_property(TARGET holdfast APPEND PROPERTY LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
endif()
