/// Reports whether `Tests/Checks/sanitize` built the tests with a sanitizer.
package enum Sanitizer {
    package static var isOn: Bool {
        #if SANITIZED
        true
        #else
        false
        #endif
    }
}
