#if PORTABLE || !canImport(Glibc)
import Foundation

/// Operations on the calling thread.
enum CurrentThread {
    /// The name that debuggers show.
    static var name: String {
        get { Thread.current.name ?? "" }
        set { Thread.current.name = newValue }
    }
}
#endif
