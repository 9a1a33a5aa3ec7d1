import Hummingbird
import Logging
import ZooKeeperLocks

/// Turns the errors of all routes into status codes.
struct StatusMiddleware: RouterMiddleware {
    func handle(
        _ request: Request, context: BasicRequestContext,
        next: @concurrent (Request, BasicRequestContext) async throws -> Response
    ) async throws -> Response {
        do {
            return try await next(request, context)
        } catch {
            guard let status = status(for: error) else { throw error }
            // The description of a `LockError` has host names and paths, so it belongs in the log.
            context.logger.info("\(error)")
            throw HTTPError(status, message: LockError.Category(error)?.description ?? "\(type(of: error))")
        }
    }

    func status(for error: any Error) -> HTTPResponse.Status? {
        switch LockError.Category(error) {
        case .busy: .conflict
        case .overloaded: .tooManyRequests
        case .unavailable, .shuttingDown, .cancelled, .lost: .serviceUnavailable
        case .invalidUse: .badRequest
        case nil where error is Store.UnknownProduct: .notFound
        case nil where error is Store.StaleToken: .serviceUnavailable
        case nil where error is Payments.Failure: .badGateway
        default: nil
        }
    }
}
