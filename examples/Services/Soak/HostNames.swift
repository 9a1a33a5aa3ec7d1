import Foundation
import Subprocess
import Synchronization
import ZooKeeperFaultKit

/// Host names for the proxies, whose addresses can change.
///
/// Each worker runs in its own user and mount namespace, where a file of this run replaces `/etc/hosts`. That needs no
/// privileges, and the client uses the system's resolver as usual.
final class HostNames: Sendable {
    struct Unavailable: Error {
        var reason: String
    }

    /// How many addresses a server uses before it returns to the first. Each old address takes two file descriptors.
    private static let addressCount = 20

    private let proxies: [FaultProxy]
    private let directory: String
    /// How often each server has moved.
    private let moves: Mutex<[Int]>

    /// - Throws: ``Unavailable`` if a process in such a namespace cannot be started, or cannot resolve the names.
    init(for proxies: [FaultProxy], in directory: String) async throws {
        self.proxies = proxies
        self.directory = directory
        moves = Mutex(proxies.map { _ in 0 })
        try Data("hosts: files\n".utf8).write(to: URL(filePath: "\(directory)/nsswitch.conf"))
        try Data().write(to: URL(filePath: "\(directory)/hosts"))
        try publish()
        let lookup = try await Subprocess.run(
            .name(launcher[0]),
            arguments: Arguments(launcher.dropFirst() + ["/usr/bin/getent", "hosts", Self.name(of: 0)]),
            output: .discarded, error: .string(limit: 10_000))
        guard lookup.terminationStatus.isSuccess else {
            let message = lookup.standardError.split(separator: "\n").first ?? "the resolver ignores the file"
            throw Unavailable(reason: "the workers cannot have their own /etc/hosts (\(message))")
        }
    }

    var connectString: String {
        proxies.enumerated().map { "\(Self.name(of: $0)):\($1.port)" }.joined(separator: ",")
    }

    /// A command that runs the executable and arguments that follow it with these host names. It opens the executable
    /// first, because a path in the parent's `/proc` directory is not accessible from another user namespace.
    var launcher: [String] {
        let script = """
            exec 3<"$1" && shift && exec unshare --map-root-user --mount sh -ec '
                for file in hosts nsswitch.conf; do mount --bind "$0/$file" "/etc/$file"; done
                exec /proc/self/fd/3 "$@"' "$0" "$@"
            """
        return ["sh", "-c", script, directory]
    }

    /// Gives a server a new address. Its old address stops responding.
    func move(_ server: Int) async throws {
        let count = moves.withLock { moves in
            moves[server] += 1
            return moves[server]
        }
        try await proxies[server].move(to: "127.0.\(server + 1).\(count % Self.addressCount + 1)")
        try publish()
    }

    private static func name(of server: Int) -> String { "zk-\(server + 1).soak.test" }

    /// Overwrites the file in place and with the same length, because a mount would not follow a replacement.
    private func publish() throws {
        let lines = proxies.enumerated().map { server, proxy in
            let address = proxy.connectString.prefix { $0 != ":" }
            return "\(address.padding(toLength: 15, withPad: " ", startingAt: 0)) \(Self.name(of: server))\n"
        }
        let file = try FileHandle(forWritingTo: URL(filePath: "\(directory)/hosts"))
        try file.write(contentsOf: Data(lines.joined().utf8))
        try file.close()
    }
}
