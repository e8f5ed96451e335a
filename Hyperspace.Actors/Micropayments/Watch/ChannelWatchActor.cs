using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Watch;

/// <summary>
/// Polls every incoming on-chain channel, at startup and then periodically. The actor claims the funds that this peer has earned before the payer can withdraw
/// them. It keeps no state of its own. Instead it relies on the channel actors and chain actors, and sends them only idempotent commands.
/// </summary>
internal sealed class ChannelWatchActor : HandlerActor, IWithTimers
{
    private const int MaxConcurrentChecks = 16;
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(30);

    private readonly IReadOnlyActorRegistry _registry;
    private readonly PayerId _self;
    private readonly ChannelWatchPolicy _watch;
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

        foreach (var batch in totals.Receiving.Where(channel => channel is { OnChain: true, Phase: not ChannelPhase.Closed }).Chunk(MaxConcurrentChecks))
        {
            await Task.WhenAll(batch.Select(channel => CheckChannelAsync(channel.ChannelId)));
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

        switch (_watch.Decide(channel))
        {
            case ChannelWatchAction.Close:
                return await channels.Ask<object>(new PayeeChannelCommands.Close(channelId, _self, null), AskTimeout) as Refusal;
            case ChannelWatchAction.Settle:
                return
                    await channels.Ask<object>(new PayeeChannelCommands.GetHighestVoucher(channelId), AskTimeout) is HighestVoucher highest
                    && ChannelWatchPolicy.CreateSettleCommand(highest) is { } submit
                    ? await (await _registry.GetAsync<ActorKeys.Chain>()).Ask<object>(submit, AskTimeout) as Refusal
                    : null;
            default:
                return null;
        }
    }

    private sealed record Check;

    private sealed record Checked(string? Problem);
}
