using Hyperspace.Client.Api;

namespace Hyperspace.Client.Remoting;

/// <summary>A request for <c>Tell</c>. Its sender receives one <see cref="PeerResponse{TResult}"/> or one <see cref="PeerFailure"/>.</summary>
/// <param name="CorrelationId">Any value that identifies the request to its sender. It is not sent to the peer, and is no idempotency key.</param>
/// <param name="Request">A request record of the API.</param>
public sealed record PeerRequest(object CorrelationId, IRequest Request);

/// <summary>The result of a <see cref="PeerRequest"/>.</summary>
/// <typeparam name="TResult">The result type of the request.</typeparam>
/// <param name="CorrelationId">The request's correlation ID.</param>
/// <param name="Result">The result.</param>
public sealed record PeerResponse<TResult>(object CorrelationId, TResult Result);

/// <summary>The failure of a <see cref="PeerRequest"/>.</summary>
/// <param name="CorrelationId">The request's correlation ID.</param>
/// <param name="Code">A stable error code from docs/reference/api.md, or a constant of <see cref="HyperspaceException"/>.</param>
/// <param name="Message">The cause and its remedy.</param>
public sealed record PeerFailure(object CorrelationId, string Code, string Message);
