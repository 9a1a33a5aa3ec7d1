#if NIOTransport
import Crypto
import SwiftASN1
import _CryptoExtras

/// Decrypts keys and stores with PBES2 and AES, which current tools use by default; see RFC 8018 and RFC 7914.
///
/// swift-nio-ssl lacks scrypt, and cannot use every password.
struct PasswordCipher {
    /// This takes a few seconds, and is far more than any tool's default.
    static let iterationRange = 1...10_000_000
    private static let scryptParallelismRange = 1...64
    private static let scryptMemoryLimit = 32 << 20

    private static let keyLengths: [ASN1ObjectIdentifier?: Int] = [
        "2.16.840.1.101.3.4.1.2": 16, "2.16.840.1.101.3.4.1.22": 24, "2.16.840.1.101.3.4.1.42": 32,
    ]
    private static let hashes: [ASN1ObjectIdentifier?: KDF.Insecure.PBKDF2.HashFunction] = [
        nil: .insecureSHA1, "1.2.840.113549.2.7": .insecureSHA1, "1.2.840.113549.2.9": .sha256,
        "1.2.840.113549.2.10": .sha384, "1.2.840.113549.2.11": .sha512,
    ]

    private let deriveKey: (_ password: [UInt8]) throws -> SymmetricKey
    private let initializationVector: [UInt8]

    /// Returns `nil` unless `algorithm` is PBES2 with AES, and with PBKDF2 or scrypt whose rounds and parallelism are
    /// within the limits. Only `decrypt` enforces the memory limit.
    init?(_ algorithm: ASN1Node) {
        let pbes2: ASN1ObjectIdentifier = "1.2.840.113549.1.5.13"
        let pbkdf2: ASN1ObjectIdentifier = "1.2.840.113549.1.5.12"
        let scrypt: ASN1ObjectIdentifier = "1.3.6.1.4.1.11591.4.11"
        // See `PBES2-params` in RFC 8018, appendix A.4.
        guard algorithm.kind == pbes2, let derivation = algorithm[1, 0], let encryption = algorithm[1, 1],
            let length = Self.keyLengths[encryption.kind]
        else { return nil }
        // The parameters of both derivations start with the salt and the number of rounds.
        guard let parameters = derivation[1], let salt = parameters[0]?.bytes, let rounds = parameters[1]?.integer,
            Self.iterationRange ~= rounds
        else { return nil }
        initializationVector = encryption[1]?.bytes ?? []
        if derivation.kind == pbkdf2, let hash = Self.hashes[parameters.children.last?.kind] {
            deriveKey = {
                try KDF.Insecure.PBKDF2.deriveKey(
                    from: $0, salt: salt, using: hash, outputByteCount: length, unsafeUncheckedRounds: rounds)
            }
        } else if derivation.kind == scrypt, let blockSize = parameters[2]?.integer, blockSize > 0,
            let parallelism = parameters[3]?.integer, Self.scryptParallelismRange ~= parallelism
        {
            deriveKey = {
                try KDF.Scrypt.deriveKey(
                    from: $0, salt: salt, outputByteCount: length, rounds: rounds, blockSize: blockSize,
                    parallelism: parallelism, maxMemory: Self.scryptMemoryLimit)
            }
        } else {
            return nil
        }
    }

    /// Returns the encrypted structure, or `nil` if the password is wrong.
    func decrypt(_ ciphertext: [UInt8], password: String) -> ASN1Node? {
        guard !ciphertext.isEmpty, let key = try? deriveKey(Array(password.utf8)) else { return nil }
        return try? BER.parse(Array(AES._CBC.decrypt(ciphertext, using: key, iv: .init(ivBytes: initializationVector))))
    }
}
#endif
