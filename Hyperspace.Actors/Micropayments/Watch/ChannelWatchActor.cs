using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Watch;

/// <summary>
/// Polls every incoming on-chain channel, at startup and then periodically. The actor claims the funds that this peer has earned before the payer can withdraw
/// them. It persists no state. Instead it relies on the channel actors and chain actors, and sends them only idempotent commands.
/// </summary>
internal sealed class ChannelWatchActor : HandlerActor, IWithTimers
{
    private const int MaxConcurrentChecks = 16;
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(30);

    private readonly IReadOnlyActorRegistry _registry;
    private readonly PayerId _self;
    private readonly ChannelWatchPolicy _watch;
    private readonly ConcurrentDictionary<ChannelId, Claim> _claims = new();
    private readonly ILoggingAdapter _log = Context.GetLogger();

    public ChannelWatchActor(IReadOnlyActorRegistry registry, PayerId self, ChannelWatchPolicy watch)
    {
        _registry = registry;
        _self = self;
        _watch = watch;
        Receive<Check>(_ => CheckAllAsync().PipeTo(Self, failure: e => new Checked(e.Message)));
        Receive<Checked>(done =>
        {
            if (done.Problem is not null)
            {
                _log.Warning("Failed to check on-chain channels; will retry: {0}", done.Problem);
            }

            Timers.StartSingleTimer("look", new Check(), watch.Interval);
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => Self.Tell(new Check());

    private async Task<Checked> CheckAllAsync()
    {
        if (await (await _registry.GetAsync<ActorKeys.Channels>()).Ask<object>(new GetChannelTotals(), AskTimeout) is not ChannelTotals totals)
        {
            return new Checked("the channel list did not respond.");
        }

        var open = totals.Receiving.Where(channel => channel is { OnChain: true, Phase: not ChannelPhase.Closed }).Select(c => c.ChannelId).ToList();
        foreach (var closed in _claims.Keys.Except(open))
        {
            _claims.TryRemove(closed, out _);
        }

        foreach (var batch in open.Chunk(MaxConcurrentChecks))
        {
            await Task.WhenAll(batch.Select(CheckChannelAsync));
        }

        return new Checked(null);
    }

    /// <summary>Checks one channel and logs any failure, so that the remaining channels are still checked.</summary>
    private async Task CheckChannelAsync(ChannelId channelId)
    {
        try
        {
            var problem = await SettleOrCloseAsync(channelId);
            if (problem is not null)
            {
                _log.Warning("Failed to check or settle channel {0}: {1}", channelId, problem.Message);
            }
        }
        catch (AskTimeoutException)
        {
            _log.Warning("The check of channel {0} timed out.", channelId);
        }
    }

    private async Task<Refusal?> SettleOrCloseAsync(ChannelId channelId)
    {
        var channels = await _registry.GetAsync<ActorKeys.PayeeChannels>();
        if (await channels.Ask<object>(new PayeeChannelCommands.Refresh(channelId), AskTimeout) is not PayeeChannelView channel)
        {
            return new Refusal(ErrorCodes.Timeout, "the channel's chain could not be queried.");
        }

        switch (_watch.Decide(channel, await GetClaimedAsync(channel)))
        {
            case ChannelWatchAction.Close:
                return await channels.Ask<object>(new PayeeChannelCommands.Close(channelId, _self, null), AskTimeout) as Refusal;
            case ChannelWatchAction.Settle
                when await channels.Ask<object>(new PayeeChannelCommands.GetHighestVoucher(channelId), AskTimeout) is HighestVoucher highest
                    && ChannelWatchPolicy.CreateSettleCommand(highest) is { } submit:
                _claims[channelId] = new Claim(submit.IntentId, highest.Voucher!.CumulativeMicro);
                return await (await _registry.GetAsync<ActorKeys.Chain>()).Ask<object>(submit, AskTimeout) as Refusal;
            default:
                return null;
        }
    }

    /// <summary>Returns the amount of the latest claim if the escrow does not show it yet and it has not failed. Otherwise returns 0.</summary>
    private async Task<ulong> GetClaimedAsync(PayeeChannelView channel) =>
        _claims.TryGetValue(channel.ChannelId, out var claim)
        && claim.CumulativeMicro > channel.Settled.MicroUnits
        && await (await _registry.GetAsync<ActorKeys.Chain>()).Ask<object>(new ChainCommands.Get(claim.IntentId), AskTimeout)
            is ChainIntentView { Status: ChainIntentStatus.Pending or ChainIntentStatus.Confirmed }
            ? claim.CumulativeMicro
            : 0;

    private sealed record Claim(string IntentId, ulong CumulativeMicro);

    private sealed record Check;

    private sealed record Checked(string? Problem);
}
