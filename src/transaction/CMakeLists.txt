# hf_transact() reaches a database only through the program's adapter, so every build has all dialects.
target_sources(holdfast_objects PRIVATE
  values/digests.c values/result.c values/text.c
  session/errors.c session/occupancy.c session/reply.c session/session.c session/wait.c
  dialects/dialects.c dialects/lock.c dialects/mysql.c dialects/permission.c
  dialects/postgresql.c dialects/scope.c dialects/sqlite.c
  attempt.c lock_in.c locks.c plan.c schema.c transact.c work.c)
