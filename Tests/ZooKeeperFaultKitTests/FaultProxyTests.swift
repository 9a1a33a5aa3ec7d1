import Glibc
import NIOCore
import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeperFaultKit

/// Tests the proxy with plain sockets. The tests with ZooKeeper connections are in FaultTests.
@Suite(.lightweight) struct FaultProxyTests {
    private let text = ByteBuffer(string: "anything")

    private func random(_ count: Int) -> ByteBuffer {
        var generator = SeededGenerator(seed: 42)
        var buffer = ByteBuffer()
        for _ in 0..<count / 8 { buffer.writeInteger(generator.next()) }
        return buffer
    }

    @Test func `Bytes pass through unchanged and a half-close leaves the other direction open`() async throws {
        let sent = random(4 << 20)
        try await EchoServer.with { proxy in
            let response = try await RawClient.echo(sent, through: proxy.port)
            #expect(response == sent)
            #expect(proxy.counters.bytesToServer == sent.readableBytes)
            #expect(proxy.counters.bytesToClient == sent.readableBytes)
            #expect(proxy.counters.connections == 1)
        }
    }

    @Test func `Jitter does not change the order of bytes`() async throws {
        let sent = random(1 << 20)
        try await EchoServer.with { proxy in
            await proxy.delay(.milliseconds(1), jitter: .milliseconds(5))
            let response = try await RawClient.echo(sent, through: proxy.port)
            #expect(response == sent)
        }
    }

    @Test func `A bandwidth limit slows the transfer`() async throws {
        try await EchoServer.with { proxy in
            await proxy.limit(bytesPerSecond: 20_000, .toServer)
            let sent = random(8_000)
            let start = ContinuousClock.now
            let response = try await RawClient.echo(sent, through: proxy.port)
            let time = ContinuousClock.now - start
            #expect(response == sent)
            print("8000 bytes at 20 kB/s: \(time)")
            #expect(time >= .milliseconds(400))
        }
    }

    /// Regression test. A child process that was being spawned held a copy of the listening socket, which left a client
    /// waiting indefinitely and made it impossible to listen on the port again.
    @Test func `Connections are refused even while a copy of the listening socket exists`() async throws {
        try await EchoServer.with { proxy in
            let copies = Self.listeners(on: proxy.port).map { dup($0) }
            defer { for copy in copies { close(copy) } }
            #expect(copies.count == 1)
            for _ in 0..<3 {
                await proxy.refuse()
                await #expect(throws: (any Error).self) { try await RawClient.echo(text, through: proxy.port) }
                await proxy.accept()
                let response = try await RawClient.echo(text, through: proxy.port)
                #expect(response == text)
            }
        }
    }

    /// Returns this process's file descriptors that are listening on the port.
    private static func listeners(on port: Int) -> [Int32] {
        (0..<4096).filter { descriptor in
            var (address, size) = (sockaddr_in(), socklen_t(MemoryLayout<sockaddr_in>.size))
            let hasName = withUnsafeMutablePointer(to: &address) {
                $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { getsockname(descriptor, $0, &size) == 0 }
            }
            var (listens, length) = (Int32(0), socklen_t(MemoryLayout<Int32>.size))
            return hasName && Int(in_port_t(bigEndian: address.sin_port)) == port
                && getsockopt(descriptor, SOL_SOCKET, SO_ACCEPTCONN, &listens, &length) == 0 && listens == 1
        }
    }

    @Test func `After a move the old address is silent until the proxy moves back`() async throws {
        try await EchoServer.with { proxy in
            try await proxy.move(to: "127.0.0.2")
            #expect(proxy.connectString == "127.0.0.2:\(proxy.port)")
            #expect(try await RawClient.echo(text, through: proxy.port, on: "127.0.0.2") == text)
            await #expect(throws: ChannelError.connectTimeout(.milliseconds(100))) {
                try await RawClient.with(proxy.port, timeout: .milliseconds(100)) { _, _ in }
            }
            try await proxy.move(to: "127.0.0.1")
            #expect(try await RawClient.echo(text, through: proxy.port) == text)
            let error = await #expect(throws: TestKitError.self) { try await proxy.move(to: "localhost") }
            #expect(error?.code == .invalidConfiguration)
        }
    }

    @Test func `A connection to the old address stays open but delivers nothing`() async throws {
        try await EchoServer.with { proxy in
            let events = proxy.events
            try await RawClient.with(proxy.port) { inbound, outbound in
                _ = await events.contains(.opened(connection: 1))
                try await proxy.move(to: "127.0.0.2")
                await proxy.pass()
                #expect(proxy.counters.openConnections == 1)
                try await outbound.write(text)
                outbound.finish()
                for try await part in inbound { Issue.record("received \(part)") }
            }
            #expect(proxy.counters.bytesToServer == 0)
        }
    }

    @Test func `A refused client fails immediately and can connect later`() async throws {
        try await EchoServer.with { proxy in
            await proxy.refuse()
            await #expect(throws: (any Error).self) { try await RawClient.echo(text, through: proxy.port) }
            #expect(proxy.counters.connections == 0)

            await proxy.refuse(.afterAccept)
            let events = proxy.events
            let response = try? await RawClient.echo(text, through: proxy.port)
            #expect(response?.readableBytes ?? 0 == 0)
            let event = await events.first { _ in true }
            #expect(event == .refused)

            await proxy.accept()
            let accepted = try await RawClient.echo(text, through: proxy.port)
            #expect(accepted == text)
            #expect(proxy.counters.refused == 1)
        }
    }

    @Test(arguments: [false, true]) func `A cut closes both ends`(reset: Bool) async throws {
        try await EchoServer.with { proxy in
            let events = proxy.events
            try await RawClient.with(proxy.port) { inbound, outbound in
                try await outbound.write(text)
                var parts = inbound.makeAsyncIterator()
                let first = try await parts.next()
                #expect(first == text)
                await proxy.cut(reset: reset)
                #expect(proxy.counters.openConnections == 0)
                do {
                    let end = try await parts.next()
                    #expect(end == nil)
                    #expect(!reset)
                } catch {
                    #expect(reset, "\(error)")
                    #expect((error as? IOError)?.errnoCode == ECONNRESET, "\(error)")
                }
            }
            let seen = await events.prefix(2).reduce(into: []) { $0.append($1) }
            #expect(seen == [.opened(connection: 1), .closed(connection: 1)])
        }
    }

    @Test func `Frozen data and end-of-file are delivered after the thaw`() async throws {
        try await EchoServer.with { proxy in
            await proxy.freeze(.toServer)
            let events = proxy.events
            async let response = RawClient.echo(text, through: proxy.port)
            _ = await events.first { _ in true }
            #expect(proxy.counters.bytesToServer == 0)
            await proxy.thaw()
            let all = try await response
            #expect(all == text)
        }
    }

    @Test func `The client connection is closed when the target is unreachable`() async throws {
        try await ProxyThread.with { eventLoop in
            let proxy = try await FaultProxy(to: nil, carries: .clients, seed: 0, on: eventLoop)
            let response = try? await RawClient.echo(text, through: proxy.port)
            #expect(response?.readableBytes ?? 0 == 0)
            await proxy.close()
            #expect(proxy.counters.openConnections == 0)
        }
    }

    @Test func `A closed proxy ignores faults and reports no drops or events`() async throws {
        let proxy = try await EchoServer.with { $0 }
        await proxy.cut()
        await proxy.pass()
        let drop = await proxy.dropReply(1)
        let dropped = await drop.dropped()
        #expect(dropped == nil)
        let events = await proxy.events.reduce(into: []) { $0.append($1) }
        #expect(events.isEmpty)
    }

    @Test func `A replaced or cancelled reply drop returns nil`() async throws {
        try await EchoServer.with { proxy in
            let first = await proxy.dropReply(1)
            let second = await proxy.dropReply(2)
            let replaced = await first.dropped()
            #expect(replaced == nil)
            await proxy.pass()
            let ended = await second.dropped()
            #expect(ended == nil)
            #expect(second.current == nil)
        }
    }

    /// Runs in its own process, because it counts file descriptors.
    @Test(.runsInOwnProcess) func `No file descriptors leak, even with active connections`() async {
        await #expect(processExitsWith: .success) {
            func descriptors() -> Int {
                (0..<1024).count { fcntl($0, F_GETFD) >= 0 }
            }
            func round(_ number: Int) async throws {
                try await EchoServer.with { proxy in
                    await proxy.freeze(number % 2 == 0 ? .toServer : .toClient)
                    let events = proxy.events
                    try await RawClient.with(proxy.port) { _, outbound in
                        try await outbound.write(ByteBuffer(string: "anything"))
                        _ = await events.first { _ in true }
                    }
                    if number % 3 == 0 { await proxy.refuse() }
                }
            }
            // Warm up, so that descriptors that the runtime opens only once are included in the baseline.
            try await round(0)
            let before = descriptors()
            for number in 1...10 { try await round(number) }
            let after = descriptors()
            #expect(after == before)
        }
    }
}
