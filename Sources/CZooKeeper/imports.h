#ifndef CZOOKEEPER_IMPORTS_H
#define CZOOKEEPER_IMPORTS_H

// Redirects one shared library's calls to an imported function. `SystemCalls.swift` explains why this is needed.

#include <link.h>
#include <stdbool.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

// Returns whether the dynamic linker made `page` read-only after relocating the library.
static inline bool czk_is_protected(const struct link_map *map, ElfW(Addr) page, ElfW(Addr) page_size) {
    const ElfW(Ehdr) *header = (const ElfW(Ehdr) *)map->l_addr;
    const ElfW(Phdr) *segments = (const ElfW(Phdr) *)(map->l_addr + header->e_phoff);
    for (int index = 0; index < header->e_phnum; index++) {
        if (segments[index].p_type != PT_GNU_RELRO) continue;
        ElfW(Addr) start = map->l_addr + segments[index].p_vaddr, end = start + segments[index].p_memsz;
        return page >= (start & -page_size) && page < (end & -page_size);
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

// Makes `library`, a result of `dlopen`, call `replacement` instead of the function `name`. No other code is affected.
// Returns false if the library does not call that function through its procedure linkage table.
static inline bool czk_redirect(void *library, const char *name, const void *replacement) {
    const struct link_map *map = library;
    if (sizeof(void *) != 8 || map->l_addr == 0 || czk_dynamic_value(map, DT_PLTREL) != DT_RELA) return false;
    const ElfW(Rela) *slots = czk_dynamic_address(map, DT_JMPREL);
    const ElfW(Sym) *symbols = czk_dynamic_address(map, DT_SYMTAB);
    const char *names = czk_dynamic_address(map, DT_STRTAB);
    if (!slots || !symbols || !names) return false;
    size_t count = czk_dynamic_value(map, DT_PLTRELSZ) / sizeof *slots;
    for (size_t index = 0; index < count; index++) {
        if (strcmp(names + symbols[ELF64_R_SYM(slots[index].r_info)].st_name, name) != 0) continue;
        ElfW(Addr) slot = map->l_addr + slots[index].r_offset, page_size = sysconf(_SC_PAGESIZE);
        ElfW(Addr) page = slot & -page_size;
        bool is_protected = czk_is_protected(map, page, page_size);
        if (is_protected && mprotect((void *)page, page_size, PROT_READ | PROT_WRITE) != 0) return false;
        __atomic_store_n((const void **)slot, replacement, __ATOMIC_RELEASE);
        if (is_protected) mprotect((void *)page, page_size, PROT_READ);
        return true;
    }
    return false;
}

#endif
