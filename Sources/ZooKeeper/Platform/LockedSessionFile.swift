#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// An open ``SessionFile`` whose kernel lock this process holds until the object is deallocated.
///
/// The file is empty, or has three lines: a header with the format's version, the *place* where it was written, and a
/// ``SessionRecord``. The lock shows that the writer has exited only if the place is unchanged, because a copy has a lock of
/// its own, and another machine may not see this one.
package final class LockedSessionFile: Sendable {
    package struct Failure: Error, CustomStringConvertible {
        package let description: String

        fileprivate static func systemCall(_ action: String) -> Failure {
            Failure(
                description:
                    "cannot \(action) it (\(String(cString: strerror(errno)))); choose a writable local directory")
        }
    }

    private static let header: String = "zookeeper-session 1\n"
    /// Every record is padded to this length, so that one write replaces it.
    private static let length: Int = 256

    private let descriptor: Int32
    /// The boot ID, the device and the inode.
    private let place: String

    private init(_ descriptor: Int32, place: String) {
        self.descriptor = descriptor
        self.place = place
    }

    deinit { close(descriptor) }

    /// Returns whether the file exists and is not empty, without taking its lock.
    package static func hasContents(at path: String) throws(Failure) -> Bool {
        var status = stat()
        if lstat(path, &status) == 0 { return status.st_size > 0 }
        guard errno == ENOENT else { throw .systemCall("inspect") }
        return false
    }

    /// Opens and locks a file, and returns `nil` if it is locked already.
    ///
    /// - Parameters:
    ///   - isForClient: Whether to create the file, and to ensure that no other user can read it.
    ///   - waits: Whether to block until the lock is free.
    package static func lock(_ path: String, isForClient: Bool, waits: Bool = false) throws(Failure)
        -> LockedSessionFile?
    {
        let bootFile = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC)
        defer { if bootFile >= 0 { close(bootFile) } }
        let uuidLength = 36
        guard let boot = try? read(bootFile).prefix(uuidLength), boot.count == uuidLength else {
            throw Failure(description: "the kernel's boot ID is unavailable; session files need Linux with /proc")
        }
        let descriptor = open(
            path, O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | (isForClient ? O_CREAT : 0), 0o600)
        guard descriptor >= 0 else { throw .systemCall("open") }
        var status = stat()
        let isRegular = fstat(descriptor, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
        // `file` closes the descriptor when it is released, so it must outlive each use of the descriptor.
        let file = LockedSessionFile(descriptor, place: "\(boot) \(status.st_dev) \(status.st_ino)")
        guard isRegular, !isForClient || status.st_uid == geteuid() else {
            throw Failure(description: "it is not a regular file of this user; choose another path")
        }
        while flock(descriptor, LOCK_EX | (waits ? 0 : LOCK_NB)) != 0 {
            if errno == EWOULDBLOCK { return withExtendedLifetime(file) { nil } }
            guard errno == EINTR else { throw .systemCall("lock") }
        }
        guard header.hasPrefix(try read(descriptor).prefix(header.count)) else {
            throw Failure(
                description: "it has unrecognized contents and was left unchanged; delete it or choose another path")
        }
        guard !isForClient || fchmod(descriptor, 0o600) == 0 else { throw .systemCall("restrict access to") }
        return file
    }

    /// Empties the file, and returns the session of its previous holder.
    ///
    /// Each attempt to close a session also renews it, so only one process gets to make those attempts.
    package func takeSession() throws(Failure) -> SessionRecord? {
        let text = try Self.read(descriptor)
        guard !text.isEmpty else { return nil }
        try clear()
        // The lines are the header, the place where the file was written, and the record.
        let lines = text.split(separator: "\n")
        guard text.utf8.count == Self.length, lines.count == 3, let record = SessionRecord(text: lines[2]) else {
            throw Failure(description: "it was damaged, so its session is left to expire")
        }
        guard lines[1] == place else {
            throw Failure(
                description:
                    "it was copied, or written on another machine or before a reboot, so its session is left alone")
        }
        return record
    }

    func write(_ record: SessionRecord) throws(Failure) {
        let text = "\(Self.header)\(place)\n\(record.text)"
        let padded = text + String(repeating: " ", count: max(0, Self.length - 1 - text.utf8.count)) + "\n"
        guard pwrite(descriptor, padded, Self.length, 0) == Self.length else { throw .systemCall("write") }
    }

    func clear() throws(Failure) { guard ftruncate(descriptor, 0) == 0 else { throw .systemCall("write") } }

    private static func read(_ descriptor: Int32) throws(Failure) -> String {
        var bytes = [UInt8](repeating: 0, count: length + 1)
        let count = pread(descriptor, &bytes, length + 1, 0)
        guard count >= 0 else { throw .systemCall("read") }
        return String(decoding: bytes[..<count], as: UTF8.self)
    }
}
