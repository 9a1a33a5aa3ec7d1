#if NIOTransport
import NIOSSL
import SwiftASN1

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Decodes PEM, DER and PKCS #12 files for the SwiftNIO transport.
extension CertificateFile {
    /// Returns the certificates in the order of the file.
    func certificates(password: String) throws(ConnectionFailure) -> [EncodedCertificate] {
        try rejectJavaKeyStore()
        let labelled = try PKCS12Store(self, password: password)?.certificates ?? pemBlocks(labelled: "CERTIFICATE")
        let hasNoLabels = labelled.isEmpty
        let encodings = hasNoLabels ? ASN1Node.all(in: bytes).map({ Array($0.encodedBytes) }) : labelled
        var certificates: [EncodedCertificate] = []
        for encoding in encodings {
            if let certificate = EncodedCertificate(encoding) {
                certificates.append(certificate)
                continue
            }
            // Without a label, this structure may be something other than a certificate.
            if hasNoLabels { continue }
            // A certificate that BoringSSL can decode is only not strict DER, and is skipped.
            let isDamaged = encoding.isEmpty || (try? NIOSSLCertificate(bytes: encoding, format: .der)) == nil
            if isDamaged { throw failure("a certificate in it is damaged or incomplete") }
        }
        if certificates.isEmpty { throw failure("it contains no certificate in PEM, DER or PKCS #12 format") }
        return certificates
    }

    func privateKey(password: String) throws(ConnectionFailure) -> NIOSSLPrivateKey {
        try rejectJavaKeyStore()
        if let store = try PKCS12Store(self, password: password) { return try store.privateKey() }
        let isPEM = bytes.contains("-----BEGIN ".utf8)
        guard isPEM else {
            if bytes.isEmpty || EncodedCertificate(bytes) != nil { throw missingKey }
            return try privateKey(der: bytes, password: password)
        }
        guard let block = pemBlocks(labelled: "PRIVATE KEY").first else { throw missingKey }
        let hasLegacyEncryption = bytes.contains("DEK-Info:".utf8)
        if hasLegacyEncryption { return try legacyKey(pem: Array(text), password: password) }
        return try privateKey(der: block, password: password)
    }

    var missingKey: ConnectionFailure { failure("it contains no private key; set the key file to the file that does") }

    /// Decodes a plain key, or an encrypted one in the format PKCS #8.
    func privateKey(der: [UInt8], password: String) throws(ConnectionFailure) -> NIOSSLPrivateKey {
        var plain = der
        // An encrypted key consists of an algorithm and the ciphertext, whereas a plain one starts with a version.
        if let node = ASN1Node.all(in: der).first, let algorithm = node[0], algorithm.kind != nil {
            guard let cipher = PasswordCipher(algorithm) else {
                let document = PEMDocument(type: "ENCRYPTED PRIVATE KEY", derBytes: der)
                return try legacyKey(pem: Array(document.pemString.utf8), password: password)
            }
            let ciphertext = node[1]?.bytes ?? []
            guard let key = cipher.decrypt(ciphertext, password: password) else {
                throw failure("its key is encrypted, and needs the correct password")
            }
            plain = Array(key.encodedBytes)
        }
        guard !plain.isEmpty, let key = try? NIOSSLPrivateKey(bytes: plain, format: .der) else {
            throw failure("its private key is damaged or of an unsupported type; \(ConnectionFailure.supportedKeys)")
        }
        return key
    }

    /// Decrypts a key with one of the older algorithms, which only swift-nio-ssl has.
    private func legacyKey(pem: [UInt8], password: String) throws(ConnectionFailure) -> NIOSSLPrivateKey {
        let advice = "encrypt it again with: openssl pkcs8 -topk8 -v2 aes256"
        // swift-nio-ssl traps on any other password.
        guard password.allSatisfy(\.isASCII) else {
            throw failure("the SwiftNIO transport supports only an ASCII password for this key's encryption; \(advice)")
        }
        // BoringSSL rejects an empty password. For the ciphers of PKCS #12, a single NUL derives the same key.
        let secret = password.isEmpty ? [0] : Array(password.utf8)
        guard let key = try? NIOSSLPrivateKey(bytes: pem, format: .pem, passphraseCallback: { $0(secret) })
        else {
            throw failure("its key needs the correct password, or has an unsupported cipher; in that case, \(advice)")
        }
        return key
    }

    private static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]
    private var text: ArraySlice<UInt8> { bytes.trimmingPrefix(Self.byteOrderMark) }

    /// Returns the contents of the blocks whose label ends with `label`. A damaged block is empty.
    ///
    /// swift-asn1 would reject files that OpenSSL reads, such as those with longer lines.
    private func pemBlocks(labelled label: String) -> [[UInt8]] {
        var blocks: [[UInt8]] = []
        // This is `nil` outside a block with the label.
        var body: [UInt8]? = nil
        for var line in bytes.split(separator: UInt8(ascii: "\n")) {
            if line.starts(with: Self.byteOrderMark) { line.removeFirst(Self.byteOrderMark.count) }
            if line.starts(with: "-----BEGIN ".utf8), line.contains("\(label)-----".utf8) {
                // The block stays empty unless it ends properly.
                blocks.append([])
                body = []
            } else if line.starts(with: "-----END ".utf8) {
                let encoded = body.take()
                let runsIntoNextBlock = line.contains("BEGIN".utf8)
                guard let encoded, !runsIntoNextBlock else { continue }
                let withoutWhiteSpace = encoded.filter { $0 > UInt8(ascii: " ") }
                blocks[blocks.count - 1] = Array(Data(base64Encoded: Data(withoutWhiteSpace)) ?? Data())
            } else {
                body? += line
            }
        }
        return blocks
    }
}
#endif
