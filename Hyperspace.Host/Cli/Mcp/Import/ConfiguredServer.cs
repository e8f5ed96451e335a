using Hyperspace.Client.Api;

namespace Hyperspace.Host.Cli.Mcp.Import;

/// <summary>A server from an MCP client's configuration.</summary>
/// <param name="Name">The server's name in the configuration.</param>
internal sealed record ConfiguredServer(string Name)
{
    /// <summary>The request that registers the server, or null if the server is skipped or invalid.</summary>
    public BridgeRegisterMcpServer? Registration { get; init; }

    /// <summary>The reason that the server is deliberately skipped, or null if it is not skipped.</summary>
    public string? SkipReason { get; init; }

    /// <summary>The reason that the server cannot be imported and the remedy, or null if there is no error.</summary>
    public string? Error { get; init; }

    /// <summary>The tools that the configuration turns off.</summary>
    public IReadOnlyList<string> ExcludedTools { get; init; } = [];

    /// <summary>The names of the entry's settings that have no equivalent here.</summary>
    public IReadOnlyList<string> UnusedSettings { get; init; } = [];
}
