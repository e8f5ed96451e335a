using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// The connection settings of an MCP server. The environment variables and headers may contain secrets. They are persisted, but never logged or returned to
/// clients.
/// </summary>
/// <param name="Url">The server's URL: <c>stdio://COMMAND</c> or <c>http(s)://…</c>.</param>
/// <param name="Args">The command's arguments.</param>
/// <param name="Env">The command's environment variables, in addition to those that <see cref="McpProcess"/> passes on.</param>
internal sealed record McpServerSpec(string Url, IReadOnlyList<string> Args, IReadOnlyDictionary<string, string> Env)
{
    /// <summary>
    /// The maximum time that an MCP server may take to start, even if callers stop waiting earlier. The timeout is long enough for the server to be downloaded
    /// first.
    /// </summary>
    public static readonly TimeSpan StartupTimeout = TimeSpan.FromMinutes(15);

    private const string StdioScheme = "stdio://";
    private const int KeyLength = 16;
    private const int MaxUrlLength = 2048;
    private const int MaxServerNameLength = 128;
    private const int MaxArgumentLength = 8192;

    // The limits of the arguments, environment variables and headers.
    private const int MaxEntries = 64;
    private const int MaxEntryNameLength = 256;
    private const int MaxEntryValueLength = 32768;

    // Part of the key of registered servers. Changing the list would separate them from their tools.
    private static readonly string[] RelativeScriptExtensions = [".js", ".mjs", ".cjs", ".ts", ".mts", ".py", ".rb", ".php", ".sh", ".dll", ".jar"];

    /// <summary>The headers to add to each request to an HTTP server.</summary>
    public IReadOnlyDictionary<string, string> Headers { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>The sandbox settings of a stdio server, or null for a sandbox without grants.</summary>
    public SandboxSettings? Sandbox { get; init; }

    /// <inheritdoc cref="ToolCommands.RegisterMcpServer.Name"/>
    public string? Name { get; init; }

    /// <inheritdoc cref="ToolCommands.RegisterMcpServer.WorkingDirectory"/>
    public string? WorkingDirectory { get; init; }

    /// <summary>Whether the server was registered for the public. Every instance of a public program has a restricted network, including the owner's.</summary>
    public bool IsPublic { get; init; }

    /// <summary>The buyer that this instance of the server serves, or null for the owner's instance. The value is never persisted.</summary>
    public McpBuyer? Buyer { get; init; }

    /// <summary>Whether this instance only installs the server's package for the other instances, and serves no calls.</summary>
    public bool IsInstaller { get; init; }

    /// <summary>
    /// The key that identifies the server on this peer: a hash of its name or, if it has none, of its URL and arguments. The working directory is included
    /// only if the command line has a relative path. Importing the same npx package from another directory therefore replaces the first registration.
    /// </summary>
    public string Key
    {
        get
        {
            object[] identity = Name switch
            {
                not null => [Name],
                null when NeedsWorkingDirectory => [Url, Args, WorkingDirectory!],
                null => [Url, Args],
            };
            var hash = SHA256.HashData(Encoding.UTF8.GetBytes(JsonSerializer.Serialize(identity)));
            return Convert.ToHexStringLower(hash)[..KeyLength];
        }
    }

    /// <summary>Whether the server has a working directory and its command line contains a relative path.</summary>
    public bool NeedsWorkingDirectory => WorkingDirectory is not null && (HasRelativeCommand || Args.Any(IsRelativePath));

    /// <summary>The reason why this process cannot use the working directory, or null. A service often cannot read the folders of its users.</summary>
    public string? WorkingDirectoryProblem =>
        WorkingDirectory is null || FilePaths.IsReadableFolder(WorkingDirectory) ? null : $"The peer cannot read the working directory '{WorkingDirectory}'.";

    /// <summary>Whether the command is a relative path, as opposed to an absolute path or a name to search on the PATH.</summary>
    public bool HasRelativeCommand => Command is { } command && !Path.IsPathRooted(command) && Path.GetFileName(command) != command;

    /// <summary>The command of a stdio server, or null for other servers.</summary>
    public string? Command => Url.StartsWith(StdioScheme, StringComparison.OrdinalIgnoreCase) ? Url[StdioScheme.Length..] : null;

    /// <summary>The URL of a streamable HTTP server, or null for other servers.</summary>
    public Uri? Endpoint => Uri.TryCreate(Url, UriKind.Absolute, out var uri) && uri.Scheme is "http" or "https" ? uri : null;

    /// <summary>Whether the user supplied an Authorization header, which takes precedence over an OAuth login.</summary>
    public bool HasAuthorizationHeader => Headers.Keys.Contains("Authorization", StringComparer.OrdinalIgnoreCase);

    /// <summary>A name for logs and errors. Omits the arguments and the URL's credentials, path and query, which may contain secrets.</summary>
    public string Label => Command is { } command ? $"'{Path.GetFileName(command)}'" : $"{Endpoint?.GetOrigin()}";

    /// <summary>Validates the spec. Returns a refusal, or null if the spec is valid.</summary>
    public Refusal? Validate() => ValidateSizes() ?? ValidateWorkingDirectory() ?? ValidateTransportOptions() ?? ValidateSyntax();

    /// <summary>Returns whether both specs have the same server, working directory, environment, headers and sandbox settings.</summary>
    public bool IsSame(McpServerSpec other) =>
        (Name, Url, WorkingDirectory, IsPublic) == (other.Name, other.Url, other.WorkingDirectory, other.IsPublic)
        && Args.SequenceEqual(other.Args)
        && IsSame(Env, other.Env)
        && IsSame(Headers, other.Headers)
        && IsSame(Sandbox, other.Sandbox);

    /// <summary>Creates the mask for the given secrets and for the credentials in the server's environment variables, headers and URL.</summary>
    public CredentialMask CreateMask(params IEnumerable<string> secrets) =>
        new([.. Env, .. Headers, KeyValuePair.Create("URL", Url), .. secrets.Select(secret => KeyValuePair.Create("SECRET", secret))]);

    private Refusal? ValidateSizes()
    {
        if (Url.Length > MaxUrlLength)
        {
            return new Refusal(ErrorCodes.TooLarge, $"The server's url exceeds {MaxUrlLength} characters.");
        }

        if (Args.Count > MaxEntries || Env.Count > MaxEntries || Headers.Count > MaxEntries)
        {
            return new Refusal(ErrorCodes.TooLarge, $"Too many arguments, environment variables or headers; the maximum is {MaxEntries} of each.");
        }

        if (Args.Any(argument => argument.Length > MaxArgumentLength) || Env.Any(HasInvalidLength))
        {
            return new Refusal(
                ErrorCodes.TooLarge,
                $"Invalid args or env. An argument can have at most {MaxArgumentLength} characters. "
                    + $"An environment variable's name must have 1 to {MaxEntryNameLength} characters, and its value at most {MaxEntryValueLength}."
            );
        }

        if (Name is not null && (string.IsNullOrWhiteSpace(Name) || Name.Length > MaxServerNameLength))
        {
            return Invalid($"Invalid server name: expected 1 to {MaxServerNameLength} characters.");
        }

        return null;
    }

    private Refusal? ValidateWorkingDirectory()
    {
        if (WorkingDirectory is not { } directory)
        {
            return null;
        }

        if (Endpoint is not null)
        {
            return Invalid("An HTTP server has no working directory. Omit cwd.");
        }

        if (!Path.IsPathFullyQualified(directory) || directory.Contains('\0', StringComparison.Ordinal))
        {
            return Invalid($"Invalid working directory '{directory}': expected an absolute path.");
        }

        return null;
    }

    private Refusal? ValidateTransportOptions()
    {
        if (!string.IsNullOrEmpty(Command) && Headers.Count > 0)
        {
            return Invalid("A stdio server does not accept headers. Use env instead.");
        }

        if (Endpoint is null)
        {
            return null;
        }

        if (Args.Count > 0 || Env.Count > 0)
        {
            return Invalid("An HTTP server does not accept args or env. Use headers instead.");
        }

        if (Sandbox is { HasGrants: true })
        {
            return Invalid("An HTTP server does not run in this peer's sandbox. Omit allowRead, allowWrite and allowHosts.");
        }

        return null;
    }

    private Refusal? ValidateSyntax()
    {
        if (Sandbox is not null && !Sandbox.AllowHosts.All(IsValidHostGrant))
        {
            return Invalid("Invalid allowHosts: expected a host name or an IPv4 address with an optional port, such as localhost:5432, or '*'.");
        }

        if (Endpoint is not null && Headers.Keys.FirstOrDefault(name => !IsValidHeader(name, Headers[name])) is { } bad)
        {
            return Invalid($"Invalid header '{bad}'. Either its name or value is malformed, or the header is reserved for the HTTP client.");
        }

        if (Endpoint is null && string.IsNullOrEmpty(Command))
        {
            return Invalid("Invalid server url: expected stdio://COMMAND, http://… or https://….");
        }

        return null;
    }

    private static Refusal Invalid(string message) => new(ErrorCodes.InvalidParams, message);

    private static bool HasInvalidLength(KeyValuePair<string, string> variable) =>
        variable.Key.Length is 0 or > MaxEntryNameLength || variable.Value.Length > MaxEntryValueLength;

    private static bool IsValidHostGrant(string host) => host == SandboxSettings.AllHosts || SandboxNetwork.ParseGrant(host) is not null;

    private static bool IsSame(IReadOnlyDictionary<string, string> one, IReadOnlyDictionary<string, string> other) =>
        one.Count == other.Count && one.All(e => other.TryGetValue(e.Key, out var value) && value == e.Value);

    private static bool IsSame(SandboxSettings? one, SandboxSettings? other)
    {
        if (one is null || other is null)
        {
            return one == other;
        }

        return one.IsDisabled == other.IsDisabled
            && one.AllowRead.SequenceEqual(other.AllowRead)
            && one.AllowWrite.SequenceEqual(other.AllowWrite)
            && one.AllowHosts.SequenceEqual(other.AllowHosts);
    }

    private static bool IsRelativePath(string argument)
    {
        if (argument.Split('/', '\\')[0] is "." or "..")
        {
            return true;
        }

        return !Path.IsPathRooted(argument) && RelativeScriptExtensions.Contains(Path.GetExtension(argument));
    }

    private static bool IsValidHeader(string name, string value)
    {
        using var request = new HttpRequestMessage();
        return name.Length <= MaxEntryNameLength
            && value.Length <= MaxEntryValueLength
            && value.All(c => c is '\t' or (>= ' ' and <= '~'))
            && request.Headers.TryAddWithoutValidation(name, value);
    }
}
