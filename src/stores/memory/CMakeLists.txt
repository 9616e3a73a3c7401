target_sources(holdfast_objects PRIVATE memory.c operations.c lock_table.c marks.c)
