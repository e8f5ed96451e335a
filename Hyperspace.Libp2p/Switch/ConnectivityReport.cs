using System.Collections.Concurrent;

namespace Hyperspace.Libp2p.Switch;

/// <summary>A step in joining the network or becoming reachable.</summary>
public enum ConnectivityStep
{
    /// <summary>Resolving the names of the public bootstrap nodes.</summary>
    Dns,

    /// <summary>Connecting to the public DHT.</summary>
    Bootstrap,

    /// <summary>Publishing and looking up the rendezvous keys.</summary>
    Rendezvous,

    /// <summary>Multicast DNS on the local network.</summary>
    Mdns,

    /// <summary>Learning the address from which other peers see this peer.</summary>
    ExternalAddress,

    /// <summary>Determining whether the router's port assignment allows hole punching.</summary>
    NatType,

    /// <summary>Asking the router to forward the listen port.</summary>
    PortMapping,

    /// <summary>Reserving a slot at a relay.</summary>
    Reservation,

    /// <summary>Replacing a relayed connection with a direct one.</summary>
    HolePunch,
}

/// <summary>The latest result of a <see cref="ConnectivityStep"/>.</summary>
/// <param name="Step">The step.</param>
/// <param name="Succeeded">Whether the step succeeded.</param>
/// <param name="Detail">The result or the cause of the failure, as a phrase without a final period, such as <c>2 relays</c>.</param>
public sealed record ConnectivityResult(ConnectivityStep Step, bool Succeeded, string Detail);

/// <summary>Collects the latest result of each connectivity step, so that diagnostics can name the step that fails. Thread-safe.</summary>
public sealed class ConnectivityReport
{
    private readonly ConcurrentDictionary<ConnectivityStep, ConnectivityResult> _results = new();

    /// <summary>The results in step order. A step that is disabled or has not finished has no result.</summary>
    public IReadOnlyList<ConnectivityResult> Results => [.. _results.Values.OrderBy(result => result.Step)];

    /// <summary>Returns a step's latest result, or null.</summary>
    public ConnectivityResult? Find(ConnectivityStep step) => _results.GetValueOrDefault(step);

    /// <summary>Replaces a step's result.</summary>
    public void Record(ConnectivityStep step, bool succeeded, string detail) => _results[step] = new ConnectivityResult(step, succeeded, detail);

    /// <summary>Removes the result of a step that no longer applies.</summary>
    public void Clear(ConnectivityStep step) => _results.TryRemove(step, out _);
}
