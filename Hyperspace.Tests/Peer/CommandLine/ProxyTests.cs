using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests that the command line and the client connect to the local peer directly, because a proxy would receive the API token.</summary>
[ThoroughClass]
public sealed class ProxyTests : IClassFixture<PeerProcessFixture>, IDisposable
{
    private readonly TcpListener _proxy = new(IPAddress.Loopback, 0);
    private readonly PeerProcessFixture _peer;
    private readonly Dictionary<string, string> _environment;

    public ProxyTests(PeerProcessFixture peer)
    {
        _peer = peer;
        _proxy.Start();
        _environment = new[] { "http_proxy", "https_proxy", "all_proxy" }.ToDictionary(name => name, _ => $"http://{_proxy.LocalEndpoint}");
        _environment["no_proxy"] = "example.invalid";
    }

    public void Dispose() => _proxy.Dispose();

    [Fact]
    public async Task Task_serve_bypasses_the_proxy_and_reports_only_the_error_line_of_its_programs_stderr()
    {
        using var serve = Cli.Start(
            _environment,
            "task",
            "serve",
            "crash",
            "--data",
            _peer.DataDirectory,
            "--",
            "sh",
            "-c",
            "(echo hunter2; echo KeyError: total; echo bye) >&2; exit 3"
        );
        try
        {
            Assert.StartsWith("Serving", await serve.StandardError.ReadLineAsync().WaitAsync(HangGuard.Timeout), StringComparison.Ordinal);
            using var api = ApiClient.ForDataDirectory(_peer.DataDirectory);
            var task = (await api.CallAsync("recursive.run", new JsonObject { ["task"] = "x", ["taskType"] = "crash" }))!;
            Assert.Contains("exited with code 3. stderr: KeyError: total", task["error"]!.GetValue<string>(), StringComparison.Ordinal);
            Assert.DoesNotContain("hunter2", task.ToJsonString(), StringComparison.Ordinal);
            Assert.Equal("hunter2", await serve.StandardError.ReadLineAsync());
            Assert.False(_proxy.Pending());
        }
        finally
        {
            serve.Kill(entireProcessTree: true);
        }
    }

    [Fact]
    [Nightly]
    public async Task Mcp_command_bypasses_the_proxy()
    {
        using var mcp = Cli.Start(_environment, "mcp", "--data", _peer.DataDirectory);
        try
        {
            await mcp.StandardInput.WriteLineAsync("""{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"status","arguments":{}}}""");
            Assert.Contains("USDC left", await mcp.StandardOutput.ReadLineAsync().WaitAsync(HangGuard.Timeout), StringComparison.Ordinal);
            Assert.False(_proxy.Pending());
        }
        finally
        {
            mcp.Kill(entireProcessTree: true);
        }
    }

    [Fact]
    public async Task Client_library_bypasses_the_default_proxy()
    {
        var previous = HttpClient.DefaultProxy;
        var port = PeerLocation.Read(_peer.DataDirectory)!.Url.Port;

        // The setting is global, so the proxy applies only to this peer's port.
        HttpClient.DefaultProxy = new PortProxy(port, new Uri($"http://{_proxy.LocalEndpoint}"));
        try
        {
            using var client = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = _peer.DataDirectory });
            await client.CallAsync(new NodeInfo()).WaitAsync(HangGuard.Timeout);
            Assert.False(_proxy.Pending());
        }
        finally
        {
            HttpClient.DefaultProxy = previous;
        }
    }

    private sealed class PortProxy(int port, Uri proxy) : IWebProxy
    {
        public ICredentials? Credentials { get; set; }

        public Uri GetProxy(Uri destination) => proxy;

        public bool IsBypassed(Uri host) => host.Port != port;
    }
}
