hf_test(NAME conformance-sql-queue SOURCES queue.c INTERNAL)
