extension [ACL] {
    /// All locks share this array, because a process can have as many lock values as waiting tasks.
    package static let sharedOpen: [ACL] = [.open]
}
