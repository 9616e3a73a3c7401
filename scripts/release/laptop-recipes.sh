# SPDX-License-Identifier: MIT
#
# The recipes of scripts/release/static-libraries that differ for macOS and Windows. That script reads this file after
# its own recipes, so these replace them.
# shellcheck shell=bash disable=SC2154 # the variables are those of scripts/release/static-libraries

# macOS keeps its public CAs in /etc/ssl/cert.pem. On Windows any user could create a folder \etc\ssl, so OpenSSL gets
# one that only an administrator can write. No openssl.cnf is read, because that of macOS belongs to another library.
build_openssl() {
    local platform=darwin64-${processor/aarch64/arm64} folder=/etc/ssl
    [ "$system" != Windows ] || platform=mingw64 folder='C:/Program Files/Common Files/SSL'
    ./Configure "$platform" --prefix="$prefix" --libdir=lib no-{asm,autoload-config,ui-console} \
        no-{shared,tests,engine,async,dso,legacy,module,cmp,cms,ct,ts,srp,dtls,comp,ssl3} \
        no-{idea,seed,whirlpool,mdc2,md4,rc4,bf,cast,sm2,sm3,sm4,aria,camellia,ec2m}
    make -j "$jobs" OPENSSLDIR="$folder" build_libs
    make install_dev
}

# PostgreSQL's makefiles add these options. Its sigsetjmp() for MinGW passes a pointer that newer compilers refuse.
[ "$system" != Windows ] || export COPT=-Wno-incompatible-pointer-types

# On Windows, libpq defines some functions of pthreads for itself. They are renamed, or they would replace the real
# ones. PostgreSQL's makefile has no rule for an archive there. The trials of newer processors are answered in
# advance, because zig cc would build its whole run-time library again for each.
build_postgresql() {
    local host=$processor-apple-darwin22 folder=/etc/postgresql renamed=() needed='' name
    if [ "$system" = Windows ]; then
        host=$processor-w64-mingw32 folder=C:/Windows/System32/postgresql
        renamed=(self setspecific getspecific mutex_{init,lock,unlock})
        needed='-lws2_32 -lcrypt32 -lsecur32 -lshell32'
    fi
    for name in "${renamed[@]}"; do
        echo "#define pthread_$name pq_pthread_$name"
    done >>src/include/pg_config_manual.h
    sed -i 's|"/var/run/postgresql"|"/tmp"|' src/include/pg_config_manual.h # Debian's patch has moved the socket
    sed -i '/^LDFLAGS=/d' src/template/win32 # zig cc lacks these options
    sed -i 's/^\(%_shlib.o: %.c\) %.o/\1/' src/{port,common}/Makefile # or each file is compiled twice
    ./configure --build="$(uname -m)-build-linux-gnu" --host="$host" --prefix="$prefix" --sysconfdir="$folder" \
        --with-ssl=openssl --without-{readline,zlib,icu} --with-includes="$prefix/include" \
        --with-libraries="$prefix/lib" PG_SYSROOT=none LIBS="$needed" \
        pgac_cv_{xsave_intrinsics__mxsave,sse42_crc32_intrinsics__msse4_2}=no \
        pgac_cv_avx512_popcnt_intrinsics__mavx512vpopcntdq__mavx512bw=no
    sed -i '/^LIBOBJS/s/\.obj/.o/g' src/Makefile.global # configure has seen zig cc's own suffix
    make -C src/backend generated-headers
    make -j "$jobs" -C src/port libpgport_shlib.a
    make -j "$jobs" -C src/common libpgcommon_shlib.a
    # shellcheck disable=SC2016 # the dollars are make's
    echo 'archive: $(OBJS); $(AR) rcs libpq.a $^' >>src/interfaces/libpq/Makefile
    make -j "$jobs" -C src/interfaces/libpq archive WIN32RES=
    cp src/{interfaces/libpq/libpq,common/libpgcommon_shlib,port/libpgport_shlib}.a "$prefix/lib"
    cp src/interfaces/libpq/libpq-{fe,events}.h src/include/{postgres_ext,pg_config_ext}.h "$prefix/include"
    describe libpq "$version" include "-lpq -lpgcommon_shlib -lpgport_shlib -lssl -lcrypto $needed"
}

# SQLite is a part of macOS, and the linker needs only a list of its functions. Apple leaves some functions out, so the
# list has those that Holdfast calls, each of which is in Apple's own list. macOS 13 has SQLite 3.39.
lay_system_sqlite() {
    local functions=(bind_{blob,int64,text} busy_handler changes close column_{blob,bytes,count,int64,text,type}
        db_config errstr exec extended_errcode file_control finalize get_autocommit libversion libversion_number
        open_v2 prepare_v2 prepare_v3 reset step threadsafe vfs_{find,register,unregister} wal_checkpoint_v2)
    replace "$prefix/lib/libsqlite3.tbd" 644 <<END
--- !tapi-tbd
tbd-version: 4
targets: [ x86_64-macos, arm64-macos ]
install-name: '/usr/lib/libsqlite3.dylib'
current-version: 9
compatibility-version: 9
exports:
  - targets: [ x86_64-macos, arm64-macos ]
    symbols: [ $(printf '_sqlite3_%s, ' "${functions[@]}" | sed 's/, $//') ]
...
END
    cp -u /usr/include/sqlite3.h "$prefix/include/"
    [ -e "$prefix/lib/pkgconfig/sqlite3.pc" ] || describe sqlite3 3.39.5 include -lsqlite3
}

notices() {
    local toolchain=("$zig"/venv/lib/*/site-packages/ziglang)
    heading "Libraries"
    echo "Holdfast's files for macOS and Windows hold some or all of the libraries below."
    library_notices
    if [ "$system" = Windows ]; then
        heading "the IANA time zone database" && echo "The database is in the public domain."
        heading MinGW-w64 && cat "${toolchain[0]}/lib/libc/mingw/COPYING"
        heading "winpthreads, of MinGW-w64"
        sed '/^#/,$d' "${toolchain[0]}/lib/libc/include/any-windows-any/pthread.h"
    fi
    heading "the run-time library of zig cc" && cat "${toolchain[0]}/LICENSE"
}
