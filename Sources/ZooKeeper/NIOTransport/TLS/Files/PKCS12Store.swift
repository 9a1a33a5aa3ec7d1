#if NIOTransport
import Crypto
import NIOSSL
import SwiftASN1

/// The certificates and keys of a PKCS #12 store; see RFC 7292.
///
/// swift-nio-ssl's reader aborts the process unless a store has a key and a matching certificate, and it needs
/// permission to lock memory. It therefore reads only stores that this type builds, for ciphers that swift-crypto lacks.
struct PKCS12Store {
    enum Kind {
        static let data: ASN1ObjectIdentifier = "1.2.840.113549.1.7.1"
        static let key: ASN1ObjectIdentifier = "1.2.840.113549.1.12.10.1.1"
        static let encryptedKey: ASN1ObjectIdentifier = "1.2.840.113549.1.12.10.1.2"
        static let certificate: ASN1ObjectIdentifier = "1.2.840.113549.1.12.10.1.3"
        static let x509: ASN1ObjectIdentifier = "1.2.840.113549.1.9.22.1"
        static let sha256: ASN1ObjectIdentifier = "2.16.840.1.101.3.4.2.1"
    }

    let file: CertificateFile
    /// Tools encode a missing password in two ways, which are an empty string and `nil` here.
    private(set) var password: String? = ""
    private(set) var certificates: [[UInt8]] = []
    private var keyBags: [ASN1Node] = []

    /// Returns the top-level structure, or `nil` if the file has another format.
    static func structure(of file: CertificateFile) -> ASN1Node? {
        ASN1Node.all(in: file.bytes).first.flatMap { $0[0]?.integer == 3 && $0[1]?.kind == Kind.data ? $0 : nil }
    }

    /// Returns `nil` if the file has another format.
    init?(_ file: CertificateFile, password: String) throws(ConnectionFailure) {
        guard let store = Self.structure(of: file) else { return nil }
        self.file = file
        // A store consists of its version, a container with its contents, and an optional MAC.
        let contents = store[1, 1]?.bytes ?? []
        if let macData = store[2] { try choosePassword(password, matching: macData, of: contents) }
        for part in (try? BER.parse(contents))?.children ?? [] { try add(part: part) }
    }

    private var wrongPassword: ConnectionFailure {
        file.failure("it is a PKCS #12 store, which needs the correct password and, if it is encrypted, a MAC")
    }

    /// Sets ``password`` to the one that produces the store's MAC; see `MacData` in RFC 7292, section 4.
    private mutating func choosePassword(_ configured: String, matching macData: ASN1Node, of contents: [UInt8])
        throws(ConnectionFailure)
    {
        let algorithm = macData[0, 0]
        let digest = macData[0, 1]?.bytes
        let salt = macData[1]?.bytes ?? []
        let iterations = macData[2]?.integer ?? 1
        guard let hash = Self.hash(algorithm?.kind), PasswordCipher.iterationRange ~= iterations else {
            throw file.failure("the SwiftNIO transport does not support its MAC; export it again with -macalg sha256")
        }
        // The store may have no password, which tools encode either as an empty string or as `nil`.
        let match = [configured, "", nil].first {
            Self.mac(of: contents, hash, password: $0, salt: salt, iterations: iterations) == digest
        }
        guard let match else { throw wrongPassword }
        password = match
    }

    /// Adds the certificates and keys in one part of the store, which is either plain or encrypted.
    private mutating func add(part: ASN1Node) throws(ConnectionFailure) {
        if part.kind == Kind.data {
            let plaintext = part[1]?.bytes ?? []
            return add(try? BER.parse(plaintext))
        }
        // See `EncryptedContentInfo` in RFC 2315, section 10.1.
        let encryptedContent = part[1, 0, 1]
        let algorithm = encryptedContent?[1]
        guard let cipher = algorithm.flatMap(PasswordCipher.init) else {
            certificates += try legacyCertificates(in: part)
            return
        }
        let ciphertext = encryptedContent?[2]?.bytes ?? []
        guard let bags = cipher.decrypt(ciphertext, password: password ?? "") else { throw wrongPassword }
        add(bags)
    }

    private mutating func add(_ bags: ASN1Node?) {
        for bag in bags?.children ?? [] {
            if bag.kind == Kind.certificate { certificates.append(bag[1, 0, 1]?.bytes ?? []) }
            if bag.kind == Kind.key || bag.kind == Kind.encryptedKey { keyBags.append(bag) }
        }
    }

    /// Returns the first key, as OpenSSL does.
    func privateKey() throws(ConnectionFailure) -> NIOSSLPrivateKey {
        // A bag consists of its kind, and its value within a tag.
        guard let key = keyBags.first?[1, 0] else { throw file.missingKey }
        // Only swift-nio-ssl has the older ciphers, and it cannot use a password that is absent or not ASCII.
        let hasASCIIPassword = password?.allSatisfy(\.isASCII) == true
        if !hasASCIIPassword, Self.hasLegacyEncryption(key) {
            throw file.failure(
                "without OpenSSL, the SwiftNIO transport needs an ASCII password for this older PKCS #12 store; export "
                    + "it again with AES")
        }
        return try file.privateKey(der: Array(key.encodedBytes), password: password ?? "")
    }

    private static func hasLegacyEncryption(_ key: ASN1Node) -> Bool {
        // An encrypted key starts with its algorithm, whereas a plain one starts with a version.
        guard let algorithm = key[0], algorithm.kind != nil else { return false }
        return PasswordCipher(algorithm) == nil
    }

    private static func hash(_ kind: ASN1ObjectIdentifier?) -> (any HashFunction.Type)? {
        switch kind {
        case "1.3.14.3.2.26": Insecure.SHA1.self
        case Kind.sha256: SHA256.self
        case "2.16.840.1.101.3.4.2.2": SHA384.self
        case "2.16.840.1.101.3.4.2.3": SHA512.self
        default: nil
        }
    }

    /// Computes a store's MAC, with the key that appendix B of RFC 7292 derives from the password.
    static func mac<Hash: HashFunction>(
        of contents: [UInt8], _: Hash.Type, password: String?, salt: [UInt8], iterations: Int
    ) -> [UInt8] {
        /// Repeats `bytes` up to the next multiple of the hash's block size.
        func fillingBlocks(_ bytes: [UInt8]) -> [UInt8] {
            let size = Hash.blockByteCount
            return (0..<(bytes.count + size - 1) / size * size).map { bytes[$0 % bytes.count] }
        }
        // A password is big-endian UTF-16 with a terminating zero. An absent one lacks even that zero.
        let characters: [UInt16] = password.map { Array($0.utf16) + [0] } ?? []
        let passwordBytes: [UInt8] = characters.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
        let macKeyPurpose: [UInt8] = [3]
        var key = [macKeyPurpose, salt, passwordBytes].flatMap(fillingBlocks)
        for _ in 0..<iterations { key = Hash.hash(data: key).withUnsafeBytes(Array.init) }
        return Array(HMAC<Hash>.authenticationCode(for: contents, using: SymmetricKey(data: key)))
    }
}
#endif
