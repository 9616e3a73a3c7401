hf_test(NAME conformance-redis-corners SOURCES corners.c INTERNAL LIBS test_conformance test_redis_server TIMEOUT 120)
hf_test_command(NAME faults-redis-scripts
                COMMAND with_store redis ${HF_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/scripts.py @URL@
                        ${PROJECT_SOURCE_DIR}/src/stores/redis/lua TIMEOUT 180)
hf_test_command(NAME faults-redis-long-queue
                COMMAND with_store redis ${HF_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/long_queue.py @URL@
                        ${PROJECT_SOURCE_DIR}/src/stores/redis/lua TIMEOUT 180)
