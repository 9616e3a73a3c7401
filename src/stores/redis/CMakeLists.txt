# The Redis and Valkey store: one server, a master behind Sentinels, or a cluster. hiredis parses the replies.
# Each folder uses only the folders listed before it.
target_sources(holdfast_objects PRIVATE protocol/census.c protocol/config.c protocol/info.c protocol/layout.c
                                        protocol/reader.c protocol/reason.c protocol/reply.c protocol/resp.c)
target_sources(holdfast_objects PRIVATE net/connection.c net/endpoint.c net/handshake.c net/reconnect.c net/unsafe.c)
target_sources(holdfast_objects PRIVATE connection/client_info.c connection/errors.c
                                        connection/group.c connection/lending.c
                                        connection/multiplexer.c connection/multiplexer_io.c
                                        connection/park.c connection/pipeline.c connection/silent_connection.c
                                        connection/wait_pool.c)
target_sources(holdfast_objects PRIVATE pubsub/listener.c pubsub/listener_io.c pubsub/messages.c pubsub/subscriptions.c)
target_sources(holdfast_objects PRIVATE sentinel/sentinel.c sentinel/vote.c)
target_sources(holdfast_objects PRIVATE routing/cluster.c routing/node.c routing/routed_command.c routing/single.c
                                        routing/slots.c routing/topology_refresh.c)
target_sources(holdfast_objects PRIVATE locks/attempt.c locks/confirm.c locks/confirmed_renewal.c locks/detach.c
                                        locks/fair_entries.c locks/set.c
                                        locks/operation.c locks/raise_fence.c locks/release.c locks/renew.c
                                        locks/renew_command.c locks/restart.c locks/wait_batch.c)
target_sources(holdfast_objects PRIVATE admin/admin.c admin/break.c admin/check.c admin/check_cluster.c
                                        admin/check_info.c admin/check_permissions.c
                                        admin/check_sentinel.c admin/dispatch.c admin/list.c admin/list_entry.c)
target_sources(holdfast_objects PRIVATE redis.c redlock_server.c)

target_compile_definitions(holdfast_objects PRIVATE HF_STORE_REDIS)

# The structs of hiredis differ from version to version, so the library has its own copy of the reader.
set(functions freeReplyObject redisReaderCreate redisReaderFeed redisReaderFree redisReaderGetReply)
set(reader "")
if(NOT HF_STATIC)
  list(GET HIREDIS_LINK_LIBRARIES 0 archive)
  cmake_path(REPLACE_EXTENSION archive .a)
  hf_private_archive(reader ${archive} ${functions})
  if(NOT reader)
    hf_part("hiredis" "shared, for lack of a usable libhiredis.a: a program must not have another version of hiredis")
  endif()
endif()
if(reader)
  list(TRANSFORM functions REPLACE ".+" "\\0=hf__\\0")
  target_compile_definitions(holdfast_objects PUBLIC ${functions})
  target_compile_options(holdfast_objects PUBLIC ${HIREDIS_CFLAGS})
  target_sources(holdfast_objects INTERFACE ${reader})
else()
  target_link_libraries(holdfast_objects PUBLIC PkgConfig::HIREDIS)
  set_property(GLOBAL APPEND PROPERTY HF_PC_REQUIRES hiredis)
endif()

# The Lua scripts are compiled in: hf__script_<name> is lua/<name>.lua with its includes expanded.
set(scripts
    attempt_mutex attempt_fair attempt_rw attempt_permits attempt_plain attempt_once attempt_set
    release_mutex release_rw release_permits release_plain release_once release_set
    undo_mutex undo_rw undo_plain renew_mutex renew_rw renew_permits renew_plain detach
    fair_entries fair_places raise_fence list list_marks scan_locks break check)
file(GLOB lua CONFIGURE_DEPENDS lua/*.lua)
list(JOIN scripts "," scripts_joined)
add_custom_command(
  OUTPUT scripts.c
  COMMAND ${CMAKE_COMMAND} -DOUT=${CMAKE_CURRENT_BINARY_DIR}/scripts.c -DFOLDER=${CMAKE_CURRENT_SOURCE_DIR}/lua
          -DSCRIPTS=${scripts_joined} -P ${CMAKE_CURRENT_SOURCE_DIR}/lua/embed.cmake
  DEPENDS ${lua} lua/embed.cmake
  VERBATIM)
# A custom command is visible only in its own directory, and the library target is defined in another one.
add_custom_target(holdfast_redis_scripts DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/scripts.c)
add_dependencies(holdfast_objects holdfast_redis_scripts)
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/scripts.c TARGET_DIRECTORY holdfast_objects
                            PROPERTIES GENERATED TRUE)
target_sources(holdfast_objects PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/scripts.c)
