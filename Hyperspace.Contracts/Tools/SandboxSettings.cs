namespace Hyperspace.Contracts.Tools;

/// <summary>The sandbox settings of a stdio MCP server.</summary>
/// <param name="AllowRead">The absolute paths of the files and folders that the server may read.</param>
/// <param name="AllowWrite">The absolute paths of the files and folders that the server may read and write.</param>
/// <param name="IsDisabled">Whether the server runs without a sandbox, with all of the user's permissions.</param>
public sealed record SandboxSettings(IReadOnlyList<string> AllowRead, IReadOnlyList<string> AllowWrite, bool IsDisabled = false)
{
    /// <summary>The value in <see cref="AllowHosts"/> that leaves the network unrestricted.</summary>
    public const string AllHosts = "*";

    /// <summary>The hosts, as HOST or HOST:PORT, that a public server may reach in addition to the internet.</summary>
    public IReadOnlyList<string> AllowHosts { get; init; } = [];

    /// <summary>Whether the settings name any file, folder or host.</summary>
    public bool HasGrants => AllowRead.Count + AllowWrite.Count + AllowHosts.Count > 0;

    /// <summary>A sandbox that grants no additional file access.</summary>
    public static SandboxSettings Default { get; } = new([], []);

    /// <summary>No sandbox.</summary>
    public static SandboxSettings Disabled { get; } = new([], [], IsDisabled: true);
}
