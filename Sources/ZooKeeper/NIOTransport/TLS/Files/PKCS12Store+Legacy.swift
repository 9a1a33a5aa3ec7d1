#if NIOTransport
import Crypto
import NIOCore
import NIOSSL
import SwiftASN1
import X509

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Decrypts RC2 and Triple DES with swift-nio-ssl, which aborts unless a store has a key and its certificate.
extension PKCS12Store {
    /// Returns the certificates in an encrypted part, by reading it in a new store that has a key and its certificate.
    func legacyCertificates(in part: ASN1Node) throws(ConnectionFailure) -> [[UInt8]] {
        do {
            let store = try NIOSSLPKCS12Bundle(buffer: completeStore(around: part), passphrase: password?.utf8)
            return try store.certificateChain.dropFirst().map { try $0.toDERBytes() }
        } catch {
            let cause = error is IOError ? "needs permission to lock memory for" : "cannot decrypt"
            throw file.failure("the SwiftNIO transport \(cause) this older PKCS #12 store; export it again with AES")
        }
    }

    /// Encodes a store that has `part` and a temporary key with its certificate, without which swift-nio-ssl would
    /// abort. See RFC 7292, section 4.
    private func completeStore(around part: ASN1Node) throws -> [UInt8] {
        func string(_ bytes: [UInt8]) throws -> [UInt8] { try .der(ASN1OctetString(contentBytes: bytes[...])) }
        func container(_ kind: ASN1ObjectIdentifier, _ content: [UInt8]) throws -> [UInt8] {
            try .der(fields: [.der(kind), .der(.init(tagWithNumber: 0, tagClass: .contextSpecific), fields: [content])])
        }
        let key = P256.Signing.PrivateKey()
        let certificate = try Certificate(
            version: .v1, serialNumber: .init(), publicKey: .init(key.publicKey), notValidBefore: Date(),
            notValidAfter: Date(),
            issuer: .init(), subject: .init(), extensions: .init(), issuerPrivateKey: .init(key))
        let bags = try [
            container(Kind.key, Array(key.derRepresentation)),
            container(Kind.certificate, container(Kind.x509, string(.der(certificate)))),
        ]
        let contents: [UInt8] = try .der(fields: [
            container(Kind.data, string(.der(fields: bags))), Array(part.encodedBytes),
        ])
        // The store never leaves this process, so its MAC needs no strength.
        let salt: [UInt8] = [0]
        let mac = Self.mac(of: contents, SHA256.self, password: password, salt: salt, iterations: 1)
        let digest: [UInt8] = try .der(fields: [.der(fields: [.der(Kind.sha256)]), string(mac)])
        let version = 3
        return try .der(fields: [
            .der(version), container(Kind.data, string(contents)), .der(fields: [digest, string(salt)]),
        ])
    }
}
#endif
