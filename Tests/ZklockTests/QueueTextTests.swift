import Testing
import ZooKeeper
import _ZooKeeperToolArguments

@testable import ZooKeeperLocks
@testable import zklock

@Suite struct QueueTextTests {
    private func entry(_ number: Int, token: Int64, _ data: [UInt8], session: Int64 = 5) throws -> QueueEntry {
        let name = try #require(ContenderName("_c_7f3c0a52-1111-2222-3333-444455556666-lock-000000000\(number)"))
        return QueueEntry(
            name, at: try NodePath("/l/\(name.string)"), Stat(czxid: token, ctime: 1000, ephemeralOwner: session),
            data: data)
    }

    @Test func queueIsFormattedAsAnAlignedTable() throws {
        let queue = QueueSnapshot(
            path: try NodePath("/l"),
            entries: [
                try entry(1, token: 9, Owner(host: "web1", pid: 12, label: "deploy", entered: 0).data),
                try entry(2, token: 10, Array("kazoo's".utf8), session: 0),
            ], others: ["config"])
        let lines = QueueText.table(queue, now: 61_000).split(separator: "\n").map(String.init)
        #expect(lines.count == 4)
        #expect(lines[0].split(separator: " ") == ["TOKEN", "IN", "QUEUE", "WHO", "NODE"])
        #expect(lines[1].hasPrefix("holds  9      1 min     web1:12 (deploy) "))
        #expect(lines[2].hasPrefix("1      10     1 min     kazoo's (persistent until deleted manually) "))
        #expect(lines[1].hasSuffix(" _c_7f3c0a52-1111-2222-3333-444455556666-lock-0000000001"))
        // The columns are aligned.
        let widths: [Int] = lines[..<3].map { line in
            let last = line.split(separator: " ").last
            return line.count - (last?.count ?? 0)
        }
        #expect(Set(widths).count == 1)
        #expect(lines[3] == "other child znodes: config")
    }

    @Test func jsonLinesContainAllFields() throws {
        let queue = QueueSnapshot(
            path: try NodePath("/l"),
            entries: [try entry(1, token: 9, Owner(host: "web1", pid: 12, label: "a\"b", entered: 0).data)])
        #expect(
            QueueText.lines(queue).map(\.text) == [
                #"{"path":"/l","node":"/l/_c_7f3c0a52-1111-2222-3333-444455556666-lock-0000000001","token":9,"ahead":0,"holds":true,"enteredMs":1000,"session":"0x5","naming":"curator","host":"web1","pid":12,"label":"a\"b"}"#
            ])
        #expect(QueueText.line(watching: queue).text.hasPrefix(#"{"event":"queue","path":"/l","contenders":[{"node":"#))
    }

    @Test func tableReplacesControlCharacters() throws {
        let owner = Owner(host: "web1", pid: 12, label: "\u{1B}[2J", entered: 0)
        let queue = QueueSnapshot(
            path: try NodePath("/l"), entries: [try entry(1, token: 9, owner.data)], others: ["\u{202E}x"])
        let table = QueueText.table(queue, now: 0)
        #expect(table.contains("web1:12 (?[2J)") && table.hasSuffix("other child znodes: ?x\n"), "\(table)")
    }

    private func heldQueue(_ path: String) throws -> QueueSnapshot {
        QueueSnapshot(path: try NodePath(path), entries: [try entry(1, token: 9, [])])
    }

    private func summary(_ path: String) throws -> LockSummary {
        LockSummary(path: try NodePath(path), holder: try entry(1, token: 9, []), waiting: 0)
    }

    private func watched(_ queue: QueueSnapshot, as format: WatchView.Format) throws -> String {
        var view = WatchView(path: queue.path, format: format)
        _ = view.update(queue)
        return try #require(view.text(now: 0, size: Terminal.Size(columns: 200, rows: 24)))
    }

    @Test func timeInTheQueueIsNotShownAsTheHoldTime() throws {
        let locks = [try summary("/l/a"), try summary("/l/b")]
        let rows = QueueText.table(locks, holdingSince: [locks[0].path: 12_000], now: 13_000).split(separator: "\n")
        try #require(rows.count == 3)
        #expect(rows[0].hasSuffix("TOKEN  IN QUEUE  HELD FOR  HELD BY"))
        #expect(rows[1].contains("9      12.0 s    1.0 s     _c_"), "\(rows[1])")
        #expect(rows[2].contains("9      12.0 s    unknown   _c_"))
    }

    @Test func furtherHoldersAreCountedInTextAndJSON() throws {
        let single = try summary("/l/a")
        var shared = single
        shared.holderCount = 3
        let rows = QueueText.table([single, shared], now: 0).split(separator: "\n")
        try #require(rows.count == 3)
        #expect(rows[2] == rows[1] + " and 2 more")
        #expect(QueueText.line(single).text.contains(#""holderCount":1"#))
        #expect(QueueText.line(shared).text.contains(#""holderCount":3"#))
    }

    @Test func escapedKeyIsShownInText() throws {
        let queue = try heldQueue("/l/a%2Fb")
        #expect(QueueText.table(queue, now: 0).hasPrefix("key: a/b\n"))
        #expect(QueueText.table(QueueSnapshot(path: queue.path), now: 0) == "/l/a%2Fb (key: a/b): free\n")
        #expect(try watched(queue, as: .lines).hasPrefix("/l/a%2Fb (key: a/b): held by "))
        #expect(try watched(queue, as: .screen).contains("\nkey: a/b\u{1B}[K\n"))
        let rows = QueueText.table([try summary("/l/a%2Fb"), try summary("/l/c")], now: 0).split(separator: "\n")
        try #require(rows.count == 3)
        #expect(rows[0].hasPrefix("LOCK      KEY  WAITING  "))
        #expect(rows[1].hasPrefix("/l/a%2Fb  a/b  0  "))
        #expect(rows[2].hasPrefix("/l/c           0  "))
    }

    @Test func escapedKeyIsAddedToJSON() throws {
        let (queue, lock) = (try heldQueue("/l/a%22%0A"), try summary("/l/a%22%0A"))
        for line in QueueText.lines(queue) + [QueueText.line(lock), QueueText.line(watching: queue)] {
            #expect(line.text.contains(#""path":"/l/a%22%0A","key":"a\"\n","#), "\(line.text)")
        }
    }

    @Test(arguments: ["/", "/l/4711", "/l/a:b", "/l/100%", "/l/%41", "/l/a%2fb", "/l/%FF", "/a%2Fb/c"])
    func keyIsOmittedUnlessTheNameIsAnEscapedKey(path: String) throws {
        let (queue, lock) = (try heldQueue(path), try summary(path))
        let texts = [
            QueueText.table(queue, now: 0), QueueText.table([lock], now: 0), QueueText.line(lock).text,
            try watched(queue, as: .lines), try watched(queue, as: .json),
        ]
        for text in texts + QueueText.lines(queue).map(\.text) {
            #expect(!text.lowercased().contains("key"), "\(text)")
        }
    }

    @Test func controlCharactersInKeysAreReplaced() throws {
        let path = "/l/%1B%5B2J%0A%E2%80%AEx"
        let queue = try heldQueue(path)
        let texts = [
            QueueText.table(queue, now: 0), QueueText.table(QueueSnapshot(path: queue.path), now: 0),
            QueueText.table([try summary(path)], now: 0), try watched(queue, as: .lines),
            try watched(queue, as: .screen),
        ]
        for text in texts { #expect(text.contains("?[2J??x"), "\(text)") }
    }

    @Test func alignmentAccountsForWideCharacters() {
        let table = QueueText.aligned([["WHO", "NODE"], ["日本", "a"], ["deploy 🚀", "b"]])
        #expect(table == "WHO        NODE\n日本       a\ndeploy 🚀  b\n")
    }

    @Test func statusLineShowsPositionHolderAndElapsedTime() throws {
        let queue = QueueSnapshot(
            path: try NodePath("/l"),
            entries: [
                try entry(1, token: 9, Owner(host: "web1", pid: 12, entered: 0).data), try entry(2, token: 10, []),
            ])
        let line = WaitingLine.text(queue, own: queue.entries[1].node, waited: .seconds(61))
        #expect(line == "zklock: /l: 1 ahead, held by web1:12, waiting for 1 min 1 s")
    }

    @Test func unreadableContenderIsShownWithPlaceholders() throws {
        let name = try #require(ContenderName("_c_7f3c0a52-1111-2222-3333-444455556666-lock-0000000000"))
        let hidden = QueueEntry(name, at: try NodePath("/l/\(name.string)"), Stat(), data: nil)
        #expect(QueueText.describe(hidden) == "\(name.string) (no read permission)")
        let table = QueueText.table(QueueSnapshot(path: try NodePath("/l"), entries: [hidden]), now: 61_000)
        #expect(table.contains("holds  0      ?  "), "\(table)")
        #expect(HoldingSince.grantTime(name, hidden, parent: Stat(), record: nil) == nil)
    }
}
