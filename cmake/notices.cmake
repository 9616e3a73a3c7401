# Adds the text of --notices to the target holdfast_cli.
set(HF_NOTICES "" CACHE FILEPATH "a file with the licences of the libraries in the command, for --notices")
target_sources(holdfast_cli PRIVATE ${PROJECT_SOURCE_DIR}/cli/common/notices.c)
if(HF_NOTICES)
  set_property(SOURCE ${PROJECT_SOURCE_DIR}/cli/common/notices.c PROPERTY COMPILE_DEFINITIONS NOTICES="${HF_NOTICES}")
endif()
