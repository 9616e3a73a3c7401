/* SPDX-License-Identifier: MIT */
/* See interpose.h. */
#include "stores/zookeeper/net/interpose.h"

#include <dlfcn.h>
#include <elf.h>
#include <link.h>
#include <pthread.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/fair_mutex.h"

typedef struct table {
    const char *relocations; /* ElfW(Rela)s or ElfW(Rel)s */
    size_t      size, entry_size;
} table;

typedef struct library {
    ElfW(Addr) base;
    const ElfW(Sym) * symbols;
    const char *strings;
    table       calls, addresses;
    ElfW(Addr) relro_start, relro_end; /* made read-only by the loader */
    unsigned redirected;               /* libc calls redirected */
    bool     failed;
} library;

#define FORK_TIMEOUT_MS 2000 /* for a name lookup in progress */

static hf__fair_mutex resolver_mutex = {.mutex = PTHREAD_MUTEX_INITIALIZER}; /* held by lookups and by fork() */
static bool           locked_for_fork, resolver_unsafe;

static int socket_cloexec(int domain, int type, int protocol)
{
    return socket(domain, type | SOCK_CLOEXEC, protocol);
}

/* The C client sends a request's 4-byte length separately, and the body right after it. */
static ssize_t send_coalesced(int fd, const void *data, size_t len, int flags)
{
    return send(fd, data, len, flags | MSG_NOSIGNAL | (len == 4 ? MSG_MORE : 0));
}

/* Fails in a child that was forked during a lookup, where the resolver's locks may be held for ever. */
int hf__zk_resolve(const char *node, const char *service, const struct addrinfo *hints, struct addrinfo **res)
{
    int result;

    hf__fair_mutex_lock(&resolver_mutex, HF_NEVER_US);
    result = resolver_unsafe ? EAI_AGAIN : getaddrinfo(node, service, hints, res);
    hf__fair_mutex_unlock(&resolver_mutex);
    return result;
}

static void before_fork(void)
{
    locked_for_fork = hf__fair_mutex_lock(&resolver_mutex, hf__after_ms(hf__now_us(), FORK_TIMEOUT_MS));
}

static void after_fork(void)
{
    if (locked_for_fork)
        hf__fair_mutex_unlock(&resolver_mutex);
}

static void in_child(void)
{
    resolver_unsafe = resolver_unsafe || !locked_for_fork;
    hf__fair_mutex_init(&resolver_mutex);
}

/* Some loaders do not relocate the addresses in the dynamic section. */
static const void *address(const library *lib, ElfW(Addr) value)
{
    return (const void *)(value < lib->base ? value + lib->base : value);
}

static void read_dynamic(library *lib, const ElfW(Dyn) * dynamic)
{
    for (; dynamic->d_tag != DT_NULL; dynamic++) {
        ElfW(Addr) value = dynamic->d_un.d_ptr;
        switch (dynamic->d_tag) {
        case DT_SYMTAB:
            lib->symbols = address(lib, value);
            break;
        case DT_STRTAB:
            lib->strings = address(lib, value);
            break;
        case DT_JMPREL:
            lib->calls.relocations = address(lib, value);
            break;
        case DT_PLTRELSZ:
            lib->calls.size = value;
            break;
        case DT_PLTREL:
            lib->calls.entry_size = value == DT_RELA ? sizeof(ElfW(Rela)) : sizeof(ElfW(Rel));
            break;
        case DT_RELA:
        case DT_REL:
            lib->addresses.relocations = address(lib, value);
            break;
        case DT_RELASZ:
        case DT_RELSZ:
            lib->addresses.size = value;
            break;
        case DT_RELAENT:
        case DT_RELENT:
            lib->addresses.entry_size = value;
            break;
        default:
            break;
        }
    }
}

static size_t symbol_of(ElfW(Xword) info)
{
    return sizeof(ElfW(Addr)) == 8 ? (size_t)(info >> 32) : (size_t)(info >> 8);
}

static bool patch_slot(const library *lib, ElfW(Addr) slot, void *to)
{
    long  page = sysconf(_SC_PAGESIZE);
    void *start = (void *)(slot & ~((ElfW(Addr))page - 1));
    bool  is_relro = slot >= lib->relro_start && slot < lib->relro_end;

    if (is_relro && mprotect(start, (size_t)page, PROT_READ | PROT_WRITE) != 0)
        return false;
    __atomic_store_n((void **)slot, to, __ATOMIC_RELAXED);
    return !is_relro || mprotect(start, (size_t)page, PROT_READ) == 0;
}

/* Returns NULL for a symbol that has no replacement. */
static void *replacement(const char *name)
{
    int (*const on_socket)(int, int, int) = socket_cloexec;
    ssize_t (*const on_send)(int, const void *, size_t, int) = send_coalesced;
    int (*const on_resolve)(const char *, const char *, const struct addrinfo *, struct addrinfo **) = hf__zk_resolve;
    void *to = NULL;

    if (strcmp(name, "socket") == 0)
        memcpy(&to, &on_socket, sizeof to);
    else if (strcmp(name, "send") == 0)
        memcpy(&to, &on_send, sizeof to);
    else if (strcmp(name, "getaddrinfo") == 0)
        memcpy(&to, &on_resolve, sizeof to);
    return to;
}

/* A relocation with an addend points at an offset from its symbol, and is not patched. */
static bool has_no_addend(const table *t, const ElfW(Rel) * relocation)
{
    return t->entry_size != sizeof(ElfW(Rela)) || ((const ElfW(Rela) *)(const void *)relocation)->r_addend == 0;
}

/* Rel and Rela start with the same two members. A relocation with a symbol holds that symbol's address, for
 * functions and variables alike. */
static void patch_table(library *lib, const table *t)
{
    for (size_t at = 0; t->entry_size > 0 && at + t->entry_size <= t->size; at += t->entry_size) {
        const ElfW(Rel) *relocation = (const void *)(t->relocations + at);
        const ElfW(Sym) *symbol = &lib->symbols[symbol_of(relocation->r_info)];
        void *to = replacement(lib->strings + symbol->st_name);
        if (to != NULL)
            lib->redirected++;
        else if (symbol->st_shndx != SHN_UNDEF && symbol->st_value != 0 && has_no_addend(t, relocation))
            to = (void *)(lib->base + symbol->st_value);
        if (to != NULL && !patch_slot(lib, lib->base + relocation->r_offset, to))
            lib->failed = true;
    }
}

static int find_relro(struct dl_phdr_info *info, size_t size, void *arg)
{
    library *lib = arg;

    (void)size;
    if (info->dlpi_addr != lib->base)
        return 0;
    for (size_t i = 0; i < info->dlpi_phnum; i++) {
        const ElfW(Phdr) *header = &info->dlpi_phdr[i];
        if (header->p_type != PT_GNU_RELRO)
            continue;
        lib->relro_start = lib->base + header->p_vaddr;
        lib->relro_end = lib->relro_start + header->p_memsz;
    }
    return 1;
}

bool hf__zk_interpose(void *handle)
{
    library          lib = {0};
    struct link_map *map = NULL;

    pthread_atfork(before_fork, after_fork, in_child);
    if (dlinfo(handle, RTLD_DI_LINKMAP, &map) != 0)
        return false;
    lib.base = map->l_addr;
    read_dynamic(&lib, map->l_ld);
    if (lib.symbols == NULL || lib.strings == NULL)
        return false;
    dl_iterate_phdr(find_relro, &lib);
    patch_table(&lib, &lib.calls);
    patch_table(&lib, &lib.addresses);
    return lib.redirected == 3 && !lib.failed;
}
