# Installs the manual as it is in the repository, so that the page which a message calls docs/reference/guards.md is
# share/doc/holdfast/docs/reference/guards.md. The site's generator is not needed for that.
install(DIRECTORY docs DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES README.md CHANGELOG.md SECURITY.md DESTINATION ${CMAKE_INSTALL_DOCDIR})

# Some links lead to files that are not installed, such as the examples. Each becomes a text that names the file.
install(CODE "set(tree [[${PROJECT_SOURCE_DIR}]])\nset(manual [[${CMAKE_INSTALL_DOCDIR}]])")
install(CODE [=[
  cmake_path(ABSOLUTE_PATH manual BASE_DIRECTORY "${CMAKE_INSTALL_PREFIX}/")
  get_filename_component(manual "$ENV{DESTDIR}${manual}" ABSOLUTE)
  file(GLOB_RECURSE pages RELATIVE "${tree}" "${tree}/docs/*.md")
  foreach(page IN LISTS pages ITEMS README.md CHANGELOG.md SECURITY.md)
    file(READ "${manual}/${page}" text)
    cmake_path(GET page PARENT_PATH folder)
    string(REGEX MATCHALL "\\([A-Za-z0-9_./-]+[#)]" links "${text}")
    list(TRANSFORM links REPLACE "[(#)]" "")
    foreach(link IN LISTS links)
      cmake_path(APPEND folder "${link}" OUTPUT_VARIABLE target)
      cmake_path(NORMAL_PATH target)
      if(EXISTS "${tree}/${target}" AND NOT EXISTS "${manual}/${target}")
        string(REGEX REPLACE "\\[([^][]*)\\]\\(${link}(#[^)]*)?\\)" "\\1 (`${target}` in the repository)"
                             text "${text}")
      endif()
    endforeach()
    file(WRITE "${manual}/${page}" "${text}")
  endforeach()
]=])
