namespace Hyperspace.Contracts;

/// <summary>
/// A message that checks the health of an actor. The actor replies with <see cref="HealthProbeResult"/>, or with a <see cref="Refusal"/> while it restarts. A
/// stuck actor does not reply.
/// </summary>
public sealed record HealthProbe;

/// <summary>An actor's reply to a health probe.</summary>
/// <param name="Problem">A sentence that describes the problem and contains no secrets, or null if the actor is healthy.</param>
public sealed record HealthProbeResult(string? Problem = null);
