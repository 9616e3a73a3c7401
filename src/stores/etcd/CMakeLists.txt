# The etcd store. It speaks gRPC, and libnghttp2 provides HTTP/2. Each folder uses only the folders listed before it.
target_sources(holdfast_objects PRIVATE protocol/config.c protocol/cursor.c protocol/layout.c protocol/protobuf.c
                                        protocol/queue.c protocol/txn.c)
target_sources(holdfast_objects PRIVATE net/channel.c net/http.c net/errors.c net/grpc.c)
target_sources(holdfast_objects PRIVATE session/claim.c session/deletes.c session/lease.c
                                        session/operation.c session/overdue.c session/session.c session/timer.c
                                        session/watches.c)
target_sources(holdfast_objects PRIVATE locks/attempt.c locks/once.c locks/release.c locks/renew.c locks/stay.c
                                        locks/token.c)
target_sources(holdfast_objects PRIVATE admin/break.c admin/check.c admin/list.c admin/scan.c admin/version.c)
target_sources(holdfast_objects PRIVATE etcd.c)

target_link_libraries(holdfast_objects PUBLIC PkgConfig::NGHTTP2)
set_property(SOURCE ../registry.c TARGET_DIRECTORY holdfast_objects APPEND PROPERTY COMPILE_DEFINITIONS HF_STORE_ETCD)
set_property(GLOBAL APPEND PROPERTY HF_PC_REQUIRES libnghttp2)
