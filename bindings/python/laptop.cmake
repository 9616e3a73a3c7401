# The module for Windows or macOS, as one file that contains the library. scripts/release/make-portable-wheels adds this target
# to the build of that system's agent, so the library is compiled once. HF_PYTHON is the folder of a Python 3.14 for that
# system, of which only the headers and the import library are used. Python 3.15 has all of that version's stable ABI.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/native/*.c)
set(kind MODULE)
if(APPLE)
  set(kind SHARED) # zig cc cannot link a bundle, and Python loads a dynamic library just as well
endif()
add_library(python_module ${kind} EXCLUDE_FROM_ALL ${sources})
target_compile_definitions(python_module PRIVATE Py_LIMITED_API=0x030E0000)
target_compile_options(python_module PRIVATE -Wall -Wextra -Wshadow -Wno-missing-field-initializers)
target_link_libraries(python_module PRIVATE holdfast_static holdfast_libc)
target_link_options(python_module PRIVATE -s)
set_target_properties(python_module PROPERTIES C_VISIBILITY_PRESET hidden PREFIX "" OUTPUT_NAME _native
                                               LIBRARY_OUTPUT_DIRECTORY python)
find_path(UTLIST_INCLUDE utlist.h REQUIRED)
target_include_directories(python_module SYSTEM PRIVATE ${UTLIST_INCLUDE})

if(WIN32)
  target_sources(python_module PRIVATE ${CMAKE_CURRENT_LIST_DIR}/native/system/windows.c)
  target_compile_definitions(python_module PRIVATE MS_WIN64) # pyconfig.h defines it only for Microsoft's compiler
  target_include_directories(python_module SYSTEM PRIVATE ${HF_PYTHON}/include)
  target_link_libraries(python_module PRIVATE ${HF_PYTHON}/libs/python3.lib ws2_32)
  set_target_properties(python_module PROPERTIES SUFFIX .pyd)
else()
  target_sources(python_module PRIVATE ${CMAKE_CURRENT_LIST_DIR}/native/system/unix.c)
  target_include_directories(python_module SYSTEM PRIVATE ${HF_PYTHON}/include/python3.14)
  target_link_options(python_module PRIVATE LINKER:-undefined,dynamic_lookup LINKER:-dead_strip)
  set_target_properties(python_module PROPERTIES SUFFIX .abi3.so)
endif()
