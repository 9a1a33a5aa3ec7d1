/// The requests that wait for a connection or for room, in submission order.
///
/// Adding or removing one at an end takes amortized constant time. Unlike a slice, the queue retains no removed request.
struct ParkedRequests: RandomAccessCollection {
    /// The first requests, in reverse order.
    private var front: [Session.Unsent] = []
    private var back: [Session.Unsent] = []

    var startIndex: Int { 0 }
    var endIndex: Int { front.count + back.count }

    subscript(index: Int) -> Session.Unsent {
        index < front.count ? front[front.count - 1 - index] : back[index - front.count]
    }

    mutating func append(_ request: Session.Unsent) { back.append(request) }
    mutating func prepend(_ request: Session.Unsent) { front.append(request) }

    mutating func popFirst() -> Session.Unsent? {
        if front.isEmpty {
            front = back.reversed()
            back = []
        }
        return front.popLast()
    }

    mutating func removeAll(where isUnwanted: (Session.Unsent) -> Bool) {
        front.removeAll(where: isUnwanted)
        back.removeAll(where: isUnwanted)
    }
}
