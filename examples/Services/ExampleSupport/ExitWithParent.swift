import Foundation

/// Makes this process exit when its parent does, by sending itself SIGTERM when standard input is closed.
public func exitWithParent() {
    Thread.detachNewThread {
        while true {
            guard let data = try? FileHandle.standardInput.read(upToCount: 1024), !data.isEmpty else { break }
        }
        kill(getpid(), SIGTERM)
        // The servers may have exited with the parent, which could delay a clean shutdown for a long time.
        Thread.sleep(forTimeInterval: 5)
        _exit(1)
    }
}
