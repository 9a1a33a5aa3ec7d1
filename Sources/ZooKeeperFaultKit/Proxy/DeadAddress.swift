import Glibc
import ZooKeeperTestKit

/// Makes connection attempts to a loopback address time out, for as long as this object exists.
///
/// The kernel ignores attempts to connect to a listener whose backlog is full. Unlike a packet filter, that needs no
/// privileges.
final class DeadAddress {
    private let listener: Int32
    /// The connection that fills the backlog.
    private let filler: Int32

    init?(_ host: String, _ reservation: PortReservation) {
        guard let address = LoopbackAddress(host: host, port: reservation.port),
            let listener = reservation.listen(on: host, backlog: 0)
        else { return nil }
        self.listener = listener
        filler = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue), 0)
        guard address.startConnecting(filler) else { return nil }
    }

    deinit {
        PortReservation.stop(listener)
        close(listener)
        if filler >= 0 { close(filler) }
    }
}
