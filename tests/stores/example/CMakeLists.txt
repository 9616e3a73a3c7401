# The store of src/stores/writing-a-store.md. tests/shipping/install builds it against the installed package.
set(store ${PROJECT_SOURCE_DIR}/examples/store)
hf_test(NAME conformance-example SOURCES contract.c ${store}/table_store.c INTERNAL LIBS test_conformance TIMEOUT 300)
target_include_directories(test_conformance-example PRIVATE ${store})
