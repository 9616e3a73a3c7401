# The manual that `make install` installs. The site's own tests need a browser, and `make check T=docs` runs them.
if(HF_INSTALL AND NOT HF_SANITIZE AND NOT HF_STATIC)
  hf_test_command(NAME install-manual COMMAND ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/installed_manual.py
                                              ${CMAKE_COMMAND} ${PROJECT_BINARY_DIR})
endif()
