using System.Threading.RateLimiting;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Libp2p;
using Microsoft.AspNetCore.Connections;

namespace Hyperspace.Host.Endpoints.RemoteAgents;

/// <summary>
/// Enforces the <see cref="RemoteLimits"/>. Nothing is counted by address, because a proxy or a serverless platform gives attackers and tenants the same one.
/// This type is thread-safe.
/// </summary>
internal sealed class RemoteLimiter : IAsyncDisposable
{
    private const string NoToken = "";

    private static readonly TimeSpan MaxSpareWait = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly ConcurrencyLimiter _spare = new(new() { PermitLimit = RemoteLimits.MaxSpareRequests, QueueLimit = RemoteLimits.MaxSpareRequests });
    private readonly Dictionary<string, LinkedList<ConnectionContext>> _connections = [];
    private readonly FixedWindowRateLimiter _failures = new(new() { PermitLimit = RemoteLimits.FailedAttemptsPerMinute, Window = TimeSpan.FromMinutes(1) });

    private readonly PartitionedRateLimiter<string> _rates = PartitionedRateLimiter.Create<string, string>(token =>
        RateLimitPartition.GetTokenBucketLimiter(token, _ => new()
            {
                TokenLimit = RemoteLimits.MaxBurst,
                TokensPerPeriod = RemoteLimits.RequestsPerSecond,
                ReplenishmentPeriod = TimeSpan.FromSeconds(1),
                QueueLimit = RemoteLimits.MaxModelRequests,
            })
    );

    private readonly PartitionedRateLimiter<(string Token, bool IsForModels)> _inFlight = PartitionedRateLimiter.Create<
        (string Token, bool IsForModels),
        (string, bool)
    >(key =>
        RateLimitPartition.GetConcurrencyLimiter(key, _ =>
            new() { PermitLimit = key.IsForModels ? RemoteLimits.MaxModelRequests : RemoteLimits.MaxConcurrentRequests }
        )
    );

    private readonly PartitionedRateLimiter<string> _long = PartitionedRateLimiter.Create<string, string>(token =>
        RateLimitPartition.GetConcurrencyLimiter(token, _ => new() { PermitLimit = RemoteLimits.MaxLongRequests })
    );

    /// <summary>Counts a request without a valid token, and returns whether it is within the limit.</summary>
    public bool AdmitFailure() => _failures.AttemptAcquire().IsAcquired;

    /// <summary>Tries to admit a token's request, which counts as in flight until the lease is disposed.</summary>
    public async ValueTask<Admission> AdmitAsync(string tokenId, TrackedConnection connection, bool isForModels = false)
    {
        Move(connection, tokenId);
        var own = _inFlight.AttemptAcquire((tokenId, isForModels));
        if (!own.IsAcquired || _rates.AttemptAcquire(tokenId).IsAcquired)
        {
            return new(this, tokenId, own, spare: null);
        }

        // A stream would occupy the spare capacity for minutes.
        if (isForModels)
        {
            return new(this, tokenId, own, await _rates.AcquireAsync(tokenId));
        }

        // However many tokens flood, a request within its rate competes with only this many of their requests.
        using var timeout = new CancellationTokenSource(MaxSpareWait, RealTime.Clock);
        try
        {
            return new(this, tokenId, own, await _spare.AcquireAsync(1, timeout.Token));
        }
        catch (OperationCanceledException)
        {
            return new(this, tokenId, own, _spare.AttemptAcquire());
        }
    }

    /// <summary>Serves a connection, and adds its <see cref="TrackedConnection"/> to its features.</summary>
    public async Task TrackAsync(ConnectionContext context, ConnectionDelegate next)
    {
        var connection = new TrackedConnection(context);
        context.Features.Set(connection);
        Move(connection, NoToken);
        try
        {
            await next(context);
        }
        finally
        {
            lock (_gate)
            {
                Remove(connection);
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _failures.DisposeAsync();
        await _rates.DisposeAsync();
        await _spare.DisposeAsync();
        await _long.DisposeAsync();
        await _inFlight.DisposeAsync();
    }

    /// <summary>Counts a connection for a token, and closes the token's oldest above the limit. Refusing new ones would let idle ones lock it out.</summary>
    public void Move(TrackedConnection connection, string tokenId)
    {
        ConnectionContext? evicted = null;
        lock (_gate)
        {
            Remove(connection);
            var group = _connections.GetValueOrDefault(tokenId) ?? [];
            _connections[tokenId] = group;
            connection.TokenId = tokenId;
            group.AddLast(connection.Node);
            if (group.Count > RemoteLimits.MaxConnections)
            {
                evicted = group.First!.Value;
                group.RemoveFirst();
            }
        }

        evicted?.Abort();
    }

    private void Remove(TrackedConnection connection)
    {
        if (connection.Node.List is not { } group)
        {
            return;
        }

        group.Remove(connection.Node);
        if (group.Count == 0)
        {
            _connections.Remove(connection.TokenId);
        }
    }

    /// <summary>A request's place among its token's requests, and in the spare capacity if it needs one.</summary>
    public sealed class Admission(RemoteLimiter limiter, string tokenId, RateLimitLease own, RateLimitLease? spare) : IDisposable
    {
        private RateLimitLease? _long;

        public RateLimitLease Own => own;

        public RateLimitLease? Spare => spare;

        public bool IsAcquired => Own.IsAcquired && Spare is not { IsAcquired: false };

        /// <summary>Exchanges the place for one among the token's long-running requests. Returns false if none is free.</summary>
        public async ValueTask<bool> TryProlongAsync(ReadOnlyMemory<byte> call)
        {
            Dispose();
            _long = limiter._long.AttemptAcquire(tokenId, 1 + (CallScanner.GetParsedSize(call.Span) / RemoteLimits.LongRequestUnitBytes));
            return _long.IsAcquired && (spare is null || (await limiter._rates.AcquireAsync(tokenId)).IsAcquired);
        }

        public void Dispose()
        {
            spare?.Dispose();
            own.Dispose();
            _long?.Dispose();
        }
    }

    /// <summary>A connection, which counts for the token of its latest request.</summary>
    public sealed class TrackedConnection(ConnectionContext context)
    {
        public LinkedListNode<ConnectionContext> Node { get; } = new(context);

        public string TokenId { get; set; } = NoToken;
    }
}
