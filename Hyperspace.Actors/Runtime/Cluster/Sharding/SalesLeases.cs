using Akka.Actor;
using Hyperspace.Actors.Runtime.Cluster.Transport;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>The versions of the replicated state that decides who may buy a tool, and at what price.</summary>
internal sealed record TermsVersion(long Tools, long Circles) : IInternalMessage
{
    public bool Includes(TermsVersion other) => Tools >= other.Tools && Circles >= other.Circles;
}

/// <summary>A follower's request for a <see cref="SalesLease"/>.</summary>
/// <param name="SentAt">A timestamp of the follower's monotonic clock.</param>
/// <param name="Applied">The versions that the follower has applied.</param>
/// <param name="Addresses">The multiaddrs at which the follower sells, each with its temporary peer ID.</param>
internal sealed record RenewSalesLease(long SentAt, TermsVersion Applied, string[] Addresses) : IInternalMessage;

/// <summary>A leaving follower's notice that it no longer sells, so that nothing waits for its lease to expire.</summary>
internal sealed record ReleaseSalesLease : IInternalMessage;

/// <summary>A follower's permission to sell. It counts from the request, so a delayed grant never outlasts the leader's record of it.</summary>
internal sealed record SalesLease(long RequestedAt, TermsVersion Required) : IInternalMessage
{
    public bool Permits(TermsVersion applied, TimeProvider time) =>
        applied.Includes(Required) && time.GetElapsedTime(RequestedAt) < ClusterLimits.SalesLeaseDuration;
}

/// <summary>The leader's record of the followers that may be selling. This type is thread-safe.</summary>
/// <param name="getVersion">Returns the leader's current versions.</param>
/// <param name="time">The time provider.</param>
internal sealed class SalesLeases(Func<TermsVersion> getVersion, TimeProvider time)
{
    /// <summary>The time after which a granted lease has certainly expired, even if the follower's clock runs slower.</summary>
    public static readonly TimeSpan Expiry = ClusterLimits.SalesLeaseDuration * 1.05;

    private readonly Lock _gate = new();

    // A removed follower stays listed until its lease expires, because it may not know of its removal.
    private readonly Dictionary<IActorRef, Grant> _grants = [];

    /// <summary>Grants a lease, which is valid only once the follower has applied every change so far.</summary>
    public SalesLease Renew(IActorRef follower, RenewSalesLease request)
    {
        lock (_gate)
        {
            foreach (var (expired, _) in _grants.Where(entry => GetTimeLeft(entry.Value) == TimeSpan.Zero).ToList())
            {
                _grants.Remove(expired);
            }

            var grant = new Grant(time.GetTimestamp(), request);
            _grants.GetValueOrDefault(follower)?.Next.SetResult(grant);
            _grants[follower] = grant;
            return new SalesLease(request.SentAt, getVersion());
        }
    }

    /// <summary>Returns the multiaddrs at which a process sells, or none if it has no lease.</summary>
    public string[] GetAddresses(Address? process)
    {
        lock (_gate)
        {
            var latest = _grants.Where(entry => entry.Key.Path.Address == process).Select(entry => entry.Value).MaxBy(grant => grant.At);
            return latest is not null && GetTimeLeft(latest) > TimeSpan.Zero ? latest.Request.Addresses : [];
        }
    }

    /// <summary>Waits until every follower has applied all changes so far, or can no longer sell without them. Takes at most <see cref="Expiry"/>.</summary>
    public Task WaitUntilAppliedAsync()
    {
        lock (_gate)
        {
            var required = getVersion();
            return Task.WhenAll(_grants.Values.Select(grant => WaitUntilAppliedAsync(grant, required)));
        }
    }

    /// <summary>Ends the lease of a follower that has stopped selling for good.</summary>
    public void Release(IActorRef follower)
    {
        lock (_gate)
        {
            if (_grants.Remove(follower, out var grant))
            {
                grant.Next.SetResult(null);
            }
        }
    }

    /// <summary>Waits until a removed process can no longer sell.</summary>
    public Task WaitUntilExpiredAsync(Address process)
    {
        lock (_gate)
        {
            return Task.WhenAll(_grants.Where(entry => entry.Key.Path.Address == process).Select(entry => Task.Delay(GetTimeLeft(entry.Value), time)));
        }
    }

    // Follows a follower's renewals until one confirms the change, or the lease is released or expires.
    // Later leases require the change, so only the current lease must expire.
    private async Task WaitUntilAppliedAsync(Grant current, TermsVersion required)
    {
        var latest = current;
        while (latest is not null && !latest.Request.Applied.Includes(required) && GetTimeLeft(current) is { Ticks: > 0 } left)
        {
            var next = latest.Next.Task;

            // A timeout is not an error: the loop condition detects the expiry.
            await ((Task)next).WaitAsync(left, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (next.IsCompleted)
            {
                latest = await next.ConfigureAwait(false);
            }
        }
    }

    private TimeSpan GetTimeLeft(Grant grant) => TimeSpan.FromTicks(Math.Max(0, (Expiry - time.GetElapsedTime(grant.At)).Ticks));

    private sealed record Grant(long At, RenewSalesLease Request)
    {
        /// <summary>Completes with the follower's next grant, or with null if the follower releases its lease.</summary>
        public TaskCompletionSource<Grant?> Next { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
