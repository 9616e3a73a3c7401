# Holdfast: the library, the command, the examples, the tests and the benchmarks.
#
# What is built where:  src/ the library   cli/ the command   examples/ tests/ bench/ each their own.
# Each store is built where its client library is there; scripts/packages/build.txt lists the packages.
# Inside another project (add_subdirectory, FetchContent) only the library is built, and nothing is installed.
cmake_minimum_required(VERSION 3.25...4.4) # the Debian packages are built with the CMake of Debian 12
project(holdfast VERSION 0.10.0 DESCRIPTION "Locks that hold across machines" LANGUAGES C)

# On other systems than Linux, the default is what compiles there: the library with two of its stores, and `serve`.
set(with_programs ${PROJECT_IS_TOP_LEVEL})
set(default_stores auto)
if(NOT LINUX)
  set(with_programs OFF)
  set(default_stores sqlite redis)
endif()
if(WIN32)
  set(default_stores redis postgresql)
endif()

option(HF_CLI "build the command" ${with_programs})
option(HF_EXAMPLES "build the examples" ${with_programs})
option(HF_TESTS "build the tests" ${with_programs})
option(HF_BENCH "build the benchmarks" ${with_programs})
option(HF_INSTALL "install what is built" ${PROJECT_IS_TOP_LEVEL})
option(HF_STATIC "link every program statically, and build no shared library" OFF)
option(HF_SELF_CONTAINED "link the libraries below the shared library into it, except SQLite" OFF)
option(HF_POSIX "use the POSIX variant of src/base/os on Linux too" OFF)
option(HF_WERROR "treat warnings as errors" OFF)
set(HF_STORES "${default_stores}" CACHE STRING
    "stores to build: auto (each whose library is there) or some of sqlite;redis;zookeeper;etcd;mysql;postgresql;kubernetes")
set(HF_SANITIZE "" CACHE STRING "sanitizers, as for -fsanitize= (address,undefined or thread)")

if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_C_VISIBILITY_PRESET hidden)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
# A parent project that links the library needs the targets of the libraries below it.
set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON)

include(GNUInstallDirs)
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
if(HF_STATIC OR HF_SELF_CONTAINED)
  set(PKG_CONFIG_ARGN --static)
  if(APPLE)
    add_link_options(LINKER:-dead_strip)
  else()
    add_link_options(LINKER:--gc-sections)
  endif()
endif()
if(HF_STATIC AND APPLE) # the system's own libraries are always shared there
  set(CMAKE_FIND_LIBRARY_SUFFIXES .a .tbd)
elseif(HF_STATIC)
  set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
  string(APPEND CMAKE_EXE_LINKER_FLAGS " -static")
endif()

add_compile_definitions(_GNU_SOURCE)
add_compile_options(-Wall -Wextra -Wshadow -Wvla -Wwrite-strings -Wpointer-arith -Wno-missing-field-initializers
                    "$<$<COMPILE_LANGUAGE:C>:-Wstrict-prototypes;-Wmissing-prototypes>")
if(HF_WERROR)
  add_compile_options(-Werror)
endif()
if(HF_SANITIZE)
  # Lines are all that a report needs to know, and without the rest it builds in two thirds of the time.
  add_compile_options(-fsanitize=${HF_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all -O1 -g1)
  add_link_options(-fsanitize=${HF_SANITIZE})
endif()

# Only an example and a test are in C++. They are left out where its compiler may be for another target than the C one.
if((HF_EXAMPLES OR HF_TESTS) AND NOT HF_STATIC AND NOT CMAKE_CROSSCOMPILING
   AND NOT (HF_SANITIZE AND CMAKE_C_COMPILER_ID MATCHES Clang))
  include(CheckLanguage)
  check_language(CXX)
  if(CMAKE_CXX_COMPILER)
    enable_language(CXX)
    set(HF_HAS_CXX ON)
  endif()
endif()

include(cmake/parts.cmake)
include(cmake/private_archive.cmake)
add_subdirectory(src)
if(HF_CLI)
  add_subdirectory(cli)
elseif(PROJECT_IS_TOP_LEVEL AND NOT LINUX)
  add_subdirectory(cli/serve)
endif()
if(HF_EXAMPLES)
  add_subdirectory(examples)
endif()
if(HF_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
if(HF_BENCH)
  add_subdirectory(bench)
endif()
if(HF_INSTALL AND NOT HF_STATIC)
  include(cmake/install.cmake)
  include(cmake/manual.cmake)
endif()
hf_print_parts()
