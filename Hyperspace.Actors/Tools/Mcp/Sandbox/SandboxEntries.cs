using Hyperspace.Actors.Tools.Mcp.Sandbox.Wire;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Mcp.Sandbox;

/// <summary>Converts sandbox settings to and from their protobuf form.</summary>
internal static class SandboxEntries
{
    public static SandboxEntry? ToEntry(this SandboxSettings? settings) =>
        settings is null
            ? null
            : new SandboxEntry
            {
                AllowRead = { settings.AllowRead },
                AllowWrite = { settings.AllowWrite },
                IsDisabled = settings.IsDisabled,
                AllowHosts = { settings.AllowHosts },
            };

    public static SandboxSettings? ToSettings(this SandboxEntry? entry) =>
        entry is null ? null : new SandboxSettings([.. entry.AllowRead], [.. entry.AllowWrite], entry.IsDisabled) { AllowHosts = [.. entry.AllowHosts] };
}
