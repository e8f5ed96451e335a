using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.RateLimits;

/// <summary>The meaning of a server's status 429. The server has not run the request.</summary>
/// <param name="Kind">The cause. Waiting helps only if the server is busy.</param>
/// <param name="RetryAt">The time from which a busy server may accept the request.</param>
internal sealed record RateLimit(FaultKind Kind, DateTimeOffset RetryAt)
{
    /// <summary>Whether the request only missed its turn, while the server ran earlier requests of its line.</summary>
    public bool IsBacklog { get; init; }

    public bool IsBusy => Kind == FaultKind.Busy;

    /// <summary>Returns an error's <see cref="Refusal.Data"/> for a wait, or null without one.</summary>
    public static string? ToErrorData(TimeSpan? retryAfter) =>
        retryAfter is { } wait ? new JsonObject { ["retryAfterMs"] = (long)wait.TotalMilliseconds }.ToJsonString() : null;

    /// <summary>Returns the time until <see cref="RetryAt"/> in whole seconds, or null if waiting cannot help.</summary>
    public TimeSpan? GetRetryAfter(DateTimeOffset now) =>
        IsBusy ? TimeSpan.FromSeconds(Math.Clamp(Math.Ceiling((RetryAt - now).TotalSeconds), 1, int.MaxValue)) : null;

    /// <summary>Returns the error of work that waits no longer. It omits the server's own words, because it can reach a buyer.</summary>
    public Refusal ToRefusal(DateTimeOffset now)
    {
        var retryAfter = GetRetryAfter(now);
        var (cause, remedy) = Kind switch
        {
            FaultKind.Busy => ("it is busy for longer than the timeout allows", $"Retry in {retryAfter!.Value.TotalSeconds:0} s, or set a longer timeout."),
            FaultKind.Account => ("its account is empty or at its limit", "Waiting cannot help until the account's owner adds credit."),
            _ => ("of the request's size or content", "Send a smaller or different request."),
        };
        return new(ErrorCodes.BackendLimited, $"The server returned status 429, because {cause}. Nothing was run or paid. {remedy}")
        {
            Data = ToErrorData(retryAfter),
            IsUnsent = true,
        };
    }
}
