# Install rules for the libraries, the headers, the pkg-config file, the CMake package and the library's man page. The
# rules for the command, its man page and its completion are in cli/CMakeLists.txt.
#
# Installed files refer to each other by relative paths, so the tree is relocatable and DESTDIR works.
include(CMakePackageConfigHelpers)

# The version is defined both in CMakeLists.txt and in the public header. They must match.
file(STRINGS ${PROJECT_SOURCE_DIR}/include/holdfast.h lines REGEX "^#define HF_VERSION_(MAJOR|MINOR|PATCH) ")
string(REGEX REPLACE "[^0-9;]" "" header_version "${lines}")
string(REPLACE ";" "." header_version "${header_version}")
if(NOT header_version VERSION_EQUAL PROJECT_VERSION)
  message(FATAL_ERROR "holdfast.h says version ${header_version}, CMakeLists.txt says ${PROJECT_VERSION}")
endif()

set(HF_CMAKE_DIR ${CMAKE_INSTALL_LIBDIR}/cmake/Holdfast)
set(HF_PC_DIR ${CMAKE_INSTALL_LIBDIR}/pkgconfig)

# A static link needs the pkg-config modules that src/ and the stores have registered.
get_property(HF_PC_REQUIRES GLOBAL PROPERTY HF_PC_REQUIRES)
list(REMOVE_DUPLICATES HF_PC_REQUIRES)
set_property(
  TARGET holdfast_static
  PROPERTY INTERFACE_LINK_LIBRARIES
           $<BUILD_INTERFACE:$<LINK_ONLY:holdfast_objects>>
           $<INSTALL_INTERFACE:$<LINK_ONLY:PkgConfig::HOLDFAST_DEPS>>
           $<INSTALL_INTERFACE:$<LINK_ONLY:Threads::Threads>>)

# The static library has its own export, so that users of the shared library need none of these modules.
install(TARGETS holdfast EXPORT HoldfastShared)
install(TARGETS holdfast_static EXPORT HoldfastStatic)
install(EXPORT HoldfastShared NAMESPACE Holdfast:: DESTINATION ${HF_CMAKE_DIR})
install(EXPORT HoldfastStatic NAMESPACE Holdfast:: DESTINATION ${HF_CMAKE_DIR})

install(FILES ${PROJECT_SOURCE_DIR}/include/holdfast.h ${PROJECT_SOURCE_DIR}/include/holdfast.hpp
        DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(DIRECTORY ${PROJECT_SOURCE_DIR}/include/holdfast DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}
        FILES_MATCHING PATTERN *.h PATTERN *.hpp)

file(RELATIVE_PATH HF_PC_TO_PREFIX /p/${HF_PC_DIR} /p)
string(REGEX REPLACE "/$" "" HF_PC_TO_PREFIX ${HF_PC_TO_PREFIX})
list(JOIN HF_PC_REQUIRES " " HF_PC_REQUIRES_TEXT)
# List the libraries directly. With Requires.private, pkg-config would demand their development packages even for a
# shared link. They are linked dynamically, so their own dependencies need not be listed.
foreach(module IN LISTS HF_PC_REQUIRES)
  pkg_check_modules(HF_PC_${module} QUIET ${module})
  list(APPEND HF_PC_LIBS ${HF_PC_${module}_LIBRARIES})
endforeach()
list(TRANSFORM HF_PC_LIBS PREPEND " -l")
list(JOIN HF_PC_LIBS "" HF_PC_LIBS_TEXT)
configure_file(${CMAKE_CURRENT_LIST_DIR}/holdfast.pc.in ${PROJECT_BINARY_DIR}/holdfast.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/holdfast.pc DESTINATION ${HF_PC_DIR})

configure_package_config_file(${CMAKE_CURRENT_LIST_DIR}/HoldfastConfig.cmake.in
                              ${PROJECT_BINARY_DIR}/HoldfastConfig.cmake INSTALL_DESTINATION ${HF_CMAKE_DIR})
write_basic_package_version_file(${PROJECT_BINARY_DIR}/HoldfastConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${PROJECT_BINARY_DIR}/HoldfastConfig.cmake ${PROJECT_BINARY_DIR}/HoldfastConfigVersion.cmake
        DESTINATION ${HF_CMAKE_DIR})

# The page of a header, and an alias page for each function, so that "man hf_acquire" works.
function(hf_install_man page header)
  install(FILES ${PROJECT_SOURCE_DIR}/docs/man/${page} DESTINATION ${CMAKE_INSTALL_MANDIR}/man3)
  file(STRINGS ${PROJECT_SOURCE_DIR}/include/${header} lines REGEX "^HF_API ")
  foreach(line ${lines})
    string(REGEX MATCH "hf_[a-z_]+\\(" function ${line})
    string(REPLACE "(" "" function ${function})
    file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/man/${function}.3 CONTENT ".so man3/${page}\n")
    install(FILES ${PROJECT_BINARY_DIR}/man/${function}.3 DESTINATION ${CMAKE_INSTALL_MANDIR}/man3)
  endforeach()
endfunction()

if(EXISTS ${PROJECT_SOURCE_DIR}/docs/man)
  hf_install_man(holdfast.3 holdfast.h)
  hf_install_man(holdfast.3 holdfast/admin.h)
  hf_install_man(hf_guard.3 holdfast/guard.h)
  hf_install_man(hf_transaction.3 holdfast/transaction.h)
  hf_install_man(hf_transaction.3 holdfast/adapter.h)
  install(FILES ${PROJECT_SOURCE_DIR}/docs/man/holdfast-guards.7 DESTINATION ${CMAKE_INSTALL_MANDIR}/man7)
endif()
