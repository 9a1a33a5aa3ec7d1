import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import Subprocess
import Testing

/// A headless instance of Debian's Chromium, controlled through WebDriver.
struct Browser: Sendable {
    private let session: String

    static var isInstalled: Bool { FileManager.default.isExecutableFile(atPath: "/usr/bin/chromedriver") }

    /// Runs `body` with a browser that has loaded the given page.
    static func showing(
        _ address: String, width: Int = 1000, height: Int = 900,
        _ body: @escaping @Sendable (Browser) async throws -> Void
    ) async throws {
        _ = try await Subprocess.run(
            .name("chromedriver"), arguments: ["--port=0"], input: .none, output: .sequence, error: .discarded
        ) { execution in
            for try await line in execution.standardOutput.strings() {
                guard let port = line.firstMatch(of: /started successfully on port (\d+)/)?.1 else { continue }
                let driver = "http://127.0.0.1:\(port)/session"
                let options: [String: Any] = [
                    "args": ["--headless=new", "--no-sandbox", "--disable-gpu", "--window-size=\(width),\(height)"]
                ]
                let reply = try await post(
                    driver, ["capabilities": ["alwaysMatch": ["browserName": "chrome", "goog:chromeOptions": options]]])
                let id = try #require((reply as? [String: Any])?["sessionId"] as? String)
                let browser = Browser(session: "\(driver)/\(id)")
                do {
                    _ = try await post("\(browser.session)/url", ["url": address])
                    try await body(browser)
                } catch {
                    try? await browser.quit()
                    throw error
                }
                try await browser.quit()
                break
            }
            try execution.send(signal: .terminate)
        }
    }

    private func quit() async throws {
        var request = HTTPClientRequest(url: session)
        request.method = .DELETE
        _ = try await HTTPClient.shared.execute(request, timeout: .seconds(20))
    }

    /// Runs a script and returns its result as a string.
    func evaluate(_ script: String) async throws -> String {
        let value = try await Self.post("\(session)/execute/sync", ["script": script, "args": [String]()])
        return value.map { "\($0)" } ?? ""
    }

    /// Waits until the script returns `text`.
    func until(_ script: String, is text: String) async throws {
        var last = ""
        let deadline = ContinuousClock.now + .seconds(60)
        while ContinuousClock.now < deadline {
            last = try await evaluate(script)
            if last == text { return }
            try await Task.sleep(for: .milliseconds(100))
        }
        Issue.record("\(script) is still '\(last)' rather than '\(text)'")
    }

    private static func post(_ url: String, _ body: [String: Any]) async throws -> Any? {
        var request = HTTPClientRequest(url: url)
        request.method = .POST
        request.body = .bytes(ByteBuffer(bytes: try JSONSerialization.data(withJSONObject: body)))
        return try await value(try await HTTPClient.shared.execute(request, timeout: .seconds(60)))
    }

    private static func value(_ response: HTTPClientResponse) async throws -> Any? {
        let bytes = try await response.body.collect(upTo: 50_000_000)
        let reply = try JSONSerialization.jsonObject(with: Data(bytes.readableBytesView)) as? [String: Any]
        guard response.status == .ok else {
            struct WebDriverError: Error { var reply: String }
            throw WebDriverError(reply: "\(reply ?? [:])")
        }
        return reply?["value"]
    }
}
