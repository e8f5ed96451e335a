using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// Searches for tools in response to <see cref="ToolCommands.Discover"/>, and drives the <see cref="CapabilityFollower"/>. At most
/// <see cref="MaxConcurrentDiscoveries"/> searches run concurrently, and the others wait. Equal commands share one search.
/// </summary>
internal sealed class DiscoveryActor : HandlerActor, IWithTimers
{
    private const int MaxConcurrentDiscoveries = 64;
    private const string ProtectionTag = "provider";
    private static readonly TimeSpan TickInterval = TimeSpan.FromMinutes(1);

    private readonly Dictionary<object, List<IActorRef>> _callers = [];
    private readonly Queue<(object Key, ToolCommands.Discover Command)> _waiting = [];
    private readonly ToolDiscovery _discovery;
    private readonly PeerServices _peer;
    private readonly CapabilityFollower _follower;
    private readonly IPriceQuotes _prices;
    private readonly CancellationTokenSource _stopping = new();
    private IReadOnlyList<PeerId> _protected = [];
    private IDisposable? _observation;
    private Action? _requestTick;

    /// <summary>Creates the actor.</summary>
    public DiscoveryActor(ToolDiscovery discovery, PeerServices peer, CapabilityFollower follower, IPriceQuotes prices)
    {
        _discovery = discovery;
        _peer = peer;
        _follower = follower;
        _prices = prices;
        Receive<ToolCommands.Discover>(Discover);
        Receive<ToolCommands.LoadProviders>(command => discovery.LoadAsync(command, _stopping.Token).PipeTo(Sender));
        Receive<Finished>(finished =>
        {
            _callers.Remove(finished.Key, out var callers);
            callers?.ForEach(caller => caller.Tell(finished.Response));
            StartNext();
        });
        Receive<Tick>(_ =>
        {
            follower.OnTick();
            SetRecentProviders(follower.RecentProviders);
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        var self = Self;
        _requestTick = () => self.Tell(Tick.Instance);
        _follower.RecentProvidersChanged += _requestTick;
        _peer.Directory.Changed += _requestTick;
        _observation = _peer.Switch.Observe(_follower);
        Timers.StartPeriodicTimer(nameof(Tick), Tick.Instance, TickInterval);
    }

    protected override void PostStop()
    {
        _follower.RecentProvidersChanged -= _requestTick;
        _peer.Directory.Changed -= _requestTick;
        _observation?.Dispose();
        _stopping.Cancel();
        _stopping.Dispose();
    }

    private void Discover(ToolCommands.Discover command)
    {
        var key = _discovery.GetKey(command);
        if (_callers.TryGetValue(key, out var callers))
        {
            callers.Add(Sender);
        }
        else if (_callers.Count >= ToolLimits.MaxCalls)
        {
            Sender.Tell(
                new Refusal(ErrorCodes.RateLimited, $"{ToolLimits.MaxCalls} different searches are already waiting. Try again when some have finished.")
            );
        }
        else
        {
            _callers[key] = [Sender];
            _waiting.Enqueue((key, command));
            StartNext();
        }
    }

    private void StartNext()
    {
        if (_callers.Count - _waiting.Count < MaxConcurrentDiscoveries && _waiting.TryDequeue(out var next))
        {
            Task.Run(() => RunAsync(next.Command))
                .PipeTo(
                    Self,
                    success: response => new Finished(next.Key, response.ToMessage()),
                    failure: e => new Finished(next.Key, new Refusal(ErrorCodes.Internal, $"Tool discovery failed: {e.Message}"))
                );
        }
    }

    private async Task<Reply<DiscoveryResult>> RunAsync(ToolCommands.Discover command)
    {
        var response = await _discovery.RunAsync(command, _stopping.Token).ConfigureAwait(false);
        if (command.QuotesPrices && response.Value is { Tools.Count: > 0 } result)
        {
            _prices.Put(result.Tools.Select(tool => (tool.Id, ToolPrice.From(tool.Definition))));
            _peer.Trust.FetchRatingsAsync(result.Tools.Select(tool => tool.PeerId)).LogFailure(_peer.Log, "fetch ratings");
        }

        return response;
    }

    private void SetRecentProviders(IReadOnlyList<PeerId> providers)
    {
        foreach (var provider in _protected.Except(providers).ToList())
        {
            _peer.Switch.Protect(provider, ProtectionTag, false);
        }

        foreach (var provider in providers.Except(_protected).ToList())
        {
            _peer.Switch.Protect(provider, ProtectionTag, true);
        }

        _protected = providers;
    }

    private sealed record Finished(object Key, object Response);

    private sealed record Tick
    {
        public static readonly Tick Instance = new();
    }
}
