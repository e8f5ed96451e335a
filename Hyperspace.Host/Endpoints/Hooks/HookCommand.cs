using System.Globalization;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.CodingAgents;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>
/// Builds the command that a coding agent runs as its hook. The command passes its standard input to <see cref="HookEndpoint"/> and prints the response. It
/// uses curl, which ships with Linux, macOS and Windows and starts several times faster than Node.js or .NET.
/// </summary>
internal static class HookCommand
{
    /// <summary>The start of the URL in every hook command, which distinguishes the command from the user's own hooks.</summary>
    public const string Marker = $"http://{HookEndpoint.HostName}/";

    /// <summary>The header that carries the agent's <c>HYPERSPACE_HOOKS</c> variable.</summary>
    public const string ModeHeader = "Hyperspace-Hooks";

    public static string Curl => OperatingSystem.IsWindows() ? "curl.exe" : "curl";

    /// <summary>Adds a task's <c>onBehalfOf</c> to a value of <c>HYPERSPACE_HOOKS</c>, which is the only variable that installed hooks send.</summary>
    public static string AddCaller(string? mode, string? onBehalfOf) => $"{mode?.Split(';')[0]};{onBehalfOf}";

    /// <summary>Reads a value of <c>HYPERSPACE_HOOKS</c>.</summary>
    public static (HookMode Mode, WorkCaller? Caller) ReadMode(string value)
    {
        var fields = value.Split(';', 2);
        var mode = Enum.TryParse<HookMode>(fields[0], ignoreCase: true, out var named) ? named : HookMode.Deny;
        return (mode, RequestScope.ReadWorkCaller(fields.ElementAtOrDefault(1)));
    }

    /// <summary>Returns the program and its arguments.</summary>
    /// <param name="dataDirectory">The peer's data directory.</param>
    /// <param name="client">The client's name in <c>hyperspace mcp install</c>.</param>
    public static IReadOnlyList<string> GetArguments(string dataDirectory, string client) =>
        LocalConnection.IsPathTooLong(dataDirectory) && !OperatingSystem.IsWindows()
            ? ["sh", "-c", "cd \"$0\" && exec \"$@\"", Path.GetFullPath(dataDirectory), .. GetCurlArguments(PeerLocation.SocketFileName, client)]
            : GetCurlArguments(LocalConnection.GetSocketPath(dataDirectory), client);

    private static string[] GetCurlArguments(string socket, string client) =>
        [
            Curl,
            // -q must come first. It skips the user's .curlrc, which could add a proxy or change the output.
            "-q",
            "-sf",
            "-m",
            HookLimits.Timeout.TotalSeconds.ToString(CultureInfo.InvariantCulture),
            "--noproxy",
            "*",
            "--unix-socket",
            socket,
            "--data-binary",
            "@-",
            Marker + client,
        ];

    /// <summary>
    /// Returns the command for a POSIX shell or PowerShell. It always exits with code 0, because other codes make clients warn or block. If curl is missing,
    /// cat reads the input, so that the client does not write to a closed pipe.
    /// </summary>
    /// <inheritdoc cref="GetArguments" path="/param"/>
    public static string GetShellCommand(string dataDirectory, string client) => IgnoreFailure(GetRequest(dataDirectory, client));

    /// <summary>Returns the shell command that sends the request, and fails if the peer is unavailable.</summary>
    /// <inheritdoc cref="GetArguments" path="/param"/>
    public static string GetRequest(string dataDirectory, string client)
    {
        var scope = OperatingSystem.IsWindows() && KnownClients.FindAgent(client)!.UsesPowerShell ? "env:" : "";
        var command = string.Join(' ', GetArguments(dataDirectory, client).Select(Quote));
        return $"{command} -H \"{ModeHeader}: ${scope}HYPERSPACE_HOOKS\"";
    }

    /// <summary>Makes a shell command succeed silently, as <see cref="GetShellCommand"/> does.</summary>
    public static string IgnoreFailure(string command) => command + (OperatingSystem.IsWindows() ? "; exit 0" : " 2>/dev/null || cat >/dev/null 2>&1; exit 0");

    /// <summary>Quotes an argument for this operating system's shell, if necessary.</summary>
    public static string Quote(string argument)
    {
        if (argument.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '.' or '/' or ':' or '_'))
        {
            return argument;
        }

        var escapedQuote = OperatingSystem.IsWindows() ? "''" : @"'\''";
        return $"'{argument.Replace("'", escapedQuote, StringComparison.Ordinal)}'";
    }
}
