using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Akka.Event;
using Hyperspace.Actors.Runtime.Cluster.Forwarding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests how a follower forwards connections from its API port to the leader.</summary>
public sealed class ApiRequestForwarderTests : IAsyncLifetime
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("hyperspace-forwarder-");
    private readonly ProcessStatus _active = new();
    private readonly ProcessStatus _standby = new();
    private readonly ClusterListener _listener;

    public ApiRequestForwarderTests() =>
        _listener = new ClusterListener(
            new ClusterEndpoint("127.0.0.1", 0),
            ClusterCertificate.CreateServerOptions(ClusterCertificate.LoadOrCreate(_data.FullName, TimeProvider.System)),
            (caller, _, closing) => ForwardedConnection.ServeAsync(caller, _active.Api, closing),
            TimeProvider.System,
            NoLogger.Instance
        );

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _listener.DisposeAsync();
        _data.Delete(recursive: true);
    }

    [Fact]
    public async Task All_bytes_are_forwarded_in_both_directions_even_after_the_caller_half_closes()
    {
        using var api = new TcpListener(IPAddress.Loopback, 0);
        api.Start();
        (_active.Api, _standby.LeaderAddress) = ((IPEndPoint)api.LocalEndpoint, $"127.0.0.1:{_listener.Port}");
        var port = Bind();
        await using var forwarder = new ApiRequestForwarder(port, _standby, _data.FullName, TimeProvider.System);
        using var caller = new TcpClient();
        await caller.ConnectAsync((IPEndPoint)port.LocalEndPoint!);
        var stream = caller.GetStream();
        var (asked, answered) = (RandomNumberGenerator.GetBytes(3_000_000), RandomNumberGenerator.GetBytes(2_000_000));
        var asking = Task.Run(async () =>
        {
            await stream.WriteAsync(asked);
            caller.Client.Shutdown(SocketShutdown.Send);
        });
        using (var called = await api.AcceptTcpClientAsync())
        {
            Assert.Equal(asked, await ReadAsync(called.GetStream()));
            await asking;
            await called.GetStream().WriteAsync(answered);
        }

        Assert.Equal(answered, await ReadAsync(stream));
    }

    [Fact]
    public async Task Readiness_probe_fails_immediately_when_there_is_no_leader()
    {
        // The request is sent before the forwarder starts, and time stands still, so any wait for a leader hangs.
        var port = Bind();
        port.Listen();
        using var balancer = new TcpClient();
        await balancer.ConnectAsync((IPEndPoint)port.LocalEndPoint!);
        await balancer.GetStream().WriteAsync("GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n"u8.ToArray());
        await using var forwarder = new ApiRequestForwarder(port, _standby, _data.FullName, new FakeTimeProvider());
        using var response = new StreamReader(balancer.GetStream());
        Assert.StartsWith("HTTP/1.1 503", await response.ReadLineAsync().WaitAsync(HangGuard.Timeout), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Call_waits_for_a_leader_and_then_gets_503_with_a_remedy()
    {
        var (port, time) = (Bind(), new FakeTimeProvider());
        await using var forwarder = new ApiRequestForwarder(port, _standby, _data.FullName, time);
        using var agent = Client(port);
        var begun = time.GetTimestamp();
        var call = agent.PostAsync("rpc", new StringContent("{}"));
        while (!call.IsCompleted)
        {
            time.Advance(TimeSpan.FromSeconds(1));
            await Task.Yield();
        }

        using var answer = await call;
        Assert.True(time.GetElapsedTime(begun) >= ForwardingLimits.LeaderWaitTimeout);
        Assert.Equal(HttpStatusCode.ServiceUnavailable, answer.StatusCode);
        Assert.NotNull(answer.Headers.RetryAfter?.Delta);
        Assert.Contains("hyperspace cluster status", await answer.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Waiting_and_new_calls_are_served_locally_after_the_follower_becomes_leader()
    {
        var port = Bind();
        await using var forwarder = new ApiRequestForwarder(port, _standby, _data.FullName, TimeProvider.System);
        using var agent = Client(port);
        var waiting = Enumerable.Range(0, 20).Select(i => agent.GetStringAsync($"{i}")).ToList();
        var socket = await forwarder.HandOverAsync();
        waiting.AddRange(Enumerable.Range(20, 20).Select(i => agent.GetStringAsync($"{i}")));
        var builder = WebServer.CreateBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls($"http://{socket.LocalEndPoint}");
        builder.WebHost.UseSockets(options => options.CreateBoundListenSocket = _ => socket);
        await using var server = builder.Build();
        server.MapGet("/{number}", (int number) => $"{number}");
        await server.StartAsync();
        Assert.Equal(Enumerable.Range(0, 40).Select(i => $"{i}"), await Task.WhenAll(waiting));
    }

    private static Socket Bind()
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return socket;
    }

    private static HttpClient Client(Socket port) => new() { BaseAddress = new Uri($"http://{port.LocalEndPoint}") };

    private static async Task<byte[]> ReadAsync(NetworkStream from)
    {
        using var all = new MemoryStream();
        await from.CopyToAsync(all);
        return all.ToArray();
    }
}
