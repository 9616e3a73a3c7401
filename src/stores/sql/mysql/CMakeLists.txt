# MySQL and MariaDB, by MariaDB's client library.
target_sources(holdfast_objects PRIVATE check.c conn.c connect.c dialect.c errors.c freeze.c io.c mysql.c
               named_lock_notify.c survey.c target.c)
target_link_libraries(holdfast_objects PUBLIC PkgConfig::MARIADB)
target_compile_definitions(holdfast_objects PRIVATE HF_STORE_MYSQL)
set(HF_MYSQL_PLUGINS "" CACHE STRING "for a bundled libmariadb: the folder of its plugins, relative to that library")
set_property(SOURCE connect.c TARGET_DIRECTORY holdfast_objects APPEND
             PROPERTY COMPILE_DEFINITIONS HF_MYSQL_PLUGINS="${HF_MYSQL_PLUGINS}")
set_property(GLOBAL APPEND PROPERTY HF_PC_REQUIRES libmariadb)
