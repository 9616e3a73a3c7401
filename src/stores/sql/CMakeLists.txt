# The ticket queue, rows and lists, which all SQL stores share.
target_sources(holdfast_objects PRIVATE list.c queue.c row.c)
