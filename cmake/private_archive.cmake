# Takes functions of another library into Holdfast under private names, so that a program may have its own version of that
# library. Otherwise the linker or the loader would give Holdfast the program's functions, whose structs may differ.
#
#   hf_private_archive(<result> <archive> <functions...>)
#
# Sets <result> to an object file with the functions, each renamed to hf__<function>, and with what they need of the
# archive. All other symbols are local. <result> is empty if the archive is missing or cannot go into a shared library.
function(hf_private_archive result archive)
  set(${result} "" PARENT_SCOPE)
  if(NOT LINUX OR NOT EXISTS "${archive}")
    return()
  endif()
  foreach(function IN LISTS ARGN)
    list(APPEND take --undefined=${function})
    # GNU's objcopy looks for the new name, and LLVM's for the old one.
    list(APPEND rename --redefine-sym=${function}=hf__${function} --keep-global-symbol=hf__${function}
                       --keep-global-symbol=${function})
  endforeach()
  cmake_path(GET archive STEM name)
  set(object ${CMAKE_CURRENT_BINARY_DIR}/${name}.o)
  foreach(step "${CMAKE_LINKER};-r;${take};${archive};-o;${object}.new"
               "${CMAKE_OBJCOPY};--remove-section=.group;${rename};${object}.new"
               "${CMAKE_LINKER};-shared;${object}.new;-o;${object}.so")
    execute_process(COMMAND ${step} RESULT_VARIABLE failed OUTPUT_QUIET ERROR_QUIET)
    if(failed)
      return()
    endif()
  endforeach()
  file(COPY_FILE ${object}.new ${object} ONLY_IF_DIFFERENT)
  file(REMOVE ${object}.new ${object}.so)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${archive})
  set(${result} ${object} PARENT_SCOPE)
endfunction()
