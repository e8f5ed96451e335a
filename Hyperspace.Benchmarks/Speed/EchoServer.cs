using ModelContextProtocol.Client;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>An MCP server over stdio with a single tool that returns its input text.</summary>
internal static class EchoServer
{
    /// <summary>The name of the server in the <c>speed server</c> command, and the name of its tool.</summary>
    public const string Name = "echo";

    /// <summary>Starts an echo server and connects an MCP client to it.</summary>
    public static Task<McpClient> ConnectAsync(CancellationToken cancellationToken) =>
        McpClient.CreateAsync(
            new StdioClientTransport(
                new StdioClientTransportOptions
                {
                    Command = "dotnet",
                    Arguments = [.. ServerProcess.GetArguments(Name)],
                    EnvironmentVariables = ServerProcess.Environment.ToDictionary(v => v.Key, string? (v) => v.Value),
                }
            ),
            cancellationToken: cancellationToken
        );

    /// <summary>Calls the echo tool, directly or through a proxy, and verifies the response.</summary>
    public static async Task CallAsync(McpClient client, int number, CancellationToken cancellationToken)
    {
        var response = await client.CallToolAsync(Name, new Dictionary<string, object?> { ["text"] = GetText(number) }, cancellationToken: cancellationToken);
        Verify(number, response.Content.OfType<TextContentBlock>().FirstOrDefault()?.Text);
    }

    /// <summary>Returns the text to send in call <paramref name="number"/>.</summary>
    public static string GetText(int number) => $"A quick brown fox jumps over lazy dog {number}.";

    /// <exception cref="InvalidOperationException">The response differs from the text sent in call <paramref name="number"/>.</exception>
    public static void Verify(int number, string? response)
    {
        if (response != GetText(number))
        {
            throw new InvalidOperationException($"Unexpected echo: expected '{GetText(number)}', but received '{response}'.");
        }
    }

    /// <summary>Serves requests until standard input closes.</summary>
    public static async Task RunAsync(CancellationToken cancellationToken)
    {
        var echo = McpServerTool.Create((string text) => text, new McpServerToolCreateOptions { Name = Name, Description = "Returns the input text." });
        await using var transport = new StdioServerTransport(Name);
        await using var server = McpServer.Create(transport, new McpServerOptions { ToolCollection = [echo] });
        await server.RunAsync(cancellationToken);
    }
}
