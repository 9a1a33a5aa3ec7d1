#ifndef CZOOKEEPER_IMPORTS_H
#define CZOOKEEPER_IMPORTS_H

// Redirects one shared library's calls to an imported function. `SystemCalls.swift` explains why this is needed.

#include <link.h>
#include <stdbool.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

// The system header declares these only if _GNU_SOURCE is defined.
struct dl_phdr_info;
int dl_iterate_phdr(int (*callback)(struct dl_phdr_info *, size_t, void *), void *context);

// The arguments and the result of `czk_redirect`.
struct czk_redirection {
    const struct link_map *map;
    const char *name;
    const void *replacement;
    const void **previous;
    bool is_done;
};

// Returns whether `address` lies in a segment of the given type, whose bounds are rounded down to a multiple of `unit`.
static inline bool czk_is_in_segment(const struct link_map *map, unsigned type, ElfW(Addr) address, ElfW(Addr) unit) {
    const ElfW(Ehdr) *header = (const ElfW(Ehdr) *)map->l_addr;
    const ElfW(Phdr) *segments = (const ElfW(Phdr) *)(map->l_addr + header->e_phoff);
    for (int index = 0; index < header->e_phnum; index++) {
        if (segments[index].p_type != type) continue;
        ElfW(Addr) start = map->l_addr + segments[index].p_vaddr, end = start + segments[index].p_memsz;
        if (address >= (start & -unit) && address < (end & -unit)) return true;
    }
    return false;
}

// Returns the value of an entry in the library's dynamic section, or 0.
static inline ElfW(Addr) czk_dynamic_value(const struct link_map *map, int tag) {
    for (const ElfW(Dyn) *entry = map->l_ld; entry->d_tag != DT_NULL; entry++) {
        if (entry->d_tag == tag) return entry->d_un.d_ptr;
    }
    return 0;
}

// Returns a dynamic entry as an address. The dynamic linker adds the load address on most architectures, but not all.
static inline const void *czk_dynamic_address(const struct link_map *map, int tag) {
    ElfW(Addr) value = czk_dynamic_value(map, tag);
    return (const void *)(value == 0 || value >= map->l_addr ? value : map->l_addr + value);
}

// Overwrites each slot that one table of relocations binds to the function. Returns their number, or -1 after a
// failure. `ElfW(Rela)` starts with the same fields as `ElfW(Rel)`, so only `entry_size` distinguishes the two.
static inline int czk_redirect_slots(const struct czk_redirection *job, int table_tag, int size_tag, size_t entry_size) {
    const struct link_map *map = job->map;
    const char *table = czk_dynamic_address(map, table_tag), *names = czk_dynamic_address(map, DT_STRTAB);
    const ElfW(Sym) *symbols = czk_dynamic_address(map, DT_SYMTAB);
    if (!table || !symbols || !names) return 0;
    int count = 0;
    for (size_t offset = 0, size = czk_dynamic_value(map, size_tag); offset < size; offset += entry_size) {
        const ElfW(Rel) *entry = (const ElfW(Rel) *)(table + offset);
        size_t symbol = (uint64_t)entry->r_info >> (sizeof(void *) == 8 ? 32 : 8);
        if (strcmp(names + symbols[symbol].st_name, job->name) != 0) continue;
        ElfW(Addr) slot = map->l_addr + entry->r_offset, page_size = sysconf(_SC_PAGESIZE);
        ElfW(Addr) page = slot & -page_size;
        // A slot that is not bound yet points to a stub in the library, which would overwrite the replacement.
        const void *current = *(const void **)slot;
        bool is_bound = !czk_is_in_segment(map, PT_LOAD, (ElfW(Addr))current, 1);
        if (job->previous && is_bound && current != job->replacement) *job->previous = current;
        // The dynamic linker makes these pages read-only after relocating the library.
        bool is_protected = czk_is_in_segment(map, PT_GNU_RELRO, page, page_size);
        if (is_protected && mprotect((void *)page, page_size, PROT_READ | PROT_WRITE) != 0) return -1;
        __atomic_store_n((const void **)slot, job->replacement, __ATOMIC_RELEASE);
        if (is_protected) mprotect((void *)page, page_size, PROT_READ);
        count++;
    }
    return count;
}

static inline int czk_perform_redirection(struct dl_phdr_info *object, size_t object_size, void *context) {
    struct czk_redirection *job = context;
    const struct link_map *map = job->map;
    bool has_addends = czk_dynamic_value(map, DT_RELA) != 0 || czk_dynamic_value(map, DT_PLTREL) == DT_RELA;
    size_t size = has_addends ? sizeof(ElfW(Rela)) : sizeof(ElfW(Rel));
    int linked = czk_redirect_slots(job, DT_JMPREL, DT_PLTRELSZ, size);
    // A library that was compiled with -fno-plt has no procedure linkage table.
    int direct = czk_redirect_slots(job, has_addends ? DT_RELA : DT_REL, has_addends ? DT_RELASZ : DT_RELSZ, size);
    job->is_done = linked >= 0 && direct >= 0 && linked + direct > 0;
    return 1;
}

// Makes `library`, a result of `dlopen`, call `replacement` instead of the function `name`. No other code is affected.
// If the import is already bound, its value is first stored in `previous`, unless that is null. Returns false if the
// library does not import that function.
static inline bool czk_redirect(void *library, const char *name, const void *replacement, const void **previous) {
    struct czk_redirection job = {library, name, replacement, previous, false};
    // The callback runs under a lock of the dynamic linker, which also excludes other copies of this code.
    if (job.map->l_addr != 0) dl_iterate_phdr(czk_perform_redirection, &job);
    return job.is_done;
}

#endif
