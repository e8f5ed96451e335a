using System.Net;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>
/// Holds this process's status and the last known status of the leader. Twice a second, a heartbeat writes this process's status to the database and reads the
/// leader's status. This type is thread-safe, because each property is written atomically and its readers poll on a timer.
/// </summary>
public sealed class ProcessStatus
{
    private int _calls;
    private long _served;

    /// <summary>A random name for this process, in the form of a DNS label.</summary>
    public string Name { get; } = $"process-{Guid.NewGuid():N}";

    /// <summary>The state of the database, as this process's heartbeats find it.</summary>
    public DatabaseAvailability Availability { get; } = new(RealTime.Clock);

    /// <summary>The number of MCP tool calls currently running in this process.</summary>
    public int InFlightCallCount => Volatile.Read(ref _calls);

    /// <summary>The address (HOST:PORT) on which this process accepts connections from followers, or null if it accepts none.</summary>
    public string? Address { get; set; }

    /// <summary>
    /// The address on which the leader accepts connections from followers, as of the last heartbeat. Null if the leader has no such address or there is no
    /// leader.
    /// </summary>
    public string? LeaderAddress { get; set; }

    /// <summary>The number of calls from other peers that this process has served since it started. Calls are counted only in a cluster.</summary>
    public long ServedCallCount => Interlocked.Read(ref _served);

    /// <summary>The information needed to join the cluster that this process created as the leader. Null if this process has not created a cluster.</summary>
    public LeaderEntry? OwnLeaderEntry { get; set; }

    /// <summary>The information needed to join the leader's cluster, as read during the last heartbeat. Null if there is no cluster.</summary>
    public LeaderEntry? LeaderEntry { get; set; }

    /// <summary>The reason why the process cannot join the cluster or, as the leader, accept followers. Includes the remedy. Null if there is none.</summary>
    public string? JoinProblem { get; set; }

    /// <summary>Whether this process is a member of the leader's cluster.</summary>
    public bool IsMember { get; set; }

    /// <summary>
    /// Whether this follower process is still precompiling its code. During that time, it would take longer than the other followers to take the place of a
    /// failed leader.
    /// </summary>
    public bool IsWarmingUp { get; set; }

    /// <summary>
    /// The endpoint of this process's local API, or null if this process is not the leader. Followers reach the API indirectly, through <see cref="Address"/>.
    /// </summary>
    public IPEndPoint? Api { get; set; }

    /// <summary>The loopback endpoint for the HTTP 402 requests that followers forward. The leader sets it before followers can join.</summary>
    public IPEndPoint? Pay { get; set; }

    /// <summary>The loopback endpoint for the requests of remote agents that followers forward, or null.</summary>
    public IPEndPoint? Agents { get; set; }

    /// <summary>Adds a positive or negative change to <see cref="InFlightCallCount"/>.</summary>
    internal void AddInFlightCalls(int change) => Interlocked.Add(ref _calls, change);

    /// <summary>Increments <see cref="ServedCallCount"/>.</summary>
    internal void IncrementServedCalls() => Interlocked.Increment(ref _served);
}

/// <summary>The information that a follower needs to join the leader's cluster.</summary>
/// <param name="Address">The leader's Akka address.</param>
/// <param name="Term">The leader's term, which followers also use for their writes.</param>
/// <param name="BuildDigest">A digest of the leader's build. Followers must have the same digest.</param>
/// <param name="Settings">The leader's shared settings as JSON. Followers use them in place of their own.</param>
public sealed record LeaderEntry(string Address, long Term, string BuildDigest, string Settings);
