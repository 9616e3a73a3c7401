# Guards need no store and no client library, so every build has all of them. Only Windows lacks that for files.
set(texts postgresql/schema.sql postgresql/statements.sql mysql/schema.sql mysql/statements.sql mysql/existing.sql
          sqlite/schema.sql sqlite/statements.sql redis/guard.lua)
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/embedded.c)
list(JOIN texts "," files)
add_custom_command(OUTPUT ${embedded} DEPENDS embed.cmake ${texts} VERBATIM
                   COMMAND ${CMAKE_COMMAND} -DOUT=${embedded} -DFOLDER=${CMAKE_CURRENT_SOURCE_DIR} -DFILES=${files}
                           -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake)
add_custom_target(holdfast_guard_texts DEPENDS ${embedded})
add_dependencies(holdfast_objects holdfast_guard_texts)
target_sources(holdfast_objects PRIVATE texts.c ${embedded})
if(WIN32)
  target_sources(holdfast_objects PRIVATE file_none.c)
else()
  target_sources(holdfast_objects PRIVATE file.c location.c)
endif()
