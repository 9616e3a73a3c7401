# Locks in ZooKeeper, in the layout of Apache Curator or of Kazoo. Each folder uses only those listed below it.
#
#   admin/      list, break, check
#   locks/      attempt, release, complete, renew
#   marks/      reading, writing and sweeping the marks of once
#   session/    the session, and the claims, watches and operations that live in it
#   net/        one connection to a server; the servers' addresses
#   protocol/   URL, messages, paths, node names and node data; no I/O
target_sources(
  holdfast_objects PRIVATE zookeeper.c
  admin/break.c admin/census.c admin/check.c admin/list.c admin/list_marks.c admin/walk.c
  locks/attempt.c locks/complete.c locks/end_try.c locks/mutex.c locks/once.c locks/release.c locks/renew.c
  locks/semaphore.c locks/stay.c
  marks/mark.c marks/mark_scan.c marks/sweep.c
  session/call.c session/claim.c session/cleanup.c session/connect.c session/events.c session/expiry.c session/io.c
  session/operation.c session/revocation.c session/session.c session/session_validity.c session/state.c
  session/watch.c session/folders.c
  net/connection.c net/hosts.c net/probe.c
  protocol/codes.c protocol/decode.c protocol/encode.c
  protocol/config.c protocol/mark_data.c protocol/node_data.c protocol/path.c protocol/queue.c)
target_compile_definitions(holdfast_objects PRIVATE HF_STORE_ZOOKEEPER)
