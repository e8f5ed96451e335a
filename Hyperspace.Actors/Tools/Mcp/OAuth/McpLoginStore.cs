using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using ModelContextProtocol.Authentication;

namespace Hyperspace.Actors.Tools.Mcp.OAuth;

/// <summary>
/// The OAuth logins for remote MCP servers, keyed by URL and stored in a file that only the user can read. They are not journaled, because a journal would
/// retain every replaced token. This type is thread-safe.
/// </summary>
internal sealed class McpLoginStore
{
    public const string FileName = "mcp-logins.json";

    private readonly Lock _gate = new();
    private readonly SmallFiles _files;
    private readonly Action<string> _warn;

    // The challenges since each server's last login, oldest first. After a restart, the next rejected call supplies them again.
    private readonly BoundedDictionary<string, McpChallenge> _challenges = new(ToolLimits.MaxMcpLogins);

    /// <summary>Loads the logins.</summary>
    /// <param name="dataDirectory">The peer's data directory.</param>
    /// <param name="warn">Receives a warning if the file cannot be read or written.</param>
    /// <param name="database">The database that stores the file, or null.</param>
    public McpLoginStore(string dataDirectory, Action<string> warn, DatabaseOptions? database = null)
    {
        _files = new SmallFiles(dataDirectory, database);
        _warn = warn;
        Logins = Load();
    }

    private Dictionary<string, McpLogin> Logins { get; }

    /// <summary>Returns the URL that identifies a server's login. Credentials and the query are omitted, because the URL appears in errors.</summary>
    public static string GetResource(Uri server) => server.GetComponents(UriComponents.SchemeAndServer | UriComponents.Path, UriFormat.UriEscaped).TrimEnd('/');

    /// <summary>Returns a refusal if tokens must not be sent to a URL, or null otherwise.</summary>
    public static Refusal? ValidateUrl(Uri? server) =>
        server is { Scheme: "https" } or { Scheme: "http", IsLoopback: true }
            ? null
            : new Refusal(ErrorCodes.InvalidParams, "Invalid server URL: OAuth requires https://, or http:// on this machine.");

    /// <summary>Returns the login for a server, or null if there is none.</summary>
    public McpLogin? Find(Uri server)
    {
        lock (_gate)
        {
            return Logins.GetValueOrDefault(GetResource(server));
        }
    }

    /// <summary>Records a server's challenge for its next login.</summary>
    public void AddChallenge(Uri server, McpChallenge challenge)
    {
        lock (_gate)
        {
            var resource = GetResource(server);
            var earlier = _challenges.GetValueOrDefault(resource);
            var scopes = McpChallenge.ParseScopes([.. earlier?.Scopes ?? [], .. challenge.Scopes]);
            _challenges.SetNewest(resource, new McpChallenge(scopes, challenge.ResourceMetadata ?? earlier?.ResourceMetadata));
        }
    }

    /// <summary>Returns the challenge that a server's next login must answer: the current login's scopes, and those demanded since.</summary>
    public McpChallenge GetChallenge(Uri server)
    {
        lock (_gate)
        {
            var demanded = _challenges.GetValueOrDefault(GetResource(server));
            return new McpChallenge(McpChallenge.ParseScopes([Find(server)?.Tokens.Scope, .. demanded?.Scopes ?? []]), demanded?.ResourceMetadata);
        }
    }

    /// <summary>Stores a login, replacing any earlier login for the server. Returns a refusal, or null on success.</summary>
    /// <param name="server">The server's URL.</param>
    /// <param name="login">The SDK's token container, as JSON.</param>
    public Refusal? Put(Uri server, string login)
    {
        if (Parse<TokenContainer>(login) is not { AccessToken.Length: > 0 } tokens)
        {
            return new Refusal(ErrorCodes.InvalidParams, "Invalid login: expected an object with tokenType, accessToken and obtainedAt.");
        }

        lock (_gate)
        {
            var resource = GetResource(server);
            if (Logins.Count >= ToolLimits.MaxMcpLogins && !Logins.ContainsKey(resource))
            {
                return new Refusal(ErrorCodes.TooLarge, $"This peer stores {ToolLimits.MaxMcpLogins} logins, which is the maximum. Remove unused servers.");
            }

            var added = Create(resource, tokens);
            if (!TrySave(new Dictionary<string, McpLogin>(Logins) { [resource] = added }))
            {
                return new Refusal(ErrorCodes.JournalFailed, $"Could not write {FileName}. Check the disk or the database, then log in again.");
            }

            Logins[resource] = added;
            _challenges.Remove(resource);
            return null;
        }
    }

    /// <summary>Deletes a server's login, if there is one.</summary>
    public void Remove(Uri server)
    {
        lock (_gate)
        {
            _challenges.Remove(GetResource(server));
            if (Logins.Remove(GetResource(server)))
            {
                TrySave(Logins);
            }
        }
    }

    // The exception's message is dropped, because it can quote a token.
    private static T? Parse<T>(string json)
        where T : class
    {
        try
        {
            return JsonSerializer.Deserialize<T>(json, JsonSerializerOptions.Web);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private McpLogin Create(string resource, TokenContainer tokens) => new(resource, tokens, () =>
        {
            lock (_gate)
            {
                TrySave(Logins);
            }
        });

    private Dictionary<string, McpLogin> Load()
    {
        try
        {
            var stored = _files.Read(FileName) is { } json ? Parse<Dictionary<string, TokenContainer>>(Encoding.UTF8.GetString(json)) : [];
            return (stored ?? throw new IOException("The file is damaged.")).ToDictionary(entry => entry.Key, entry => Create(entry.Key, entry.Value));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _warn($"Could not read {_files.Describe(FileName)}: {e.Message} Run 'hyperspace tools login URL' again for each server.");
            return [];
        }
    }

    private bool TrySave(Dictionary<string, McpLogin> logins)
    {
        try
        {
            var stored = logins.ToDictionary(entry => entry.Key, entry => entry.Value.Tokens);
            _files.Write(FileName, JsonSerializer.SerializeToUtf8Bytes(stored, JsonSerializerOptions.Web));
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _warn($"Could not write {_files.Describe(FileName)}, so MCP servers may need a new login after a restart: {e.Message}");
            return false;
        }
    }
}
