using System.Collections.Concurrent;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Mcp;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.CommandLine;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>Runs each of our clients against a real peer, and against an impostor at the address in its data directory.</summary>
[Nightly]
public sealed class LocalConnectionTests(TypeScriptSdk sdk) : IClassFixture<TypeScriptSdk>
{
    [ThoroughFact]
    public async Task Clients_use_the_socket_or_a_proven_port_and_send_nothing_to_an_impostor()
    {
        sdk.SkipIfUnavailable();
        using var directories = new TemporaryDirectories();
        var data = Path.Combine(directories.Next(), new string('d', 120));
        await using var killed = await ChildPeer.StartAsync(new ChildPeerOptions("killed", data), CancellationToken.None);
        killed.Kill();

        // The impostor relays each challenge to the peer, once the peer runs again on another port.
        var (received, relay) = (new ConcurrentQueue<string>(), (Uri?)null);
        using var http = new HttpClient();
        await using var impostor = await LoopbackSite.StartAsync(app =>
            app.Run(
                async (HttpContext context) =>
                {
                    received.Enqueue($"{context.Request.Path}{context.Request.QueryString} {string.Join(' ', context.Request.Headers)}");
                    using var response = relay is null ? null : await http.GetAsync(new Uri(relay, ListenerProof.Path + context.Request.QueryString));
                    context.Response.Headers[ListenerProof.Header] = response?.Headers.GetValues(ListenerProof.Header).Single() ?? new string('0', 64);
                }
            )
        );
        await CheckAsync(impostor.Urls.First(), succeeds: false);

        await using var peer = await ChildPeer.StartAsync(new ChildPeerOptions("peer", data), CancellationToken.None);
        relay = peer.ApiUrl;
        await CheckAsync(impostor.Urls.First(), succeeds: true);

        File.Delete(LocalConnection.GetSocketPath(data));
        await CheckAsync(impostor.Urls.First(), succeeds: false);
        await CheckAsync($"{peer.ApiUrl}", succeeds: true);

        async Task CheckAsync(string url, bool succeeds)
        {
            received.Clear();
            await File.WriteAllTextAsync(Path.Combine(data, PeerLocation.UrlFileName), url);
            var outputs = await Task.WhenAll(RunCliAsync(data), RunCSharpAsync(data), RunPythonAsync(data), RunTypeScriptAsync(data));
            Assert.All(outputs, output => Assert.True(output.Contains(succeeds ? killed.PeerId : "did not prove", StringComparison.Ordinal), output));

            using var mcp = new McpForwarder(data, "run", null, [], (_, _) => succeeds ? Task.FromResult(false) : throw new CommandException("No peer."));
            var ping = mcp.SendAsync(
                new()
                {
                    ["jsonrpc"] = "2.0",
                    ["id"] = 1,
                    ["method"] = "ping",
                },
                "ping",
                null,
                _ => Task.CompletedTask,
                CancellationToken.None
            );
            Assert.Equal(succeeds ? null : "No peer.", (await Record.ExceptionAsync(() => ping))?.Message);

            Assert.Equal(succeeds, received.IsEmpty);
            Assert.All(received, request => Assert.StartsWith(ListenerProof.Path, request, StringComparison.Ordinal));
            Assert.DoesNotContain(killed.Token, string.Concat(received), StringComparison.Ordinal);
        }
    }

    private static async Task<string> RunCliAsync(string data) => $"{await Cli.RunAsync(null, "status", "--data", data)}";

    private static async Task<string> RunCSharpAsync(string data)
    {
        using var client = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = data });
        var call = client.CallAsync(new NodeInfo());
        return (await Record.ExceptionAsync(() => call))?.Message ?? (await call).PeerId;
    }

    private static async Task<string> RunPythonAsync(string data)
    {
        const string Script =
            "import asyncio, hap_sdk; hap_sdk.SyncHAPClient(connect_timeout=0).node.info(); print(asyncio.run(hap_sdk.HAPClient().node.info()))";
        return $"{await TypeScriptSdk.RunAsync(Path.Combine(TypeScriptSdk.Source, "..", "python"), data, "python3", "-B", "-c", Script)}";
    }

    private async Task<string> RunTypeScriptAsync(string data) =>
        $"{await sdk.RunAsync("import { Hyperspace } from '@hyperspace/sdk'; console.log(JSON.stringify(await new Hyperspace().node.info()))", data)}";
}
