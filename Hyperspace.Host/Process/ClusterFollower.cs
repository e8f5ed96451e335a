using System.Net;
using System.Net.Sockets;
using Akka.Actor;
using Akka.Cluster;
using Hyperspace.Actors;
using Hyperspace.Actors.Learning.Followers;
using Hyperspace.Actors.Runtime.Cluster.Forwarding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Followers;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Common.Telemetry;
using Hyperspace.Host.Endpoints.Pay;
using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Yarp.ReverseProxy.Forwarder;

namespace Hyperspace.Host.Process;

/// <summary>
/// Lets a follower process take on part of the leader's work. The follower reads the leader's address from the database and joins the leader's Akka cluster.
/// After a failover, it joins the new leader's cluster. Under a leader of another build, it only forwards requests.
/// </summary>
/// <param name="options">This process's options, which must include a database and a listen address.</param>
/// <param name="log">The follower's logging settings.</param>
/// <param name="warn">Receives a message that explains why the process cannot join.</param>
internal sealed class ClusterFollower(PeerOptions options, LogSettings log, Action<string> warn) : IAsyncDisposable
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(1);

    // A new leader needs the CPU first. Also, each removal of a follower disrupts the calls on its shards, so repeated joins back off.
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(5);
    private readonly ProcessStatus _status = options.Database!.Status;
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;

    /// <summary>The service provider that this process uses while it serves requests, or null. Used by tests.</summary>
    internal IServiceProvider? Services { get; private set; }

    /// <summary>Starts the background loop that joins the leader's Akka cluster. Call this method only once.</summary>
    public void Start() => _running = Task.Run(RunAsync);

    /// <summary>
    /// Leaves the cluster and waits until this follower's port is free. If the leader is still running, this follower hands over its shards first.
    /// </summary>
    /// <param name="hasTermEnded">Whether the leader whose cluster this follower joined is known to have lost its leadership.</param>
    public async Task StopAsync(bool hasTermEnded)
    {
        if (hasTermEnded)
        {
            _status.LeaderEntry = null;
        }

        await _stop.CancelAsync();
        await _running;
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync(hasTermEnded: false);
        _stop.Dispose();
    }

    /// <summary>
    /// Returns the endpoint on which the leader forms its Akka cluster. Returns null if no endpoint is configured or the endpoint cannot be bound. Without an
    /// endpoint, followers cannot join, so the leader does all the work itself.
    /// </summary>
    public static ClusterEndpoint? GetLeaderEndpoint(DatabaseOptions database, Action<string> warn)
    {
        if (database.Listen is not { } listen)
        {
            return null;
        }

        if (ValidateEndpoint(listen) is { } problem)
        {
            warn($"{problem} Until this is fixed, this process does all the work and shares none of it with follower processes.");
            return null;
        }

        return listen;
    }

    /// <summary>Publishes a started peer's Akka cluster address, if it has one, so that followers can join.</summary>
    public static void PublishLeader(PeerOptions leader, ActorSystem system)
    {
        if (leader is { Cluster: not null, Database: { } database })
        {
            var address = Cluster.Get(system).SelfAddress.ToString();
            database.Status.OwnLeaderEntry = new LeaderEntry(address, database.Term, ClusterFollowerExtensions.BuildDigest, ClusterSettings.Serialize(leader));
        }
    }

    /// <summary>
    /// Returns an error message if the endpoint cannot be bound, or null if it can. Without this check, a bind failure in Akka would abort the whole startup.
    /// </summary>
    private static string? ValidateEndpoint(ClusterEndpoint endpoint)
    {
        try
        {
            endpoint.Bind().Dispose();
            return null;
        }
        catch (SocketException e)
        {
            return $"Cannot listen for cluster processes on {endpoint.Host}:{endpoint.Port} ({e.Message}). Pass another address with --cluster-listen.";
        }
    }

    private async Task RunAsync()
    {
        var delay = InitialBackoff;
        LeaderEntry? previousLeader = null;
        string? lastProblem = null;
        while (await DelayAsync(PollInterval))
        {
            if (_status is not { IsWarmingUp: false, LeaderEntry: { } leader })
            {
                continue;
            }

            delay = leader == previousLeader ? ExponentialBackoff.GetNext(delay, MaxBackoff) : InitialBackoff;
            if (!await DelayAsync(previousLeader is null ? TimeSpan.Zero : delay, leader))
            {
                continue;
            }

            var started = RealTime.Clock.GetTimestamp();
            var problem = await TryServeAsync(leader);
            _status.JoinProblem = _status.LeaderEntry == leader ? problem : null;
            if (problem is not null && problem != lastProblem && _status.LeaderEntry == leader)
            {
                WarnOfIdleness(problem);
            }

            previousLeader = leader;
            lastProblem = problem;
            if (RealTime.Clock.GetElapsedTime(started) > MaxBackoff)
            {
                // A long membership resets the backoff. The next round doubles this value.
                delay = InitialBackoff / 2;
            }
        }
    }

    /// <summary>
    /// Waits for the given time. Returns false if this follower is stopping, or if the leader has changed and no longer matches
    /// <paramref name="leader"/>.
    /// </summary>
    private async Task<bool> DelayAsync(TimeSpan delay, LeaderEntry? leader = null)
    {
        for (var remaining = delay; remaining > TimeSpan.Zero && ShouldContinue(); remaining -= PollInterval)
        {
            await Task.Delay(PollInterval, RealTime.Clock, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return ShouldContinue();

        bool ShouldContinue() => !_stop.IsCancellationRequested && (leader is null || _status.LeaderEntry == leader);
    }

    private void WarnOfIdleness(string problem) =>
        warn($"This follower process can still replace the leader in a failover, but does not share the leader's work. {problem}");

    private string? ValidateLeader(LeaderEntry leader)
    {
        if (IsLoopback(options.Database!.Listen!.Host) && !IsLoopback(Address.Parse(leader.Address).Host!))
        {
            return "This process listens on loopback, so other machines cannot reach it. Pass a reachable address with --cluster-listen.";
        }

        return ValidateEndpoint(options.Database.Listen);
    }

    private static bool IsLoopback(string host) => host == "localhost" || (IPAddress.TryParse(host, out var address) && IPAddress.IsLoopback(address));

    /// <summary>Runs as a follower until the membership ends. Returns an error message if it fails, or null otherwise.</summary>
    private async Task<string?> TryServeAsync(LeaderEntry leader)
    {
        try
        {
            if (leader.BuildDigest != ClusterFollowerExtensions.BuildDigest)
            {
                await ForwardAsync(leader);
                return null;
            }

            if (ValidateLeader(leader) is { } problem)
            {
                return problem;
            }

            await ServeAsync(leader);
            return null;
        }
        catch (Exception e) when (e is TimeoutException or ActorNotFoundException or AskTimeoutException)
        {
            return $"Failed to join the cluster at {Address.Parse(leader.Address).HostPort()}. "
                + "Check that all processes can reach each other on that port and have the same cluster.pfx.";
        }
        catch (OperationCanceledException)
        {
            // The follower or the leader stopped during the join.
            return null;
        }
        catch (Exception e)
        {
            // Catch everything, because this process must remain available for failover.
            return $"Joining the cluster failed and will be retried: {e.GetBaseException().Message}";
        }
    }

    /// <summary>
    /// Forwards the requests of remote agents until the leader's term ends. Different builds cannot exchange actor messages, but a process that did not listen
    /// would leave a rolling upgrade with the leader alone behind the load balancer.
    /// </summary>
    private async Task ForwardAsync(LeaderEntry leader)
    {
        const string Problem = "This process runs a different build than the leader, so it forwards all requests. Upgrade the remaining processes.";
        _status.JoinProblem = Problem;
        WarnOfIdleness(Problem);
        using var tunnel = new LeaderTunnel(leader, options.DataDirectory, _status.Name);
        await using var services = new ServiceCollection()
            .AddLogging(log.AddTo)
            .AddHttpForwarder()
            .AddSingleton(options)
            .AddSingleton(s => new LeaderProxy(s.GetRequiredService<IHttpForwarder>(), tunnel.ConnectAsync))
            .AddSingleton<RemoteListener>()
            .BuildServiceProvider();
        var listener = services.GetRequiredService<RemoteListener>();
        await listener.StartAsync(CancellationToken.None);
        Services = services;
        await DelayAsync(TimeSpan.MaxValue, leader);
        Services = null;
        using var drained = new CancellationTokenSource(_status.LeaderEntry == leader ? DrainTimeout : TimeSpan.Zero, RealTime.Clock);
        await listener.StopAsync(drained.Token);
    }

    private async Task ServeAsync(LeaderEntry leader)
    {
        using var host = Build(leader);
        var system = host.Services.GetRequiredService<ActorSystem>();
        await host.StartAsync(CancellationToken.None);
        var joining = JoinAsync(host.Services);
        while (!system.WhenTerminated.IsCompleted && !joining.IsFaulted && !joining.IsCanceled && await DelayAsync(PollInterval, leader))
        {
            var hasJoined = joining.IsCompletedSuccessfully;
            Services = hasJoined ? host.Services : null;
            _status.IsMember = hasJoined;
        }

        Services = null;
        _status.IsMember = false;
        try
        {
            var canDrain = _status.LeaderEntry == leader && !system.WhenTerminated.IsCompleted;
            using var drained = new CancellationTokenSource(canDrain ? DrainTimeout : TimeSpan.Zero, RealTime.Clock);
            await host.Services.GetRequiredService<RemoteListener>().StopAsync(drained.Token);
            if (joining.IsCompletedSuccessfully && await joining is { } selling)
            {
                await selling.StopAsync(canDrain ? DrainTimeout : TimeSpan.Zero);
                host.Services.GetRequiredService<FollowerToolSales>().OnServerStopped();
            }

            await LeaveAsync(system, leader);
            await host.StopAsync(CancellationToken.None);
        }
        finally
        {
            // Rethrows the failure of the join, if any.
            if (await joining is { } server)
            {
                await server.DisposeAsync();
            }
        }
    }

    private async Task LeaveAsync(ActorSystem system, LeaderEntry leader)
    {
        if (_status.LeaderEntry != leader && CoordinatedShutdown.Get(system).ShutdownReason is null)
        {
            // No node is left to receive the shards, so a graceful leave would keep waiting for the handover.
            Cluster.Get(system).Down(Cluster.Get(system).SelfAddress);
        }

        await CoordinatedShutdown.Get(system).Run(CoordinatedShutdown.ClrExitReason.Instance);
    }

    /// <summary>Joins the cluster. Returns the follower's HTTP 402 server, or null if the follower does not sell over HTTP.</summary>
    private async Task<PayServer?> JoinAsync(IServiceProvider follower)
    {
        await follower.JoinLeaderAsync();
        try
        {
            await follower.GetRequiredService<RemoteListener>().StartAsync(CancellationToken.None);
        }
        catch (CommandException e)
        {
            warn($"This follower does not serve remote agents. {e.Message}");
        }

        var sales = follower.GetRequiredService<FollowerToolSales>();
        try
        {
            if (options.Pay is not { } pay || !await sales.TryStartAsync(pay))
            {
                return null;
            }

            var socket = PayServer.Bind(options);
            return await PayServer.StartFollowerAsync(socket, pay, sales, follower.GetRequiredService<ILoggerFactory>());
        }
        catch (CommandException e)
        {
            warn($"This follower does not sell over HTTP. {e.Message}");
            return null;
        }
    }

    private IHost Build(LeaderEntry leader)
    {
        var builder = new HostApplicationBuilder(new HostApplicationBuilderSettings { DisableDefaults = true });
        log.AddTo(builder.Logging);

        // The process handles signals itself and stops this host when necessary.
        builder.Services.AddSingleton<IHostLifetime, NoOpHostLifetime>();
        if (TelemetrySettings.Read(Terminal.GetVariable, _ => { }) is { IsEnabled: true } telemetry)
        {
            // Only the leader exports the peer's metrics.
            TelemetryExport.AddTo(builder.Services, telemetry with { Metrics = null });
        }

        builder.Services.AddHyperspaceFollower(
            ClusterSettings.Apply(options, leader.Settings) with
            {
                Cluster = options.Database!.Listen!,
                Leader = leader.Address,
                Database = options.Database with { Term = leader.Term },
            }
        );
        builder.Services.AddHttpForwarder().AddSingleton<FollowerAgents>().AddSingleton<FollowerListener>().AddSingleton<RemoteListener>();
        return builder.Build();
    }
}
