# One folder per store, the parts that they share, and the registry of all stores.
target_sources(holdfast_objects PRIVATE registry.c)
add_subdirectory(shared)
add_subdirectory(shared/trace)
add_subdirectory(sql/queue)
add_subdirectory(sql/server)
add_subdirectory(memory)

set(stores sqlite redis zookeeper etcd mysql postgresql kubernetes)
set(unknown ${HF_STORES})
list(REMOVE_ITEM unknown auto ${stores})
if(unknown)
  list(JOIN stores " " stores)
  message(FATAL_ERROR "HF_STORES has an unknown store: ${unknown}. Known are: ${stores}")
endif()

# hf_wants(<store> <variables...>) sets `wanted`. For an unwanted store it clears the variables that an earlier
# configure step has cached, so that the store's tests are left out as well.
macro(hf_wants store)
  set(wanted OFF)
  if(HF_STORES STREQUAL "auto" OR "${store}" IN_LIST HF_STORES)
    set(wanted ON)
  else()
    foreach(variable ${ARGN})
      unset(${variable} CACHE)
      unset(${variable})
    endforeach()
  endif()
endmacro()

# hf_store(<store> <is found> <packages> <folders...>) builds a store that is wanted and found. If a URL asks for a
# store that was left out, the registry's error message names the packages, on Linux.
function(hf_store store is_found packages)
  if(is_found)
    foreach(folder ${ARGN})
      add_subdirectory(${folder})
    endforeach()
    hf_part("store ${store}" "built")
  elseif("${store}" IN_LIST HF_STORES)
    message(FATAL_ERROR "HF_STORES asks for the store ${store}, which needs ${packages} (names in Debian and Ubuntu).")
  elseif(wanted)
    hf_part("store ${store}" "left out: it needs ${packages}")
  else()
    hf_part("store ${store}" "left out by HF_STORES")
  endif()
  if(NOT LINUX)
    set(packages "")
  endif()
  string(TOUPPER ${store} name)
  set_property(SOURCE registry.c TARGET_DIRECTORY holdfast_objects APPEND
               PROPERTY COMPILE_DEFINITIONS "HF_PACKAGES_${name}=\"${packages}\"")
endfunction()

hf_wants(sqlite SQLITE_FOUND)
if(wanted)
  pkg_check_modules(SQLITE QUIET IMPORTED_TARGET GLOBAL sqlite3>=3.35)
endif()
hf_store(sqlite "${SQLITE_FOUND}" "libsqlite3-dev 3.35" sql/sqlite)

# Redis, etcd and ZooKeeper share net/, which needs OpenSSL.
pkg_check_modules(OPENSSL QUIET IMPORTED_TARGET GLOBAL openssl>=3)

hf_wants(redis HIREDIS_FOUND)
if(wanted AND OPENSSL_FOUND)
  pkg_check_modules(HIREDIS QUIET IMPORTED_TARGET GLOBAL hiredis>=0.14)
endif()
hf_store(redis "${HIREDIS_FOUND}" "libhiredis-dev 0.14 and libssl-dev 3" redis redlock)

hf_wants(etcd NGHTTP2_FOUND)
if(wanted AND OPENSSL_FOUND)
  pkg_check_modules(NGHTTP2 QUIET IMPORTED_TARGET GLOBAL libnghttp2>=1.40)
endif()
hf_store(etcd "${NGHTTP2_FOUND}" "libnghttp2-dev 1.40 and libssl-dev 3" etcd)

# Only the tests use ZooKeeper's C client, as an independent peer.
hf_wants(zookeeper HF_ZOOKEEPER ZOOKEEPER_LIB)
if(wanted AND OPENSSL_FOUND)
  set(HF_ZOOKEEPER ON CACHE INTERNAL "the store zookeeper is built")
  if(NOT HF_STATIC)
    find_library(ZOOKEEPER_LIB zookeeper_mt)
  endif()
endif()
hf_store(zookeeper "${HF_ZOOKEEPER}" "libssl-dev 3" zookeeper)

if(HIREDIS_FOUND OR NGHTTP2_FOUND OR HF_ZOOKEEPER)
  add_subdirectory(net)
endif()

hf_wants(mysql MARIADB_FOUND)
if(wanted)
  pkg_check_modules(MARIADB QUIET IMPORTED_TARGET GLOBAL libmariadb>=3.3)
endif()
hf_store(mysql "${MARIADB_FOUND}" "libmariadb-dev 3.3" sql/mysql)

hf_wants(postgresql POSTGRES_FOUND)
if(wanted)
  pkg_check_modules(POSTGRES QUIET IMPORTED_TARGET GLOBAL libpq>=14)
endif()
hf_store(postgresql "${POSTGRES_FOUND}" "libpq-dev 14" sql/postgres)

# Older versions of libcurl let OpenSSL raise SIGPIPE.
hf_wants(kubernetes KUBERNETES_FOUND)
if(wanted)
  pkg_check_modules(KUBERNETES QUIET IMPORTED_TARGET GLOBAL libcurl>=7.88 jansson>=2.14 yaml-0.1)
endif()
hf_store(kubernetes "${KUBERNETES_FOUND}" "libcurl4-openssl-dev 7.88, libjansson-dev 2.14 and libyaml-dev"
         kubernetes/record kubernetes)

# The client libraries of these stores may use OpenSSL too.
if(OPENSSL_FOUND AND (MARIADB_FOUND OR POSTGRES_FOUND OR KUBERNETES_FOUND))
  target_sources(holdfast_objects PRIVATE shared/openssl_exit.c)
  target_link_libraries(holdfast_objects PUBLIC PkgConfig::OPENSSL)
  set_property(GLOBAL APPEND PROPERTY HF_PC_REQUIRES openssl)
else()
  target_sources(holdfast_objects PRIVATE shared/openssl_exit_none.c)
endif()
