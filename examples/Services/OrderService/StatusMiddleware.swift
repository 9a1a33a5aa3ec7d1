import Hummingbird
import Logging
import ZooKeeper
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
            throw HTTPError(status, message: (error as? LockError)?.category.description ?? "\(type(of: error))")
        }
    }

    func status(for error: any Error) -> HTTPResponse.Status? {
        let lockError = error as? LockError ?? (error as? ZooKeeperError).map(LockError.session)
        return switch lockError?.category {
        case .busy: .conflict
        case .overloaded: .tooManyRequests
        case .unavailable, .shuttingDown, .cancelled, .lost: .serviceUnavailable
        case .invalidUse: .badRequest
        case nil where error is CancellationError || error is Store.StaleToken: .serviceUnavailable
        case nil where error is Payments.Failure: .badGateway
        default: nil
        }
    }
}
