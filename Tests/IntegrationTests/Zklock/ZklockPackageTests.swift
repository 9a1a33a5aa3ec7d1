import Testing
import ZooKeeper

/// The Debian package built by `examples/zklock/build-deb`.
@Suite(.startsServers) struct ZklockPackageTests {
    private static let script =
        #filePath.split(separator: "/").dropLast(4).reduce("") { "\($0)/\($1)" } + "/examples/zklock/build-deb"

    @Test func debianPackageContainsAllFiles() async throws {
        try await withDirectory { directory in
            let zklock = try Zklock(.quiet("127.0.0.1:1"))
            // Print the file list, some control fields, any empty files, and the version of the packaged binary.
            let script = """
                set -e
                # Skip compression, because the test binary is large and the package is discarded.
                export DPKG_DEB_COMPRESSOR_LEVEL=0
                cd '\(directory)'
                package=$('\(Self.script)' --binary "$ZKLOCK" --output . 2> log) || { cat log >&2; exit 1; }
                dpkg-deb --extract "$package" root
                (cd root && find * -type f | LC_ALL=C sort)
                dpkg-deb --field "$package" Package Version Depends Recommends Suggests | sed '/^Depends/s/, .*//'
                find root -type f -empty
                root/usr/bin/zklock --version
                grep -ho '/usr[a-z/]*/zklock run' root/usr/share/doc/zklock/examples/* | sort -u
                """
            let ended = try await Shell.run("sh", script, zklock)
            #expect(ended.status == 0 && ended.error == "", "\(ended.error)")
            let version = try await zklock.run(["--version"]).output
            #expect(
                ended.output == """
                    usr/bin/zklock
                    usr/share/bash-completion/completions/zklock
                    usr/share/doc/zklock/changelog.Debian.gz
                    usr/share/doc/zklock/changelog.gz
                    usr/share/doc/zklock/copyright
                    usr/share/doc/zklock/examples/crontab
                    usr/share/doc/zklock/examples/report.service
                    usr/share/doc/zklock/examples/report.timer
                    usr/share/doc/zklock/examples/service.service
                    usr/share/fish/vendor_completions.d/zklock.fish
                    usr/share/man/man1/zklock.1.gz
                    usr/share/zsh/vendor-completions/_zklock
                    Package: zklock
                    Version: \(version.dropFirst("zklock ".count).dropLast().replacing("-", with: "~"))-1
                    Depends: libzookeeper-st2 | libzookeeper-mt2
                    Recommends: ca-certificates, tzdata, libssl3t64 | libssl3, libsasl2-2, libsasl2-modules
                    Suggests: libgssapi-krb5-2
                    \(version)/usr/bin/zklock run

                    """)
        }
    }
}
