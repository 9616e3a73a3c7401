# holdfast metrics and holdfast top. Without ncurses, top has only --once.
target_sources(holdfast_cli PRIVATE
  inventory.c jobs.c options.c
  prefixes.c metrics.c
  view.c top.c)

pkg_check_modules(NCURSES QUIET IMPORTED_TARGET GLOBAL ncursesw)
if(NCURSES_FOUND)
  target_sources(holdfast_cli PRIVATE poller.c session.c draw.c screen_ncurses.c)
  target_link_libraries(holdfast_cli PRIVATE PkgConfig::NCURSES)
  set_property(SOURCE draw.c screen_ncurses.c TARGET_DIRECTORY holdfast_cli
               PROPERTY COMPILE_DEFINITIONS NCURSES_WIDECHAR=1)
else()
  target_sources(holdfast_cli PRIVATE screen_none.c)
  hf_part("holdfast top" "only --once: the live view needs libncurses-dev")
endif()
