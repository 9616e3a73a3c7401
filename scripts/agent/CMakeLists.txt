# The project of scripts/build-agent: the command alone, with the library inside, so that it can be copied anywhere.
cmake_minimum_required(VERSION 4.4)
project(holdfast_agent LANGUAGES C)

set(HF_CLI ON CACHE BOOL "")
add_subdirectory(../.. holdfast)

get_target_property(libraries holdfast_cli LINK_LIBRARIES)
list(TRANSFORM libraries REPLACE "^Holdfast::holdfast$" Holdfast::holdfast_static)
set_target_properties(holdfast_cli PROPERTIES LINK_LIBRARIES "${libraries}")
