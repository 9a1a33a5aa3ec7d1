#if NIOTransport
import SwiftASN1

/// Reads structures by position. A missing field is `nil` or empty, so no input can cause a trap.
extension ASN1Node {
    /// Returns the structures in a binary file, to which an editor may have added a line break.
    static func all(in bytes: [UInt8]) -> [ASN1Node] {
        for extra in 0...2 where bytes.first == 0x30 {
            if let list = try? BER.parse(.der(fields: [bytes.dropLast(extra)])) { return list.children }
        }
        return []
    }

    var children: [ASN1Node] {
        if case .constructed(let nodes) = content { Array(nodes) } else { [] }
    }

    /// Returns the descendant at this path of child indices.
    subscript(path: Int...) -> ASN1Node? { path.reduce(self) { $0?.children.dropFirst($1).first } }

    /// The contents of a string, which BER can split into parts.
    var bytes: [UInt8] {
        if case .primitive(let bytes) = content { Array(bytes) } else { children.flatMap(\.bytes) }
    }

    var integer: Int? { try? Int(derEncoded: self) }

    /// The leading object identifier, which says what an algorithm or a container is.
    var kind: ASN1ObjectIdentifier? { self[0].flatMap { try? ASN1ObjectIdentifier(derEncoded: $0) } }
}

/// Builds the encoding of a structure from those of its fields.
extension [UInt8] {
    static func der(_ value: some DERSerializable) throws -> Self {
        var serializer = DER.Serializer()
        try serializer.serialize(value)
        return serializer.serializedBytes
    }

    static func der(_ identifier: ASN1Identifier = .sequence, fields: [Self]) -> Self {
        var serializer = DER.Serializer()
        serializer.appendConstructedNode(identifier: identifier) { $0.serializeRawBytes(fields.flatMap { $0 }) }
        return serializer.serializedBytes
    }
}
#endif
