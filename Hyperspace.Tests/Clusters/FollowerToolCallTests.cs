using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Akka.Event;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Actors.Tools.Mcp.Standby;
using Hyperspace.Actors.Tools.Members;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests MCP calls that run on a follower. The leader and the follower share the test process, and each has a real MCP server.</summary>
public sealed class FollowerToolCallTests : IClassFixture<McpServersFixture>, IAsyncLifetime
{
    private const string Where = "working.where";
    private const string Wait = "working.wait";
    private readonly McpServersFixture _partner;
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("hyperspace-standby-");
    private readonly ProcessStatus _active = new();
    private readonly ProcessStatus _standby = new();
    private readonly StandbyProcesses _processes;
    private readonly StandbyListener _listener;
    private readonly McpBridge _bridge;
    private readonly List<string> _log = [];
    private readonly StandbyWorker _worker;
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _waiting = [];

    public FollowerToolCallTests(McpServersFixture partner)
    {
        _partner = partner;
        _processes = new StandbyProcesses(_active);
        _listener = StandbyListener.Open(
            new ClusterEndpoint("127.0.0.1", 0),
            ClusterCertificate.LoadOrCreate(_data.FullName, TimeProvider.System),
            _processes,
            _active,
            TimeProvider.System,
            NoLogger.Instance
        );
        _bridge = new McpBridge(processes: _processes) { IsStateless = true };
        _standby.LeaderAddress = _active.Address;
        _worker = new StandbyWorker(_standby, _data.FullName, TimeProvider.System, _log.Add);
    }

    private string Released => Path.Combine(_data.FullName, "released");

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _stop.CancelAsync();
        foreach (var call in _waiting)
        {
            await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await _worker.DisposeAsync();
        await _listener.DisposeAsync();
        await _bridge.DisposeAsync();
        _stop.Dispose();
        _data.Delete(recursive: true);
    }

    [SkippableFact]
    public async Task Calls_run_locally_until_the_followers_server_has_started()
    {
        // No call fails or waits while the follower's server starts.
        await StartBothAsync();
        Assert.Equal(64, (await _bridge.CallAsync("working.compute", new { rounds = 3 })).Content.Length);
        Assert.Empty(_log);
    }

    [SkippableFact]
    public async Task Follower_runs_the_server_in_a_sandbox()
    {
        Skip.If(SandboxStatus.UnavailableReason is not null, SandboxStatus.UnavailableReason);
        await _bridge.RegisterAsync(_partner.Node("working-server.mjs") with { Sandbox = SandboxSettings.Default });
        _waiting.Add(_bridge.CallAsync(Wait, new { file = Released }, _stop.Token));
        _worker.Begin();

        // Only the follower creates this folder, and only for a sandbox.
        await Eventually.TrueAsync(async () => (await _bridge.CallAsync(Where)).Ok && Directory.Exists(Path.Combine(_data.FullName, McpSandbox.HomesFolder)));
    }

    [SkippableFact]
    public async Task Cancellation_propagates_to_the_follower()
    {
        await StartBothAsync();
        using var caller = new CancellationTokenSource();
        var call = _bridge.CallAsync(Wait, new { file = Released }, caller.Token);
        await Eventually.TrueAsync(() => _standby.InFlightCallCount == 1);
        await caller.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
        await Eventually.TrueAsync(async () => (await _bridge.CallAsync("working.cancelled")).Content == "1");
        await Eventually.TrueAsync(() => _standby.InFlightCallCount == 0);
    }

    [SkippableFact]
    public async Task Call_fails_when_its_follower_stops_and_the_next_call_runs_locally()
    {
        await StartBothAsync();
        var call = _bridge.CallAsync(Wait, new { file = Released });
        await Eventually.TrueAsync(() => _standby.InFlightCallCount == 1);
        await _worker.CancelAsync();
        var run = await call;
        Assert.StartsWith(ErrorCodes.BridgeFailed, run.Error, StringComparison.Ordinal);
        Assert.Contains("unknown", run.Error, StringComparison.Ordinal);
        Assert.True((await _bridge.CallAsync(Where)).Ok);
    }

    [Fact]
    public async Task Connection_with_a_foreign_certificate_is_rejected()
    {
        using var foreign = ClusterCertificate.LoadOrCreate(_data.CreateSubdirectory("foreign").FullName, TimeProvider.System);
        using var own = ClusterCertificate.LoadOrCreate(_data.FullName, TimeProvider.System);
        var tls = ClusterCertificate.CreateClientOptions(foreign);
        await Assert.ThrowsAsync<AuthenticationException>(() => ConnectAsync(tls));

        // A client that accepts any server certificate is still rejected.
        tls.RemoteCertificateValidationCallback = (_, _, _, _) => true;
        Assert.False(await ConnectAsync(tls));
        Assert.True(await ConnectAsync(ClusterCertificate.CreateClientOptions(own)));
    }

    /// <summary>Returns whether the listener sends data after the handshake. It sends a heartbeat to an authenticated process every two seconds.</summary>
    private async Task<bool> ConnectAsync(SslClientAuthenticationOptions options)
    {
        using var client = new TcpClient();
        var address = _active.Address!.Split(':');
        await client.ConnectAsync(address[0], int.Parse(address[1], System.Globalization.CultureInfo.InvariantCulture));
        await using var tls = new SslStream(client.GetStream());
        await tls.AuthenticateAsClientAsync(options);
        try
        {
            return await tls.ReadAsync(new byte[1]) > 0;
        }
        catch (IOException)
        {
            return false;
        }
    }

    /// <summary>
    /// Occupies the leader with one call until the test ends, so that the next call runs on the follower as soon as the follower's server has started.
    /// </summary>
    private async Task StartBothAsync()
    {
        // The tests need the real process IDs.
        var spec = _partner.Node("working-server.mjs") with { Sandbox = SandboxSettings.Disabled };
        await _bridge.RegisterAsync(spec);
        var here = $"{await _bridge.ProcessOf(spec)} {Environment.ProcessId}";
        _waiting.Add(_bridge.CallAsync(Wait, new { file = Released }, _stop.Token));
        Assert.Equal(here, (await _bridge.CallAsync(Where)).Content);
        _worker.Begin();
        await Eventually.TrueAsync(async () => (await _bridge.CallAsync(Where)) is { Ok: true } run && run.Content != here);
    }
}
