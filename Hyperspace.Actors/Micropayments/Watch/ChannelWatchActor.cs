using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Watch;

/// <summary>Runs a <see cref="ChannelWatcher"/> at startup and then periodically. The actor does nothing while no escrow is configured.</summary>
internal sealed class ChannelWatchActor : HandlerActor, IWithTimers
{
    private readonly CancellationTokenSource _stopping = new();
    private bool _isWatching = true;

    public ChannelWatchActor(IReadOnlyActorRegistry registry, IEscrows escrows, PayerId self, ChannelClaimPolicy policy, TimeProvider time)
    {
        var log = Context.GetLogger();
        var watcher = new ChannelWatcher(registry, escrows, self, policy, time, log, _stopping.Token);
        Receive<Check>(_ => watcher.RunOnceAsync().PipeTo(Self, success: () => new Checked(null), failure: e => new Checked(e.Message)));
        Receive<Checked>(done =>
        {
            if (done.Problem is not null)
            {
                log.Warning("Failed to check on-chain channels; will retry: {0}", done.Problem);
            }

            if (escrows.All.Count > 0 && registry.TryGet<ActorKeys.Channels>(out var list))
            {
                // Outgoing channels reclaim their own deposits, but nothing else starts their actors after a restart or failover.
                list.Tell(new DepositCommands.ResumeAll(), ActorRefs.NoSender);
            }

            _isWatching = false;
            Schedule();
        });
        Receive<ChainsChanged>(_ => Schedule());
        Context.System.EventStream.Subscribe(Self, typeof(ChainsChanged));

        void Schedule()
        {
            if (!_isWatching && escrows.All.Count > 0)
            {
                _isWatching = true;
                Timers.StartSingleTimer(nameof(Check), new Check(), policy.Interval);
            }
        }
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => Self.Tell(new Check());

    protected override void PostStop()
    {
        _stopping.Cancel();
        _stopping.Dispose();
    }

    private sealed record Check;

    private sealed record Checked(string? Problem);
}
