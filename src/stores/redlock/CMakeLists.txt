# The redlock: store: a majority of independent Redis servers, each of them a store of src/stores/redis.
target_sources(holdfast_objects PRIVATE admin.c attempt.c detach.c fence.c quorum_request.c redlock.c release.c renew.c
                                        round.c servers.c undo.c urls.c votes.c waiters.c)
target_compile_definitions(holdfast_objects PRIVATE HF_STORE_REDLOCK)
