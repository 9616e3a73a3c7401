# Adds the text of --notices to the target holdfast_cli.
set(HF_NOTICES "" CACHE FILEPATH "a file with the licences of the libraries in the command, for --notices")
set(notices ${HF_NOTICES})
if(NOT notices)
  set(notices ${CMAKE_CURRENT_BINARY_DIR}/no_notices)
  file(CONFIGURE OUTPUT ${notices} CONTENT "")
endif()
target_sources(holdfast_cli PRIVATE ${PROJECT_SOURCE_DIR}/cli/common/notices.c)
set_property(SOURCE ${PROJECT_SOURCE_DIR}/cli/common/notices.c PROPERTY COMPILE_DEFINITIONS NOTICES="${notices}")
