extension Int64 {
    package var hexadecimal: String { "0x" + String(UInt64(bitPattern: self), radix: 16) }
}
