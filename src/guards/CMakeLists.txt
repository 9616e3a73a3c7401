# Adds the files to the library, as the array hf__<name>_texts.
function(hf_embed_texts name)
  set(script ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/embed.cmake)
  set(embedded ${CMAKE_CURRENT_BINARY_DIR}/${name}_texts.c)
  list(JOIN ARGN "," files)
  file(GLOB parts CONFIGURE_DEPENDS */schema/*.sql)
  add_custom_command(OUTPUT ${embedded} DEPENDS ${script} ${ARGN} ${parts} VERBATIM
                     COMMAND ${CMAKE_COMMAND} -DOUT=${embedded} -DARRAY=hf__${name}_texts
                             -DFOLDER=${CMAKE_CURRENT_SOURCE_DIR} -DFILES=${files} -P ${script})
  add_custom_target(holdfast_${name}_texts DEPENDS ${embedded})
  add_dependencies(holdfast_objects holdfast_${name}_texts)
  target_sources(holdfast_objects PRIVATE ${embedded})
endfunction()

# Guards need no store and no client library, so every build has all of them. Only Windows lacks that for files.
hf_embed_texts(guard postgresql/schema.sql postgresql/statements.sql mysql/schema.sql mysql/statements.sql
               mysql/existing.sql mysql/script.sql sqlite/schema.sql sqlite/statements.sql redis/guard.lua
               postgresql/uninstall.sql mysql/uninstall.sql mysql/too_old.sql mysql/replace.sql)
target_sources(holdfast_objects PRIVATE rule.c texts.c triggers.c)
if(WIN32)
  target_sources(holdfast_objects PRIVATE file_none.c)
else()
  target_sources(holdfast_objects PRIVATE file.c location.c)
endif()
