target_sources(holdfast_objects PRIVATE
  admin.c async.c forget.c handle.c job.c job_reports.c latch.c locking.c metrics.c once.c open.c stats.c store_file.c
  tokens.c)
