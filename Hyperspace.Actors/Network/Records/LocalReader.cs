using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Network.Records;

/// <summary>A local caller, as the <see cref="ExposureLog"/> tells it apart from others.</summary>
public sealed record LocalReader
{
    internal const string ClientPrefix = "client/";
    internal const string RunPrefix = "run/";
    internal const string SessionPrefix = "session/";
    internal const string ShellId = "";
    internal const string ScriptId = "script";

    private const int MaxIdBytes = 96;
    private const int MaxFolderBytes = 512;

    private LocalReader(string id, string? folder)
    {
        Id = Truncation.ToBytes(id, MaxIdBytes);
        Folder =
            folder is not null && Path.IsPathFullyQualified(folder) ? Truncation.ToBytes(folder.Replace('\\', '/').TrimEnd('/') + '/', MaxFolderBytes) : "";
    }

    internal string Id { get; }

    /// <summary>The working directory with a trailing slash, or an empty string if it is unknown.</summary>
    internal string Folder { get; }

    /// <summary>Whether the reader is a program that identifies itself, and therefore shares its readings with no other reader.</summary>
    internal bool IsIsolated { get; private init; }

    /// <summary>Returns the reader for one instance of an SDK's client.</summary>
    public static LocalReader ForClient(string id) => new(ClientPrefix + id, null) { IsIsolated = true };

    /// <summary>Returns the reader for all holders of a scoped token.</summary>
    public static LocalReader ForToken(string id, bool isCodingAgent) => new(id, null) { IsIsolated = !isCodingAgent };

    /// <summary>Returns the reader for a coding agent's MCP run, or for its shell if <paramref name="run"/> is null.</summary>
    public static LocalReader ForCodingAgent(string? run, string? folder) => new(run is null ? ShellId : RunPrefix + run, folder);

    /// <summary>Returns the reader for the programs in a folder that do not identify themselves. Such a program may be an unknown agent's shell.</summary>
    public static LocalReader ForScript(string? folder) => new(ScriptId, folder);

    /// <summary>Returns the reader for a coding agent's session, which hooks report.</summary>
    public static LocalReader ForSession(string id, string? folder) => new(SessionPrefix + id, folder);

    /// <summary>Returns whether either folder contains the other, or is unknown.</summary>
    internal bool IsNear(string folder) =>
        Folder.StartsWith(folder, StringComparison.OrdinalIgnoreCase) || folder.StartsWith(Folder, StringComparison.OrdinalIgnoreCase);
}
