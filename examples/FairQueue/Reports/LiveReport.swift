import _ZooKeeperToolArguments

/// Draws the queue in the terminal and redraws it in place.
struct LiveReport: Report {
    private var board: QueueBoard
    private let painter = Painter(isColored: Terminal.wantsColor)
    private let glyphs = Terminal.takesUnicode ? Glyphs.unicode : .ascii
    /// The number of lines in the last frame.
    private var height = 0
    /// The width of the window when the last frame was drawn.
    private var columns = 0
    private var lastDrawn: ContinuousClock.Instant?

    init(_ plan: Plan) {
        board = QueueBoard(plan)
    }

    var refreshInterval: Duration? { .milliseconds(100) }
    var ownsScreen: Bool { true }
    /// The minimum time between redraws for worker events. Events that arrive faster are drawn by the next tick at the
    /// latest.
    private static let shortestInterval = Duration.milliseconds(30)

    private static let hideCursor = "\u{1b}[?25l"
    private static let showCursor = "\u{1b}[?25h"
    private static let clearLine = "\u{1b}[2K"
    private static let clearBelow = "\u{1b}[J"

    var abort: @Sendable () -> Void {
        { Terminal.write(Self.showCursor + "\n") }
    }

    mutating func show(_ stage: Message.Stage) {
        board.apply(stage)
        draw()
    }

    mutating func show(_ entry: History.Entry) {
        board.apply(entry)
        switch entry.event.kind {
        case .acquired, .lost, .cancelled, .crashed, .failed:
            if let lastDrawn, ContinuousClock.now - lastDrawn < Self.shortestInterval { return }
            draw()
        case .queued, .released:
            // The next worker is about to acquire the lock, so drawing it as free would only cause flicker.
            break
        }
    }

    mutating func show(_ event: EnsembleEvent) {
        board.apply(event)
        draw()
    }

    mutating func refresh() {
        board.spinnerFrame += 1
        draw()
    }

    mutating func end(_ summary: Summary?) {
        guard let summary else {
            clear()
            Terminal.write(Self.showCursor)
            return
        }
        // Omit the queue, which is now empty.
        let columns = Terminal.size.columns
        let head = [StyledLine(), board.title(glyphs), StyledLine(), board.turnHistory(columns, glyphs), StyledLine()]
        let table = SummaryTable.lines(summary, glyphs) + [StyledLine()]
        // The table's lines may wrap in a narrow window. That is harmless, because they are never redrawn.
        clear()
        let lines = head.map { $0.truncated(to: columns - 1) } + table
        Terminal.write(lines.map { painter.paint($0) + "\n" }.joined() + Self.showCursor)
    }

    private mutating func draw() {
        lastDrawn = .now
        let size = Terminal.size
        let lines = board.frame(at: .now, size: size, glyphs: glyphs)
        var text = height == 0 ? Self.hideCursor : top(size)
        for line in lines { text += Self.clearLine + painter.paint(line) + "\n" }
        height = lines.count
        columns = size.columns
        // Use a single write so that a partial frame is never visible.
        Terminal.write(text + Self.clearBelow)
    }

    private mutating func clear() {
        guard height > 0 else { return }
        Terminal.write(top(Terminal.size) + Self.clearBelow)
        height = 0
    }

    /// Returns the escape sequence that moves the cursor to the start of the last frame.
    private func top(_ size: Terminal.Size) -> String {
        // If the window has become narrower, the lines have wrapped and the frame's height is unknown.
        size.columns < columns ? "\u{1b}[H" : "\r\u{1b}[\(height)A"
    }
}
