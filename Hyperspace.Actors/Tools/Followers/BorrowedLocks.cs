using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Akka.Actor;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Followers;

/// <summary>
/// A follower's use of the leader's <see cref="ChannelLocks"/>. The follower keeps a lock until the leader recalls it, so a buyer that stays with one follower
/// costs the leader no message. A borrowed lock is valid only under a sales lease. This type is thread-safe.
/// </summary>
internal sealed class BorrowedLocks(ActorSystem system)
{
    private readonly PeerCluster _cluster = PeerCluster.For(system)!;
    private readonly ChannelLocks _turns = new();
    private readonly ConcurrentDictionary<ChannelId, bool> _held = new();

    /// <summary>Registers the handler with which the leader lends its locks.</summary>
    public static void Lend(ActorSystem system, ChannelLocks locks)
    {
        var cluster = PeerCluster.For(system)!;
        cluster.Inbound.Handle<Borrow>(LendAsync);

        async IAsyncEnumerable<object> LendAsync(Borrow request, [EnumeratorCancellation] CancellationToken returned)
        {
            using var held = await locks.EnterAsync(request.Channel, returned).ConfigureAwait(false);
            try
            {
                yield return new Lent();
                using var loan = new TimedCancellation(ClusterLimits.ReferralLifetime, cluster.Time, returned);
                await locks.WaitUntilWantedAsync(request.Channel, loan.Token).ConfigureAwait(false);
                yield return new Recalled();
                await new TaskCompletionSource().Task.WaitAsync(returned).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            finally
            {
                if (!PeerCluster.IsAlive(system, request.Process))
                {
                    await cluster.Leases.WaitUntilExpiredAsync(Address.Parse(request.Address)).ConfigureAwait(false);
                }
            }
        }
    }

    /// <summary>Waits for a channel's lock. Dispose the result after the sale.</summary>
    /// <exception cref="RpcException">This process has left the cluster.</exception>
    public async Task<IDisposable?> EnterAsync(ChannelId channel, CancellationToken stop)
    {
        var turn = await _turns.EnterAsync(channel, stop).ConfigureAwait(false);
        if (_held.ContainsKey(channel))
        {
            return turn;
        }

        var lent = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        HoldAsync(channel, lent).LogFailure(system.Log, "hold a channel's lock");
        if (await lent.Task.ConfigureAwait(false))
        {
            return turn;
        }

        turn?.Dispose();
        throw new RpcException(RpcStatus.Unavailable, "The leader did not lend the channel's lock.");
    }

    private async Task HoldAsync(ChannelId channel, TaskCompletionSource<bool> lent)
    {
        var self = Akka.Cluster.Cluster.Get(system).SelfUniqueAddress;
        var borrow = new Borrow(channel, self.Uid, self.Address.ToString());
        try
        {
            await foreach (var part in _cluster.Outbound.CallAsync(_cluster.Leader, borrow, CancellationToken.None).ConfigureAwait(false))
            {
                if (part is Recalled)
                {
                    using var turn = await _turns.EnterAsync(channel, CancellationToken.None).ConfigureAwait(false);
                    _held.TryRemove(channel, out _);
                    break;
                }

                _held[channel] = true;
                lent.SetResult(true);
            }
        }
        catch (RpcException)
        {
            // The loan ends with the membership.
            _held.TryRemove(channel, out _);
        }
        finally
        {
            lent.TrySetResult(false);
        }
    }

    /// <summary>Holds a channel's lock in the leader until the follower cancels the call or can no longer sell.</summary>
    internal sealed record Borrow(ChannelId Channel, long Process, string Address) : IInternalMessage;

    internal sealed record Lent : IInternalMessage;

    internal sealed record Recalled : IInternalMessage;
}
