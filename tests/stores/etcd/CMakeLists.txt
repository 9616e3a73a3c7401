# Tests that are specific to etcd. Each starts its own server or cluster.
hf_test_program(test_conformance-etcd SOURCES contract.c INTERNAL LIBS test_conformance)
hf_test_command(NAME conformance-etcd COMMAND with_store etcd $<TARGET_FILE:test_conformance-etcd> @URL@?session=120
                TIMEOUT 400)
