#if canImport(Glibc)
internal import CZooKeeperSupport

/// The name of a server's principal.
struct KerberosTarget: Hashable {
    let name: String
    /// Whether the name has the form `service@host`.
    let isService: Bool

    init(_ server: SASL.KerberosServer, host: String) {
        switch server {
        case .service(let service):
            name = "\(service)@\(host)"
            isService = true
        case .principal(let principal):
            name = principal
            isService = false
        }
    }
}

/// A security context with one server.
final class KerberosContext {
    private enum Flag {
        static let mutual: UInt32 = 2
        static let sequence: UInt32 = 8
        static let integrity: UInt32 = 32
    }

    private let library: GSSAPI
    private let context: GSSAPI.Handle
    private let credential: GSSAPI.Handle
    private let target: GSSAPI.Handle
    private(set) var firstToken: [UInt8] = []
    /// When the service ticket expires.
    private(set) var expiry = Uptime.now
    /// Whether the server has proved its identity, so that only the choice of the security layer remains.
    private(set) var isEstablished = false

    /// Blocks until the KDC has responded, unless the credential has a ticket for `target`.
    init(_ library: GSSAPI, _ credential: GSSAPI.Handle, _ target: KerberosTarget) throws(KerberosError) {
        self.library = library
        self.credential = credential
        self.target = try library.importName(target.name, isService: target.isService)
        context = GSSAPI.Handle { library.gss_delete_sec_context(&$0, &$1, nil) }
        firstToken = try advance([])
    }

    /// Returns the token that responds to `challenge`, or the first token if `challenge` is empty.
    func advance(_ challenge: [UInt8]) throws(KerberosError) -> [UInt8] {
        let defaultLifetime: UInt32 = 0
        var grantedFlags: UInt32 = 0
        var lifetimeSeconds: Int32 = 0
        let (token, continues) = try library.transform(challenge) { minor, input, output in
            library.gss_init_sec_context(
                minor, credential.pointer, &context.pointer, target.pointer, czk_gss_kerberos(),
                Flag.mutual | Flag.sequence | Flag.integrity, defaultLifetime, nil, challenge.isEmpty ? nil : input,
                nil, output, &grantedFlags, &lifetimeSeconds)
        }
        let isMutual = grantedFlags & Flag.mutual != 0
        guard continues || isMutual else { throw KerberosError(reason: "no mutual authentication") }
        isEstablished = !continues
        expiry = .now + .seconds(lifetimeSeconds)
        return token
    }

    /// Returns the response to the server's offer of security layers. The offer and the response each consist of a bit
    /// mask of layers and a three-byte buffer size.
    func chooseNoSecurityLayer(offeredIn challenge: [UInt8]) throws(KerberosError) -> [UInt8] {
        let noLayer: UInt8 = 1
        let offer = try library.transform(challenge) { library.gss_unwrap($0, context.pointer, $1, $2, nil, nil) }
            .output
        guard offer.count == 4, offer[0] & noLayer != 0 else {
            throw KerberosError(reason: "it requires a security layer")
        }
        let withoutEncryption: Int32 = 0
        let defaultProtection: UInt32 = 0
        return try library.transform([noLayer, 0, 0, 0]) {
            library.gss_wrap($0, context.pointer, withoutEncryption, defaultProtection, $1, nil, $2)
        }.output
    }
}
#endif
