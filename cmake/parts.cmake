# The summary at the end of the configure step: which parts are built, and which package each omitted part needs.
# Package names are those of Debian and Ubuntu.
#
#   hf_need_module(<prefix> <module> <package>)   finds a required pkg-config module
#   hf_part(<name> <state>)                       adds a part to the summary
#   hf_print_parts()                              prints the summary

function(hf_need_module prefix module package)
  pkg_check_modules(${prefix} QUIET IMPORTED_TARGET GLOBAL ${module})
  if(NOT ${prefix}_FOUND)
    message(FATAL_ERROR "Holdfast needs ${module}, which pkg-config does not find. In Debian and Ubuntu it is the "
                        "package ${package}; scripts/install-packages build installs all build dependencies.")
  endif()
endfunction()

set_property(GLOBAL PROPERTY HF_PARTS "")

function(hf_part name state)
  string(LENGTH "${name}" length)
  math(EXPR blanks "20 - ${length}")
  string(REPEAT " " ${blanks} blanks)
  set_property(GLOBAL APPEND PROPERTY HF_PARTS "  ${name}${blanks}${state}")
endfunction()

function(hf_print_parts)
  get_property(parts GLOBAL PROPERTY HF_PARTS)
  message(STATUS "Holdfast ${PROJECT_VERSION}:")
  foreach(part IN LISTS parts)
    message(STATUS "${part}")
  endforeach()
endfunction()
