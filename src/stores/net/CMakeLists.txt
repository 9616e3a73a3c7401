# Code for stores that speak their server's protocol themselves. OpenSSL provides TLS.
target_sources(holdfast_objects PRIVATE dial.c dialer.c event_loop.c socket.c stream.c tls.c)
target_link_libraries(holdfast_objects PUBLIC PkgConfig::OPENSSL)
set_property(GLOBAL APPEND PROPERTY HF_PC_REQUIRES openssl)
