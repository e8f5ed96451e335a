using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>
/// A minimal MCP proxy, used as a baseline for any program between an agent and a tool. It accepts MCP over HTTP and forwards each call to the echo server.
/// </summary>
internal static class McpProxy
{
    /// <summary>The name of the server in the <c>speed server</c> command.</summary>
    public const string Name = "proxy";

    /// <summary>Serves requests until standard input closes.</summary>
    public static async Task RunAsync(CancellationToken cancellationToken)
    {
        await using var upstream = await EchoServer.ConnectAsync(cancellationToken);
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder
            .Services.AddMcpServer()
            .WithHttpTransport()
            .WithListToolsHandler(
                async (_, cancelled) =>
                    new ListToolsResult { Tools = [.. (await upstream.ListToolsAsync(cancellationToken: cancelled)).Select(tool => tool.ProtocolTool)] }
            )
            .WithCallToolHandler(async (request, cancelled) => await upstream.CallToolAsync(request.Params!, cancelled));
        await using var app = builder.Build();
        app.MapMcp("/mcp");
        await app.StartAsync(cancellationToken);
        await ServerProcess.SignalReadyAndWaitAsync(app.Urls.First() + "/mcp", cancellationToken);
    }
}
