using System.Collections.Immutable;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Decides whether the call of a <see cref="CallLease"/> may still be running. All channels in a process share one thread-safe instance.</summary>
/// <param name="isAlive">Returns whether a process is in the cluster.</param>
/// <param name="time">The time provider.</param>
internal sealed class CallLeaseValidator(Func<long, bool> isAlive, TimeProvider time)
{
    /// <summary>The maximum number of revoked leases. An older revocation is forgotten, so its lease is valid until the deadline.</summary>
    public const int MaxRevoked = 1024;

    private ImmutableList<CallLease> _revoked = [];

    /// <summary>Returns whether a lease has not expired, its process is alive, and this process has not revoked it.</summary>
    public bool IsValid(CallLease lease) => time.GetUtcNow() < lease.Deadline && isAlive(lease.Process) && !Volatile.Read(ref _revoked).Contains(lease);

    /// <summary>Revokes the lease of a call that was rejected because its write failed. The write may have committed, but the call never starts.</summary>
    public void Revoke(CallLease lease) =>
        ImmutableInterlocked.Update(ref _revoked, revoked => (revoked.Count < MaxRevoked ? revoked : revoked.RemoveAt(0)).Add(lease));
}
