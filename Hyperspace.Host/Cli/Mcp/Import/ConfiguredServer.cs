using System.Text.Json.Nodes;

namespace Hyperspace.Host.Cli.Mcp.Import;

/// <summary>A server from an MCP client's configuration.</summary>
/// <param name="Name">The server's name in the configuration.</param>
internal sealed record ConfiguredServer(string Name)
{
    /// <summary>The parameters of <c>bridge.registerMCPServer</c>, or null if the server is skipped or invalid.</summary>
    public JsonObject? Registration { get; init; }

    /// <summary>The reason why the server is left out on purpose, or null.</summary>
    public string? SkipReason { get; init; }

    /// <summary>The reason why the server cannot be imported, with its remedy, or null.</summary>
    public string? Error { get; init; }

    /// <summary>The tools that the configuration turns off.</summary>
    public IReadOnlyList<string> ExcludedTools { get; init; } = [];

    /// <summary>The names of the entry's settings that have no equivalent here.</summary>
    public IReadOnlyList<string> UnusedSettings { get; init; } = [];
}
