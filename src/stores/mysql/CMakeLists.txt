# MySQL and MariaDB, by MariaDB's client library.
target_sources(holdfast_objects PRIVATE check.c conn.c connect.c dialect.c errors.c io.c mysql.c named_lock_notify.c
               target.c)
target_link_libraries(holdfast_objects PUBLIC PkgConfig::MARIADB)
target_compile_definitions(holdfast_objects PRIVATE HF_STORE_MYSQL)
set_property(GLOBAL APPEND PROPERTY HF_PC_REQUIRES libmariadb)
