namespace Hyperspace.Actors.Tools.Mcp.Sandbox;

/// <summary>A caller other than this peer. It gets a separate instance of each stateful MCP server.</summary>
/// <param name="Id">The caller's peer ID, or the payer's address.</param>
/// <param name="IsTrusted">Whether the caller is a circle member or a trusted peer.</param>
internal sealed record McpBuyer(string Id, bool IsTrusted);
