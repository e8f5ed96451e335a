namespace Hyperspace.Actors.Tools.Mcp.Sandbox;

/// <summary>Reports whether stdio MCP servers can run in a sandbox on this machine.</summary>
public static class SandboxStatus
{
    /// <summary>The reason why no sandbox is available, with its remedy, or null if the sandbox works.</summary>
    public static string? UnavailableReason => Bubblewrap.UnavailableReason;
}
