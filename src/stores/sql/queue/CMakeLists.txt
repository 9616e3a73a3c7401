# The ticket queue, rows, marks and lists, which all SQL stores share.
target_sources(holdfast_objects PRIVATE list.c mark.c page.c queue.c row.c)
