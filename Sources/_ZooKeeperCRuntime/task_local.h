#pragma once

/// Returns the address at which the current task stores the task-local value with the given key. Returns null if the
/// value is not bound, or if the runtime does not have the lookup.
static inline const void *_Nullable zookeeper_locks_task_local_storage(const void *_Nonnull key) {
    // Swift must not see this declaration, because it would conflict with the standard library's own, which Swift 6.4
    // inlines into our code. It is weak so that a Linux program still links if the runtime drops the function.
    extern void *_Nullable swift_task_localValueGet(const void *_Nonnull) __attribute__((weak, swiftcall));
    return swift_task_localValueGet ? swift_task_localValueGet(key) : 0;
}
