import Testing

/// Each nested suite starts its own servers and is timing-sensitive, so its tests run serially and take turns with the
/// other suites.
@Suite struct FaultTests {}
