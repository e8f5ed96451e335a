using Hyperspace.Contracts.Circles;

namespace Hyperspace.Host.Api.Methods;

/// <summary>
/// Notices a run that both the gateway and a middleware record. Two agents can also give the same answer to the same task, so neither run is dropped.
/// This type is thread-safe.
/// </summary>
internal sealed class DuplicateRuns
{
    private const int Slots = 1024;
    private const string Warning =
        "Both the gateway and a middleware recorded the same task and answer. If the middleware's model calls the gateway, "
        + "give that model the header 'Hyperspace-Record: false', so that each run is recorded once.";

    // A newer run overwrites its slot. Such an agent repeats its mistake with every run, so a missed one does not matter.
    private readonly Sighting?[] _recent = new Sighting?[Slots];

    /// <summary>Remembers a run, and returns a warning if the other recorder has just sent it.</summary>
    public string? Check(Audience audience, string taskType, string? task, string? answer, bool isFromGateway)
    {
        // The gateway also sees the lessons that the middleware has added to a message.
        var hash = HashCode.Combine(audience, taskType, task?.Split("<lessons ", 2)[0].TrimEnd(), answer);
        var earlier = Interlocked.Exchange(ref _recent[(uint)hash % Slots], new(hash, isFromGateway));
        return earlier == new Sighting(hash, !isFromGateway) ? Warning : null;
    }

    private sealed record Sighting(int Hash, bool IsFromGateway);
}
