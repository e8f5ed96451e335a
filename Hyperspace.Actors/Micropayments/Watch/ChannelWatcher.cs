using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Watch;

/// <summary>
/// Polls the incoming funded channels, and claims or closes them before their payers can withdraw. The watcher persists nothing. The channel actors persist
/// each claim before it is submitted, and every command is idempotent.
/// </summary>
internal sealed class ChannelWatcher(
    IReadOnlyActorRegistry registry,
    IEscrows escrows,
    PayerId self,
    ChannelClaimPolicy policy,
    TimeProvider time,
    ILoggingAdapter log,
    CancellationToken stopping
)
{
    private const int MaxConcurrentReads = 4;
    private const int MaxConcurrentQueries = 64;
    private static readonly TimeSpan CreditPollDelay = TimeSpan.FromHours(6);
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(30);
    private static readonly Refusal TimedOut = new(ErrorCodes.Timeout, "The payment channel did not respond.");

    private readonly ConcurrentDictionary<ChannelId, Watched> _channels = new();

    // Claims run in the background, so that a slow transaction does not delay the discovery of a withdrawal.
    private readonly Dictionary<ChannelId, Task> _claims = [];

    private ulong Now => (ulong)time.GetUtcNow().ToUnixTimeSeconds();

    /// <summary>Checks the channels that are due, and starts the claims that the policy selects. Calls must not overlap.</summary>
    public async Task RunOnceAsync()
    {
        if (escrows.All.Count == 0)
        {
            return;
        }

        var list = await registry.GetAsync<ActorKeys.Channels>(stopping);
        var listed = await list.AskAsync<OpenIncomingChannels>(new EarningsCommands.ListOpen(), AskTimeout, stopping);
        var open = listed.ChannelIds;
        foreach (var closed in _channels.Keys.Except(open))
        {
            _channels.TryRemove(closed, out _);
        }

        // Each query loads a channel's actor. The list reports when a credit channel becomes funded, so a rare query only guards against a lost report.
        var idle = listed.OnCredit.Where(id =>
            _channels.GetValueOrDefault(id) is { Earnings.OnChain: false } known && time.GetUtcNow() < known.CheckAt + CreditPollDelay
        );
        var stale = open.Except(idle).Where(id => !_channels.TryGetValue(id, out var known) || IsDue(known));
        await ForEachAsync(stale, MaxConcurrentQueries, id => UpdateAsync(id));

        // Earnings at risk come first, by the earliest time at which a withdrawal could complete.
        var due = _channels
            .Values.Where(channel => IsDue(channel) && policy.NeedsRead(channel.Earnings, Now))
            .OrderBy(channel => channel.Earnings.UnclaimedMicro == 0)
            .ThenBy(channel => channel.Earnings.ObservedAt + channel.Earnings.WithdrawDelaySeconds)
            .Take(ChannelClaimPolicy.MaxReadsPerInterval)
            .ToList();
        await ForEachAsync(due.Select(channel => channel.Earnings.ChannelId), MaxConcurrentReads, CheckAsync);
        RemoveFinishedClaims();
        StartClaims();
    }

    private bool IsDue(Watched channel) => time.GetUtcNow() >= channel.CheckAt;

    private async Task ForEachAsync(IEnumerable<ChannelId> ids, int concurrency, Func<ChannelId, Task> action)
    {
        foreach (var batch in ids.Chunk(concurrency))
        {
            stopping.ThrowIfCancellationRequested();
            await Task.WhenAll(batch.Select(action));
        }
    }

    /// <summary>
    /// Fetches a channel's earnings from its actor. If the channel needs an escrow read, its next check is not rescheduled until that read is done.
    /// </summary>
    private async Task<ChannelEarnings?> UpdateAsync(ChannelId id, bool isChecked = false)
    {
        if ((await AskAsync<ChannelEarnings>(new EarningsCommands.Get(id))).Value is not { } earnings)
        {
            return null;
        }

        var known = _channels.GetValueOrDefault(id) ?? new Watched(earnings, CheckAt: default, ClaimAt: default);
        var isCurrent = isChecked || !policy.NeedsRead(earnings, Now);
        var checkAt = isCurrent ? time.GetUtcNow() + policy.GetPollInterval(earnings) : known.CheckAt;
        _channels[id] = known with { Earnings = earnings, CheckAt = checkAt };
        return earnings;
    }

    private async Task CheckAsync(ChannelId id)
    {
        var refusal = (await AskAsync<PayeeChannelView>(new PayeeChannelCommands.Refresh(id))).Refusal;

        // A failed read also waits for the next poll, so that an unreadable chain does not use up the reads of the other chains.
        var earnings = await UpdateAsync(id, isChecked: true);
        if (earnings is not null && (refusal is null || earnings.WithdrawableAt > 0) && policy.ShouldClose(earnings, Now))
        {
            var closed = await AskAsync<PayeeChannelView>(new PayeeChannelCommands.Close(id, self, null));
            refusal = closed.Refusal ?? refusal;
        }

        if (refusal is not null)
        {
            log.Warning("Failed to check channel {0}; will retry: {1}", id, refusal.Message);
        }
    }

    private void RemoveFinishedClaims()
    {
        foreach (var (id, claim) in _claims.Where(claim => claim.Value.IsCompleted).ToList())
        {
            _claims.Remove(id);
            if (claim.Exception is { } error)
            {
                log.Warning("Failed to claim from channel {0}; will retry: {1}", id, error.GetBaseException().Message);
            }
        }
    }

    private bool CanClaim(Watched channel) =>
        channel.Earnings.OnChain && time.GetUtcNow() >= channel.ClaimAt && !_claims.ContainsKey(channel.Earnings.ChannelId);

    private void StartClaims()
    {
        var byEscrow = _channels
            .Values.Where(CanClaim)
            .Select(channel => channel.Earnings)
            .GroupBy(channel => (channel.Terms.ChainId, channel.Terms.Escrow, channel.Terms.Token));
        foreach (var channels in byEscrow)
        {
            // Our own escrow needs a transaction per channel anyway, and each transaction has its own hash and result.
            var size = channels.First().Terms.Domain == (uint)ChannelDomain.Batch ? ChannelLimits.MaxClaimsPerTransaction : 1;
            foreach (var batch in policy.SelectClaims([.. channels], Now).Select(channel => channel.ChannelId).Chunk(size))
            {
                var claim = ClaimAsync(batch);
                foreach (var id in batch)
                {
                    _claims[id] = claim;
                }
            }
        }
    }

    private async Task ClaimAsync(ChannelId[] ids)
    {
        var begun = await Task.WhenAll(ids.Select(id => AskAsync<ChannelClaim>(new EarningsCommands.BeginClaim(id))));
        var claims = begun
            .Select(reply => reply.Value)
            .OfType<ChannelClaim>()
            .Select(c => new EscrowClaim(ChannelIds.ToTarget(c.ChannelId, c.Terms, c.PayerId), c.Voucher, c.TotalMicro) { Attempt = c.Attempt })
            .ToArray();
        if (claims.Length > 0)
        {
            ChannelFaults.Hit(ChannelFaults.PayeeClaimBegun);
            await SubmitAsync(claims);
        }

        foreach (var id in ids)
        {
            if (await UpdateAsync(id) is { Error: not null } failed && _channels.TryGetValue(id, out var known))
            {
                _channels[id] = known with { ClaimAt = time.GetUtcNow() + policy.GetPollInterval(failed) };
            }
        }
    }

    /// <summary>Submits claims in one batch. One invalid claim reverts the whole transaction, so a failed batch is split in half and submitted again.</summary>
    private async Task SubmitAsync(EscrowClaim[] claims)
    {
        stopping.ThrowIfCancellationRequested();
        var terms = claims[0].Channel.Terms;
        var result = escrows.Find(terms) is { } escrow ? await escrow.ClaimAsync(claims) : Escrows.NotConfigured(terms);
        if (result.IsFailed && claims.Length > 1)
        {
            await SubmitAsync(claims[..(claims.Length / 2)]);
            await SubmitAsync(claims[(claims.Length / 2)..]);
            return;
        }

        if (result.Refusal is { } refusal)
        {
            log.Warning("Failed to claim from {0} channels on chain {1}; will retry: {2}", claims.Length, terms.ChainId, refusal.Message);
        }
        else
        {
            ChannelFaults.Hit(ChannelFaults.PayeeClaimSubmitted);
        }

        await ForEachAsync(claims.Select(claim => claim.Channel.Id), MaxConcurrentReads, id =>
        {
            var own = result.ByChannel?[id] ?? result;
            return AskAsync<PayeeChannelView>(new EarningsCommands.EndClaim(id, own.Refusal, own.TransactionHash));
        });
    }

    private async Task<Reply<T>> AskAsync<T>(IPayeeChannelMessage message)
        where T : class
    {
        var channels = await registry.GetAsync<ActorKeys.PayeeChannels>(stopping);
        return await channels.AskEntityAsync<T>(message, AskTimeout, (_, _) => TimedOut, stopping);
    }

    /// <summary>A channel's last known earnings, the time of its next check, and the earliest time at which a failed claim is retried.</summary>
    private sealed record Watched(ChannelEarnings Earnings, DateTimeOffset CheckAt, DateTimeOffset ClaimAt);
}
