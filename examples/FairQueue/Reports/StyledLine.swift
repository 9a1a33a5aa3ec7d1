/// A line of text made of pieces with semantic styles. ``Painter`` decides how each style looks.
struct StyledLine: Equatable, Sendable {
    enum Style: Equatable, Sendable {
        case plain, strong, faint, good, bad
        /// Text in the given worker's colour.
        case worker(Int)
        /// The highlighted label of the given worker.
        case badge(Int)
    }

    struct Piece: Equatable, Sendable {
        var text: String
        var style: Style
    }

    private(set) var pieces: [Piece] = []

    init(_ text: String = "", _ style: Style = .plain) {
        add(text, style)
    }

    mutating func add(_ text: String, _ style: Style = .plain) {
        if !text.isEmpty { pieces.append(Piece(text: text, style: style)) }
    }

    /// The text without styles.
    var text: String { pieces.map(\.text).joined() }

    var width: Int { pieces.reduce(0) { $0 + $1.text.columns } }

    /// Truncates the line to the given width, because a wrapped line would break redrawing.
    func truncated(to columns: Int) -> StyledLine {
        var line = StyledLine()
        var room = columns
        for piece in pieces {
            var text = ""
            for character in piece.text {
                room -= character.columns
                guard room >= 0 else { break }
                text.append(character)
            }
            line.add(text, piece.style)
            guard room >= 0 else { break }
        }
        return line
    }
}

extension String {
    var columns: Int { reduce(0) { $0 + $1.columns } }
}

extension Character {
    /// The display width in columns. Where terminals disagree, this overestimates.
    fileprivate var columns: Int {
        guard let scalar = unicodeScalars.first else { return 0 }
        // Symbols and drawing characters from U+2000 are narrow, and most characters after them are wide.
        return scalar.value < 0x1100 || (0x2000..<0x2c00).contains(scalar.value) ? 1 : 2
    }
}
