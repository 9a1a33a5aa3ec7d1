import Glibc

/// Room for one pointer in each thread, for values that have to be found without being passed along.
struct ThreadSlot {
    private let key: pthread_key_t

    init() {
        var key = pthread_key_t()
        pthread_key_create(&key, nil)
        self.key = key
    }

    /// The pointer of this thread; `nil` at first.
    var pointer: UnsafeMutableRawPointer? {
        get { pthread_getspecific(key) }
        nonmutating set { pthread_setspecific(key, newValue) }
    }
}
