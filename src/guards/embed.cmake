# Turns files into C: cmake -DOUT=texts.c -DARRAY=name -DFOLDER=. -DFILES=mysql/schema.sql,redis/guard.lua -P embed.cmake
#
# Each file <dialect>/<name>.* becomes a row of the array. A line "----" ends a row and begins the next. A line
# "---- <name>" also gives the next row its name. A line "\ir <path>" stands for that file of the same dialect.
cmake_minimum_required(VERSION 4.4)
string(REPLACE "," ";" files "${FILES}")
set(code "/* Made by guards/embed.cmake. */\n#include \"guards/texts.h\"\n\nconst hf__guard_text ${ARRAY}[] = {\n")
foreach(file IN LISTS files)
  cmake_path(GET file PARENT_PATH dialect)
  cmake_path(GET file STEM name)
  file(READ "${FOLDER}/${file}" text)
  while(text MATCHES "\\\\ir ([^\n]+)\n")
    file(READ "${FOLDER}/${dialect}/${CMAKE_MATCH_1}" part)
    string(REPLACE "${CMAKE_MATCH_0}" "${part}" text "${text}")
  endwhile()
  string(STRIP "${text}" text)
  if(NOT text MATCHES "^----")
    string(PREPEND text "----\n")
  endif()
  string(REPLACE "\n----\n" "\n---- ${name}\n" text "\n${text}")
  string(REGEX REPLACE "([\\\"?])" "\\\\\\1" text "${text}") # "??-" would be a trigraph
  string(REGEX REPLACE "\n---- ([a-z0-9_]+)\n" "\"}, {\"${dialect}\", \"\\1\", \"" text "${text}")
  string(REPLACE "\n" "\\n\"\n    \"" text "${text}")
  string(SUBSTRING "${text}" 4 -1 text) # the first row has no row before it to end
  string(APPEND code "${text}\"},\n")
endforeach()
file(WRITE "${OUT}" "${code}{0}};\n")
