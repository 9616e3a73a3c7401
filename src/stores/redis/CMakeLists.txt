# One Redis or Valkey server: redis:, rediss: and redis+unix:. The wire format is hiredis's; TLS is OpenSSL's.

# The transport: one connection for the commands of all threads, and one thread for what no caller sees to.
target_sources(
  holdfast_objects PRIVATE config.c findings.c check_cluster.c single.c buffer.c reason.c at.c socket.c tls.c reader.c hello.c link.c park.c pump.c
                           pipeline.c conn.c)

target_link_libraries(holdfast_objects PUBLIC PkgConfig::HIREDIS PkgConfig::OPENSSL)
target_compile_definitions(holdfast_objects PRIVATE HF_STORE_REDIS)
set_property(GLOBAL APPEND PROPERTY HF_PC_REQUIRES hiredis openssl)

# Sentinels: who tells where the master is.
target_sources(holdfast_objects PRIVATE sentinel.c sentinel_vote.c)

# News: a second connection, on which waiters hear of what may let them in.
target_sources(holdfast_objects PRIVATE ears.c subscribe.c news.c layout.c)

# The scripts, as C: each hf__script_<name> is lua/<name>.lua with its inclusions.
set(scripts
    attempt_mutex attempt_fair attempt_rw attempt_permits attempt_plain
    release_mutex release_rw release_permits release_plain
    renew_mutex renew_rw renew_permits renew_plain
    places raise list break check)
file(GLOB lua CONFIGURE_DEPENDS lua/*.lua)
list(JOIN scripts "," scripts_joined)
add_custom_command(
  OUTPUT scripts.c
  COMMAND ${CMAKE_COMMAND} -DOUT=${CMAKE_CURRENT_BINARY_DIR}/scripts.c -DFOLDER=${CMAKE_CURRENT_SOURCE_DIR}/lua
          -DSCRIPTS=${scripts_joined} -P ${CMAKE_CURRENT_SOURCE_DIR}/lua/embed.cmake
  DEPENDS ${lua} lua/embed.cmake
  VERBATIM)
# A rule is known in its own folder only; the library's target is another's.
add_custom_target(holdfast_redis_scripts DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/scripts.c)
add_dependencies(holdfast_objects holdfast_redis_scripts)
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/scripts.c TARGET_DIRECTORY holdfast_objects
                            PROPERTIES GENERATED TRUE)

# The verbs on claims.
target_sources(
  holdfast_objects PRIVATE redis.c node.c slots.c scout.c cluster.c trip.c verb.c attempt.c release.c renew.c places.c
                           self.c answer.c lanes.c confirm.c resp.c
                           ${CMAKE_CURRENT_BINARY_DIR}/scripts.c)

# What people ask of a server.
target_sources(
  holdfast_objects PRIVATE look.c look_cluster.c list.c list_entry.c break.c check.c check_info.c check_rights.c
                           check_sentinel.c)

# As one of several servers that are asked together: redlock.
target_sources(holdfast_objects PRIVATE member.c raise.c conn_group.c)
