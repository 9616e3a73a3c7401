# The redlock: store: a majority of independent Redis servers, each of them a store of src/stores/redis.
target_sources(holdfast_objects PRIVATE
  quorum/doubts.c quorum/quorum_request.c quorum/round.c quorum/servers.c quorum/urls.c quorum/votes.c
  quorum/waiters.c
  locks/attempt.c locks/detach.c locks/fence.c locks/release.c locks/renew.c locks/undo.c
  admin.c redlock.c)
target_compile_definitions(holdfast_objects PRIVATE HF_STORE_REDLOCK)
