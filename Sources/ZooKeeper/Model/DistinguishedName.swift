/// Converts a certificate's subject from the forms that OpenSSL prints to the one that Java, and so a server, uses.
///
/// Both follow RFC 2253, but OpenSSL escapes non-ASCII letters, and has names for attributes that Java writes as an
/// object identifier with a hexadecimal DER value.
enum DistinguishedName {
    private struct Attribute {
        var text: String
        /// The DER encoding of the type and the value.
        var encoding: [UInt8]
    }

    private enum Tag {
        static let objectIdentifier: UInt8 = 0x06
        static let utf8String: UInt8 = 0x0C
        static let sequence: UInt8 = 0x30
    }

    /// The attributes that Java has names for.
    private static let named: [String: String] = [
        "CN": "2.5.4.3", "C": "2.5.4.6", "L": "2.5.4.7", "ST": "2.5.4.8", "STREET": "2.5.4.9", "O": "2.5.4.10",
        "OU": "2.5.4.11", "DC": "0.9.2342.19200300.100.1.25", "UID": "0.9.2342.19200300.100.1.1",
    ]

    /// The attributes that only OpenSSL has names for.
    private static let numbered: [String: String] = [
        "emailAddress": "1.2.840.113549.1.9.1", "unstructuredName": "1.2.840.113549.1.9.2", "SN": "2.5.4.4",
        "serialNumber": "2.5.4.5", "title": "2.5.4.12", "description": "2.5.4.13", "businessCategory": "2.5.4.15",
        "postalCode": "2.5.4.17", "name": "2.5.4.41", "GN": "2.5.4.42", "initials": "2.5.4.43",
        "generationQualifier": "2.5.4.44", "dnQualifier": "2.5.4.46", "pseudonym": "2.5.4.65", "role": "2.5.4.72",
        "organizationIdentifier": "2.5.4.97", "jurisdictionL": "1.3.6.1.4.1.311.60.2.1.1",
        "jurisdictionST": "1.3.6.1.4.1.311.60.2.1.2", "jurisdictionC": "1.3.6.1.4.1.311.60.2.1.3",
    ]

    /// The ASN.1 string types that the standards prescribe. For the others, the text does not show the type, and
    /// UTF8String is the usual one.
    private static let stringTypes: [String: UInt8] = [
        "emailAddress": 0x16, "DC": 0x16, "C": 0x13, "serialNumber": 0x13, "dnQualifier": 0x13, "jurisdictionC": 0x13,
    ]

    /// Returns Java's form of `subject`, or `subject` itself if it is in none of OpenSSL's forms.
    static func javaForm(of subject: String) -> String {
        let label = "subject="
        let text = Array(subject.utf8.dropFirst(subject.hasPrefix(label) ? label.utf8.count : 0))
        // Without `-nameopt`, OpenSSL 3.0 prints `O = Shop, CN = alice`, which has the opposite order.
        let isSpaced = text.prefix { $0 != UInt8(ascii: "=") }.last == UInt8(ascii: " ")
        var components: [String] = []
        for component in split(text[...], at: ",") {
            let parts = split(component, at: "+")
            let attributes = parts.compactMap { attribute(isSpaced ? trimmed($0) : $0, isSpaced: isSpaced) }
            guard attributes.count == parts.count else { return subject }
            // Java lists the attributes of one component in the order of their DER encodings.
            let sorted = attributes.sorted { $0.encoding.lexicographicallyPrecedes($1.encoding) }
            components.append(sorted.map(\.text).joined(separator: "+"))
        }
        return (isSpaced ? components.reversed() : components).joined(separator: ",")
    }

    /// Converts one `name=value` to Java's form, or returns `nil` if the name is unknown or the text is malformed.
    private static func attribute(_ text: ArraySlice<UInt8>, isSpaced: Bool) -> Attribute? {
        guard let equals = text.firstIndex(of: UInt8(ascii: "=")) else { return nil }
        let nameText = isSpaced ? trimmed(text[..<equals]) : text[..<equals]
        let valueText = isSpaced ? trimmed(text[(equals + 1)...]) : text[(equals + 1)...]
        let given = String(decoding: nameText, as: UTF8.self)
        let name = given == "street" ? "STREET" : given
        let identifier = named[name] ?? numbered[name] ?? name
        let arcs = identifier.split(separator: ".").map { UInt32($0) }
        guard arcs.count >= 2, !arcs.contains(nil) else { return nil }

        // A value that starts with `#` is a DER encoding in hexadecimal.
        let isEncoded = valueText.first == UInt8(ascii: "#")
        guard let value = isEncoded ? bytes(ofHexadecimal: valueText.dropFirst()) : unescaped(valueText) else {
            return nil
        }
        let encoded = isEncoded ? value : tagged(stringTypes[name] ?? Tag.utf8String, value)
        let hasJavaName = named[name] != nil
        let shownName = hasJavaName ? name : identifier
        let shownValue = hasJavaName && !isEncoded ? escaped(value) : "#" + hexadecimal(encoded)
        let type = tagged(Tag.objectIdentifier, encoding(ofArcs: arcs.compactMap { $0 }))
        return Attribute(text: "\(shownName)=\(shownValue)", encoding: tagged(Tag.sequence, type + encoded))
    }

    // MARK: Text

    /// Splits `text` at each separator that is neither escaped nor quoted.
    private static func split(_ text: ArraySlice<UInt8>, at separator: Unicode.Scalar) -> [ArraySlice<UInt8>] {
        var isEscaped = false
        var isQuoted = false
        return text.split(omittingEmptySubsequences: false) { byte in
            defer { isEscaped = !isEscaped && byte == UInt8(ascii: "\\") }
            if !isEscaped, byte == UInt8(ascii: "\"") { isQuoted.toggle() }
            return !isEscaped && !isQuoted && byte == UInt8(ascii: separator)
        }
    }

    private static func trimmed(_ text: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        let rest = text.drop { $0 == UInt8(ascii: " ") }
        return rest.dropLast(rest.reversed().prefix { $0 == UInt8(ascii: " ") }.count)
    }

    /// Removes the quotes, and resolves escapes such as `\C3` and `\,`. Returns `nil` if the last escape is incomplete.
    private static func unescaped(_ text: ArraySlice<UInt8>) -> [UInt8]? {
        var rest = text
        var value = [UInt8]()
        while let byte = rest.popFirst() {
            if byte != UInt8(ascii: "\\") {
                if byte != UInt8(ascii: "\"") { value.append(byte) }
            } else if let code = bytes(ofHexadecimal: rest.prefix(2))?.first {
                value.append(code)
                rest = rest.dropFirst(2)
            } else {
                guard let literal = rest.popFirst() else { return nil }
                value.append(literal)
            }
        }
        return value
    }

    /// Escapes special characters, and leading and trailing spaces. If `value` has only spaces, all are escaped.
    private static func escaped(_ value: [UInt8]) -> String {
        let space = UInt8(ascii: " ")
        let backslash = UInt8(ascii: "\\")
        let start = value.firstIndex { $0 != space } ?? 0
        let end = value.lastIndex { $0 != space } ?? -1
        let bytes = value.enumerated().flatMap { index, byte in
            index < start || index > end || #",=+<>#;"\"#.utf8.contains(byte) ? [backslash, byte] : [byte]
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Returns two digits for each byte. Adding 0x100 and dropping its digit keeps a leading zero.
    private static func hexadecimal(_ bytes: [UInt8]) -> String {
        bytes.map { String(0x100 + Int($0), radix: 16).dropFirst() }.joined()
    }

    private static func bytes(ofHexadecimal text: ArraySlice<UInt8>) -> [UInt8]? {
        let digits = text.compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
        guard digits.count == text.count, digits.count.isMultiple(of: 2) else { return nil }
        return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
    }

    // MARK: DER

    private static func tagged(_ tag: UInt8, _ contents: [UInt8]) -> [UInt8] {
        let length = withUnsafeBytes(of: contents.count.bigEndian) { Array($0.drop { $0 == 0 }) }
        return [tag] + (contents.count < 128 ? [UInt8(contents.count)] : [0x80 | UInt8(length.count)] + length)
            + contents
    }

    /// Returns the DER contents of an object identifier (X.690, section 8.19). The first two arcs share one number.
    /// Each number is written in groups of seven bits, and all of its bytes but the last have the high bit set.
    private static func encoding(ofArcs arcs: [UInt32]) -> [UInt8] {
        let first = UInt64(arcs[0]) * 40 + UInt64(arcs[1])
        return ([first] + arcs.dropFirst(2).map { UInt64($0) }).flatMap { arc -> [UInt8] in
            var bytes = [UInt8(arc & 0x7F)]
            var rest = arc >> 7
            while rest > 0 {
                bytes.insert(UInt8(rest & 0x7F) | 0x80, at: 0)
                rest >>= 7
            }
            return bytes
        }
    }
}
