# Tests of the command. The pytest programs (Debian's python3-pytest) run it as real processes.
set(cli ${PROJECT_SOURCE_DIR}/cli)
hf_test(NAME cli-units SOURCES units.c ${cli}/common/duration.c ${cli}/common/text.c ${cli}/common/secret.c)
target_include_directories(test_cli-units PRIVATE ${cli})
hf_test(NAME cli-guardian SOURCES guardian.c ${cli}/run/guardian.c ${cli}/run/guardian_loop.c ${cli}/run/command.c
                                  ${cli}/run/helper.c ${cli}/run/hook.c ${cli}/run/job.c ${cli}/run/signals.c)
target_include_directories(test_cli-guardian PRIVATE ${cli})
target_link_options(test_cli-guardian PRIVATE -Wl,--wrap=setpgid,--wrap=waitpid)

if(HF_CLI)
  set(parts exit_codes kill loss terminal admin bench)
  if(HF_TEST_REDIS)
    list(APPEND parts redis)
  endif()
  foreach(part ${parts})
    hf_test_command(
      NAME cli-${part}
      COMMAND ${HF_PYTHON} -B -m pytest -q -rA -s -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR}/test_${part}.py
      TIMEOUT 240
      ENV HOLDFAST=$<TARGET_FILE:holdfast_cli> HF_TEST_PYTHON=${HF_PYTHON})
  endforeach()
endif()
