using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Network;

/// <summary>
/// Runs production peers in this process, connected in memory. A test can delay or cut each <see cref="Link"/>, and restart a peer, skew its clock or make its
/// writes fail. A seed repeats the faults, but not the order of threads. See docs/reference/testing.md.
/// </summary>
internal sealed class TestNetwork : IAsyncDisposable
{
    /// <summary>The default name of a test circle.</summary>
    public const string CircleName = "team";

    /// <summary>A settlement period of about a day whose current round lasts for hours before and after the start of this process.</summary>
    public static readonly TimeSpan UnbrokenPeriod = TimeSpan.FromSeconds(
        Enumerable.Range(86_400, 3_600).First(seconds => DateTimeOffset.UtcNow.ToUnixTimeSeconds() % seconds is var at && at > seconds / 4 && at < seconds / 2)
    );

    // Longer than the longest API call.
    private static readonly TimeSpan MaxCallDuration = TimeSpan.FromMinutes(15);

    private readonly ConcurrentDictionary<(int, int), Link> _links = new();
    private readonly ConcurrentDictionary<int, (WebApplication App, MemoryHttp Http)> _sites = new();
    private readonly List<IAsyncDisposable> _relays = [];
    private ImmutableList<TestPeer> _peers = [];
    private int _lastNumber;

    private TestNetwork(TimeProvider time, int seed) => (Time, Seed, History) = (time, seed, new History(time));

    /// <summary>The true time. A peer's own clock may be skewed.</summary>
    public TimeProvider Time { get; }

    public int Seed { get; }

    /// <summary>Whether the peers use real TCP on loopback, so that they can reach a relay or a raw switch. Links then have no effect.</summary>
    public bool UsesTcp { get; private init; }

    public History History { get; }

    public IReadOnlyList<TestPeer> Peers => _peers;

    /// <summary>Creates a network on a <see cref="VirtualClock"/>. Time passes only while the test awaits a method of the network or of a peer.</summary>
    public static async Task<TestNetwork> OnVirtualTimeAsync(int seed = 0)
    {
        var network = new TestNetwork(new VirtualClock(), seed);

        // The first wait in a process counts the test runner's threads, which requires that no peer is running.
        await network.PassAsync(TimeSpan.FromMilliseconds(1));
        return network;
    }

    /// <summary>Creates a network on the system clock, for peers that wait for a socket or another program. Such networks can run in parallel.</summary>
    public static TestNetwork OnRealTime(bool usesTcp = false) => new(TimeProvider.System, seed: 0) { UsesTcp = usesTcp };

    /// <summary>Adds a peer with default settings, without starting it.</summary>
    public TestPeer Add(string name, Func<PeerOptions, PeerOptions>? configure = null, Action<IServiceCollection>? configureServices = null)
    {
        var peer = new TestPeer(this, name, Interlocked.Increment(ref _lastNumber), configureServices);
        peer.Options = configure?.Invoke(peer.Options) ?? peer.Options;
        ImmutableInterlocked.Update(ref _peers, peers => peers.Add(peer));
        return peer;
    }

    /// <summary>Adds and starts a peer. It is not connected to other peers.</summary>
    public async Task<TestPeer> StartAsync(string name, Func<PeerOptions, PeerOptions>? configure = null, Action<IServiceCollection>? configureServices = null)
    {
        var peer = Add(name, configure, configureServices);
        await peer.StartAsync();
        return peer;
    }

    /// <summary>Starts a public relay that runs no Hyperspace protocol. Peers use it if they list it in <c>Relays</c> and listen nowhere else.</summary>
    public async Task<TestPeer> StartRelayAsync(long? budget = null)
    {
        var relay = Add("relay");
        _relays.Add(await Task.Run(() => relay.StartRelayAsync(budget)));
        return relay;
    }

    /// <summary>Creates a circle on the first peer and adds the others. Returns when every peer knows every member.</summary>
    public async Task CreateCircleAsync(IReadOnlyList<TestPeer> members, string name = CircleName)
    {
        await members[0].CallAsync(new CircleCreate(name));
        foreach (var peer in members.Skip(1))
        {
            await peer.JoinAsync(members[0], name);
        }

        foreach (var peer in members)
        {
            await PollAsync(() => peer.CallAsync(new CircleMembers(name)), known => known.Count == members.Count);
        }
    }

    /// <summary>Starts a web site that stops with the network. On virtual time, HTTP tools can reach only these sites.</summary>
    public async Task<WebApplication> StartSiteAsync(Action<WebApplication> map)
    {
        var http = new MemoryHttp();
        var site = await LoopbackSite.StartAsync(map, http.AddTo);
        _sites[new Uri(site.Urls.First()).Port] = (site, http);
        return site;
    }

    /// <summary>Returns whether the site with a port refuses new connections.</summary>
    public Predicate<int> IsSiteStopped { get; set; } = _ => false;

    /// <summary>Connects to a site in memory. This method is a <see cref="SocketsHttpHandler.ConnectCallback"/>.</summary>
    public ValueTask<Stream> ConnectToSiteAsync(SocketsHttpConnectionContext context, CancellationToken cancellationToken) =>
        _sites.TryGetValue(context.DnsEndPoint.Port, out var site) && !IsSiteStopped(context.DnsEndPoint.Port)
            ? site.Http.ConnectAsync(context, cancellationToken)
            : throw new IOException("Connection refused.");

    public Link GetLink(TestPeer a, TestPeer b) =>
        _links.GetOrAdd((Math.Min(a.Number, b.Number), Math.Max(a.Number, b.Number)), ends => new Link(Time, (((Seed * 256) + ends.Item1) * 256) + ends.Item2));

    /// <summary>Cuts the links between the specified peers and all other peers.</summary>
    public void Partition(params IReadOnlyList<TestPeer> side)
    {
        History.Add($"partition: {string.Join(", ", side)} | {string.Join(", ", Peers.Except(side))}");
        side.SelectMany(_ => Peers.Except(side), GetLink).ToList().ForEach(link => link.Cut());
    }

    /// <summary>Ends all partitions.</summary>
    public void Heal()
    {
        History.Add("partitions healed");
        _links.Values.ToList().ForEach(link => link.Heal());
    }

    /// <summary>Lets time pass. Every timer that is due fires, and the peers finish their reaction to each before the next fires.</summary>
    public Task PassAsync(TimeSpan duration) =>
        Time is VirtualClock clock ? clock.RunAsync(Task.Delay(duration, Time)) : throw new InvalidOperationException("On real time, wait for a condition.");

    /// <summary>Lets time pass until a task completes.</summary>
    public Task RunAsync(Task task) => Time is VirtualClock clock ? clock.RunAsync(task.WaitAsync(MaxCallDuration, Time)) : task.WaitAsync(MaxCallDuration);

    /// <inheritdoc cref="RunAsync(Task)"/>
    public async Task<T> RunAsync<T>(Task<T> task)
    {
        await RunAsync((Task)task);
        return await task;
    }

    /// <summary>Lets time pass until a condition is true.</summary>
    public Task UntilAsync(Func<bool> condition, TimeSpan? timeout = null, [CallerArgumentExpression(nameof(condition))] string what = "") =>
        UntilAsync(() => Task.FromResult(condition()), timeout, what);

    /// <inheritdoc cref="UntilAsync(Func{bool}, TimeSpan?, string)"/>
    public Task UntilAsync(Func<Task<bool>> condition, TimeSpan? timeout = null, [CallerArgumentExpression(nameof(condition))] string what = "") =>
        PollAsync(condition, holds => holds, timeout, what);

    /// <summary>Lets time pass until <paramref name="read"/> returns a wanted value, and returns that value.</summary>
    /// <exception cref="TimeoutException">The timeout (default: one minute) elapsed. The message includes the seed and the history.</exception>
    public async Task<T> PollAsync<T>(
        Func<Task<T>> read,
        Func<T, bool> wanted,
        TimeSpan? timeout = null,
        [CallerArgumentExpression(nameof(wanted))] string what = ""
    )
    {
        var (started, limit) = (Time.GetTimestamp(), timeout ?? HangGuard.Timeout);
        var maxPause = Time is VirtualClock ? limit / 16 : TimeSpan.FromMilliseconds(64);
        for (var pause = maxPause / 32; ; pause = pause * 2 < maxPause ? pause * 2 : maxPause)
        {
            var value = await RunAsync(read());
            if (wanted(value))
            {
                return value;
            }

            if (Time.GetElapsedTime(started) > limit)
            {
                throw new TimeoutException($"Timed out after {limit} waiting for: {what}. Last value: {value}.\nSeed {Seed}. History:\n{History}");
            }

            await (Time is VirtualClock ? PassAsync(pause) : Task.Delay(pause));
        }
    }

    public async ValueTask DisposeAsync()
    {
        using var clock = Time as VirtualClock;
        await Task.WhenAll(Peers.Select(peer => peer.StopAsync()));
        await RunAsync(Task.WhenAll(_relays.Select(relay => relay.DisposeAsync().AsTask())));
        await Task.WhenAll(_sites.Values.Select(site => site.App.DisposeAsync().AsTask()));
        _peers.ForEach(peer => peer.Disk.Dispose());
    }
}
