# The native parts of the Python package. pip runs this file through scikit-build-core; see pyproject.toml.
#
#   holdfast/_native.abi3.so   holdfast/lib/libholdfast-python.so   holdfast/bin/holdfast
cmake_minimum_required(VERSION 4.4)
project(holdfast_python LANGUAGES NONE)

if(NOT LINUX)
  message(FATAL_ERROR "Holdfast builds from source only on Linux. On Windows and macOS, install the wheel for the system: "
                      "`make dist` builds it on Linux.")
endif()

function(need found what package)
  if(NOT found)
    message(FATAL_ERROR "Holdfast needs ${what}. In Debian and Ubuntu, install ${package}.")
  endif()
endfunction()

include(CheckLanguage)
check_language(C)
need("${CMAKE_C_COMPILER}" "a C compiler" "GCC 16 and libc6-dev")
enable_language(C)
set(CMAKE_C_STANDARD 23)
find_package(Python 3.15 COMPONENTS Interpreter Development.Module ${SKBUILD_SABI_COMPONENT})
need("${Python_FOUND}" "Python's headers" python3.15-dev)
find_package(PkgConfig)
need("${PKG_CONFIG_FOUND}" pkg-config pkg-config)
find_path(UTLIST_INCLUDE utlist.h)
need("${UTLIST_INCLUDE}" "the uthash headers" uthash-dev)
pkg_check_modules(DEFAULT_STORE QUIET sqlite3>=3.35)
need("${DEFAULT_STORE_FOUND}" "SQLite 3.35 for its default store" libsqlite3-dev)

if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/libholdfast) # in an sdist
  set(c_project libholdfast)
else()
  set(c_project ../..)
endif()
set(HF_CLI ON)
add_subdirectory(${c_project} holdfast EXCLUDE_FROM_ALL)
# A wheel cannot hold the symbolic links of a versioned library. The private name keeps an installed libholdfast, which
# may be older, from being loaded instead.
set_property(TARGET holdfast PROPERTY VERSION)
set_property(TARGET holdfast PROPERTY SOVERSION)
set_target_properties(holdfast PROPERTIES OUTPUT_NAME holdfast-python INSTALL_RPATH "$ORIGIN")
set_target_properties(holdfast_cli PROPERTIES EXCLUDE_FROM_ALL OFF INSTALL_RPATH "$ORIGIN/../lib")

if(SKBUILD_SABI_COMPONENT) # a free-threaded Python has no stable ABI
  set(stable_abi USE_SABI 3.15)
endif()
python_add_library(_native MODULE WITH_SOABI ${stable_abi} native/claim.c native/client.c native/connection.c
                   native/call.c native/figures.c native/guarded.c native/guards.c native/lock_set.c native/loss.c
                   native/module.c native/status.c native/system/unix.c native/wait.c)
target_compile_definitions(_native PRIVATE $<$<BOOL:${HF_POSIX}>:HF_POSIX>)
target_compile_options(_native PRIVATE -Wall -Wextra -Wshadow -Wno-missing-field-initializers
                                       $<$<BOOL:${HF_WERROR}>:-Werror>)
target_include_directories(_native PRIVATE ${UTLIST_INCLUDE})
target_link_libraries(_native PRIVATE Holdfast::holdfast)
set_target_properties(_native PROPERTIES C_VISIBILITY_PRESET hidden INSTALL_RPATH "$ORIGIN/lib")

install(TARGETS _native DESTINATION holdfast)
install(TARGETS holdfast DESTINATION holdfast/lib)
install(TARGETS holdfast_cli DESTINATION holdfast/bin)
install(FILES src/_holdfast_command.py DESTINATION .)
install(FILES ${c_project}/LICENSE DESTINATION ${SKBUILD_METADATA_DIR}/licenses)
