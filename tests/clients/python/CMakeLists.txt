# A short run of the Python package: its tests that need only pytest, on this build's library and two stores.
# tests/clients/python/check-python builds the wheel and runs all tests on each store.
if(HF_SANITIZE OR HF_STATIC OR CMAKE_CROSSCOMPILING OR NOT SQLITE_FOUND) # Python could not load the library
  return()
endif()
# HF_PYTHON, the system's interpreter, may be too old for the package.
find_package(Python 3.15 QUIET COMPONENTS Interpreter Development.Module)
if(NOT Python_FOUND)
  message(STATUS "Tests: the Python package is left out, because it needs Python 3.15 or later, with its headers")
  return()
endif()
execute_process(COMMAND ${Python_EXECUTABLE} -B -c "import pytest" RESULT_VARIABLE lacks_pytest ERROR_QUIET)
if(lacks_pytest)
  message(STATUS "Tests: the Python package is left out, until you run: ${Python_EXECUTABLE} -m pip install pytest")
  return()
endif()

# The package is the extension module beside links to the sources.
set(source ${PROJECT_SOURCE_DIR}/bindings/python)
set(package ${CMAKE_CURRENT_BINARY_DIR}/holdfast)
file(MAKE_DIRECTORY ${package})
file(GLOB modules CONFIGURE_DEPENDS RELATIVE ${source}/src/holdfast ${source}/src/holdfast/*)
foreach(module ${modules})
  file(CREATE_LINK ${source}/src/holdfast/${module} ${package}/${module} SYMBOLIC)
endforeach()

file(GLOB native CONFIGURE_DEPENDS ${source}/native/*.c)
add_library(test_python_native MODULE ${native} ${source}/native/system/unix.c)
set_target_properties(test_python_native PROPERTIES OUTPUT_NAME _native PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${package})
target_compile_definitions(test_python_native PRIVATE $<$<BOOL:${HF_POSIX}>:HF_POSIX>)
target_compile_options(test_python_native PRIVATE -w) # the wheel's build has the warnings that suit Python's API
target_include_directories(test_python_native SYSTEM PRIVATE ${Python_INCLUDE_DIRS})
target_link_libraries(test_python_native PRIVATE Holdfast::holdfast)

set(stores sqlite)
if(HF_TEST_REDIS)
  string(APPEND stores " redis")
endif()
set(parts lock asyncio loss once results tokens)
list(TRANSFORM parts REPLACE ".+" "${source}/tests/test_\\0.py")
hf_test_command(NAME python-package TIMEOUT 240
                COMMAND ${Python_EXECUTABLE} -B -m pytest -q -p no:cacheprovider -p holdfast.testing --basetemp=tmp
                        ${parts}
                ENV PYTHONPATH=${CMAKE_CURRENT_BINARY_DIR} PYTHONDONTWRITEBYTECODE=1 HF_BUILD=${PROJECT_BINARY_DIR}
                    "HF_STORES=${stores}")
