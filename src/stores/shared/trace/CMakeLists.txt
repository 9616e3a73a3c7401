target_sources(holdfast_objects PRIVATE trace.c)
