using System.Net;
using System.Net.Sockets;
using Akka.Actor;
using Akka.Cluster;
using Hyperspace.Actors;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Common.Telemetry;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Host.Process;

/// <summary>
/// Shares the work of the process that runs the peer while this one stands by: joins the cluster that the database names, and the next one when that has ended
/// (ADR-0060).
/// </summary>
/// <param name="options">This process's, with a database and an address to listen on.</param>
/// <param name="log">What the member logs.</param>
/// <param name="tell">Told why it does not join, in a sentence.</param>
internal sealed class ClusterMember(PeerOptions options, LogSettings log, Action<string> tell) : IAsyncDisposable
{
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(100);

    // A new gateway needs the processor first. A member that is removed again and again disturbs the calls of its shards each time.
    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LongestPause = TimeSpan.FromMinutes(5);
    private readonly ProcessStatus _status = options.Database!.Status;
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;

    /// <summary>The member's services while it is in a cluster, for tests.</summary>
    internal IServiceProvider? Services { get; private set; }

    /// <summary>Begins, once.</summary>
    public void Begin() => _running = Task.Run(RunAsync);

    /// <summary>Leaves, and waits until its port is free. Its shards are handed over if their gateway goes on.</summary>
    /// <param name="hasTermEnded">Whether the gateway is known to run the peer no more.</param>
    public async Task StopAsync(bool hasTermEnded)
    {
        _status.ActiveGateway = hasTermEnded ? null : _status.ActiveGateway;
        await _stop.CancelAsync();
        await _running;
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync(hasTermEnded: false);
        _stop.Dispose();
    }

    /// <summary>Where the process that runs the peer founds its cluster; null: it has none. It runs the peer all the same when it can't listen.</summary>
    public static ClusterEndpoint? GatewayEndpoint(DatabaseOptions database, Action<string> tell)
    {
        if (database.Listen is not { } listen)
        {
            return null;
        }

        if (WhyNotAt(EndpointOf(listen)) is { } problem)
        {
            tell($"{problem} Until then this process does all the work.");
            return null;
        }

        return EndpointOf(listen);
    }

    /// <summary>Shows the cluster of a peer that has started, if it has one, to those that stand by.</summary>
    public static void Invite(PeerOptions gateway, ActorSystem system)
    {
        if (gateway is { Cluster: not null, Database: { } database })
        {
            var address = Cluster.Get(system).SelfAddress.ToString();
            database.Status.Gateway = new GatewayEntry(address, database.Term, MemberExtensions.Build, MemberExtensions.SettingsOf(gateway));
        }
    }

    /// <summary>Where a process listens for Akka: beside its other port, or on a free one, too.</summary>
    private static ClusterEndpoint EndpointOf(ClusterEndpoint listen) => listen.Port == 0 ? listen : listen with { Port = listen.Port + 1 };

    /// <summary>Why nothing can listen there, in a sentence; null: it can. Akka would fail the whole start.</summary>
    private static string? WhyNotAt(ClusterEndpoint endpoint)
    {
        try
        {
            endpoint.Bind().Dispose();
            return null;
        }
        catch (SocketException e)
        {
            return $"Processes can't reach this one at {endpoint.Host}:{endpoint.Port}: {e.Message}. "
                + "Name another address with --cluster-listen; its port and the next one are used.";
        }
    }

    private async Task RunAsync()
    {
        var (pause, former, said) = (FirstPause, (GatewayEntry?)null, (string?)null);
        while (await PauseAsync(Look))
        {
            if (_status is not { IsWarmingUp: false, ActiveGateway: { } gateway })
            {
                continue;
            }

            pause = gateway == former ? TimeSpan.FromTicks(Math.Min(pause.Ticks * 2, LongestPause.Ticks)) : FirstPause;
            if (!await PauseAsync(former is null ? TimeSpan.Zero : pause, gateway))
            {
                continue;
            }

            var started = TimeProvider.System.GetTimestamp();
            var problem = Objection(gateway) ?? await TryServeAsync(gateway);
            if (problem is not null && problem != said && _status.ActiveGateway == gateway)
            {
                tell($"This process only stands by, and does not share the work. {problem}");
            }

            (former, said) = (gateway, problem);
            pause = TimeProvider.System.GetElapsedTime(started) > LongestPause ? FirstPause / 2 : pause;
        }
    }

    /// <summary>False when it is to stop, or another gateway than <paramref name="gateway"/> is there.</summary>
    private async Task<bool> PauseAsync(TimeSpan pause, GatewayEntry? gateway = null)
    {
        for (var left = pause; left > TimeSpan.Zero && IsWanted(); left -= Look)
        {
            await Task.Delay(Look, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return IsWanted();

        bool IsWanted() => !_stop.IsCancellationRequested && (gateway is null || _status.ActiveGateway == gateway);
    }

    private string? Objection(GatewayEntry gateway) =>
        gateway.Build != MemberExtensions.Build ? "It is of another build than the one that runs the peer; it joins when both are the same."
        : gateway.Settings != MemberExtensions.SettingsOf(options)
            ? "Its --chains, --max-credit, --profile or rule for failed calls differs from the one that runs the peer; give all processes the same."
        : IsLoopback(options.Database!.Listen!.Host) && !IsLoopback(Address.Parse(gateway.Address).Host!)
            ? "It listens on loopback, where other machines can't reach it; name its address with --cluster-listen."
        : WhyNotAt(EndpointOf(options.Database.Listen));

    private static bool IsLoopback(string host) => host == "localhost" || (IPAddress.TryParse(host, out var address) && IPAddress.IsLoopback(address));

    /// <summary>Is a member until the cluster ends for it; returns why it could not be.</summary>
    private async Task<string?> TryServeAsync(GatewayEntry gateway)
    {
        try
        {
            await ServeAsync(gateway);
            return null;
        }
        catch (Exception e) when (e is TimeoutException or ActorNotFoundException or AskTimeoutException)
        {
            return $"It could not join {Address.Parse(gateway.Address).HostPort()}; see that each process can reach that port of the others.";
        }
        catch (OperationCanceledException)
        {
            // It was stopped, or the gateway was, while it joined.
            return null;
        }
        catch (Exception e)
        {
            // Whatever it is, this process must be able to take the peer over.
            return $"It tries again later: {e.GetBaseException().Message}";
        }
    }

    private async Task ServeAsync(GatewayEntry gateway)
    {
        using var host = Build(gateway);
        var system = host.Services.GetRequiredService<ActorSystem>();
        await host.StartAsync(CancellationToken.None);
        var joining = host.Services.JoinGatewayAsync();
        while (!system.WhenTerminated.IsCompleted && !joining.IsFaulted && !joining.IsCanceled && await PauseAsync(Look, gateway))
        {
            (Services, _status.IsMember) = joining.IsCompletedSuccessfully ? (host.Services, true) : (null, false);
        }

        (Services, _status.IsMember) = (null, false);
        if (_status.ActiveGateway != gateway && CoordinatedShutdown.Get(system).ShutdownReason is null)
        {
            // Nobody would take its shards, and it would wait for that.
            Cluster.Get(system).Down(Cluster.Get(system).SelfAddress);
        }

        await CoordinatedShutdown.Get(system).Run(CoordinatedShutdown.ClrExitReason.Instance);
        await host.StopAsync(CancellationToken.None);
        await joining;
    }

    private IHost Build(GatewayEntry gateway)
    {
        var builder = new HostApplicationBuilder(new HostApplicationBuilderSettings { DisableDefaults = true });
        log.AddTo(builder.Logging);

        // Signals are the process's, which stops this when it has to.
        builder.Services.AddSingleton<IHostLifetime, NoSignals>();
        if (TelemetrySettings.Read(Environment.GetEnvironmentVariable, _ => { }) is { Any: true } telemetry)
        {
            // The peer's metrics are the gateway's.
            TelemetryExport.AddTo(builder.Services, telemetry with { Metrics = null });
        }

        builder.Services.AddHyperspaceMember(
            options with
            {
                Cluster = EndpointOf(options.Database!.Listen!),
                Gateway = gateway.Address,
                Database = options.Database with { Term = gateway.Term },
            }
        );
        return builder.Build();
    }

    private sealed class NoSignals : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
