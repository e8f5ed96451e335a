using Hyperspace.Client.Api;

namespace Hyperspace.Client;

/// <summary>The local API of a peer. Each API method is represented by a request record. The type of the record determines the type of the result.</summary>
public interface IHyperspaceApi
{
    /// <summary>Calls an API method and returns its result.</summary>
    /// <typeparam name="TResult">The result type of the method.</typeparam>
    /// <param name="request">The request, which identifies the method and holds its parameters.</param>
    /// <param name="cancellationToken">Stops waiting. It stops and refunds a tool call, and cancels an awaited task that has no idempotency key.</param>
    /// <exception cref="HyperspaceException">The peer rejected the call or is unreachable.</exception>
    Task<TResult> CallAsync<TResult>(IRequest<TResult> request, CancellationToken cancellationToken = default);
}

/// <summary>The exception that is thrown when a peer rejects a call or is unreachable.</summary>
/// <remarks>A handler throws it without a code to reject its input. The caller then receives the message, and does not try again.</remarks>
/// <param name="message">A message that describes the error and how to resolve it.</param>
/// <param name="code">A stable error code from docs/reference/api.md, or null if the error has no code.</param>
/// <param name="innerException">The exception that caused the failure.</param>
public sealed class HyperspaceException(string message, string? code = null, Exception? innerException = null) : Exception(message, innerException)
{
    /// <summary>The code of a request that did not reach the peer.</summary>
    public const string NoPeer = "NO_PEER";

    /// <summary>The code of a request that may have taken effect, but whose response was lost.</summary>
    public const string ConnectionLost = "CONNECTION_LOST";

    /// <summary>The request's idempotency key, or null if it has none. Retries with that key run and pay at most once.</summary>
    public string? IdempotencyKey { get; internal set; }

    /// <summary>A stable error code from docs/reference/api.md, such as BUDGET_EXCEEDED, or null if the error has no code.</summary>
    public string? Code { get; } = code;

    /// <summary>The member of a handler's input that does not match its type, or null. Unlike a handler's own message, it quotes no data.</summary>
    internal string? Mismatch { get; init; }
}
