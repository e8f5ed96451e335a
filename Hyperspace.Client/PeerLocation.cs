namespace Hyperspace.Client;

/// <summary>The address and credentials of a running peer's local API.</summary>
/// <param name="Url">The base URL of the API, with a trailing slash.</param>
/// <param name="Token">The bearer token.</param>
public sealed record PeerLocation(Uri Url, string Token)
{
    /// <summary>The name of the file in the data directory to which a running peer writes its API URL.</summary>
    public const string UrlFileName = "api-url";

    /// <summary>The name of the file in the data directory that contains the API's bearer token.</summary>
    public const string TokenFileName = "api-token";

    /// <summary>The name of the Unix domain socket in the data directory, which serves the API and the hooks of coding agents.</summary>
    public const string SocketFileName = "api.sock";

    /// <summary>The user's home directory, even if it does not exist. By default, .NET then returns an empty path, which is the working directory.</summary>
    public static string HomeDirectory => Environment.GetFolderPath(Environment.SpecialFolder.UserProfile, Environment.SpecialFolderOption.DoNotVerify);

    /// <summary>The default data directory: the HYPERSPACE_DATA environment variable if set, otherwise .hyperspace in the home directory.</summary>
    public static string DefaultDataDirectory =>
        Environment.GetEnvironmentVariable("HYPERSPACE_DATA") is { Length: > 0 } configured ? configured : Path.Combine(HomeDirectory, ".hyperspace");

    /// <summary>
    /// Reads the API URL and token from a data directory. Returns null if no peer has written them. The files can outlive the peer, so a non-null result does
    /// not guarantee that the peer is still running.
    /// </summary>
    /// <exception cref="IOException">The files cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">The files belong to another user.</exception>
    /// <exception cref="UriFormatException">The URL file does not contain a valid URL.</exception>
    public static PeerLocation? Read(string dataDirectory)
    {
        var url = Path.Combine(dataDirectory, UrlFileName);
        var token = Path.Combine(dataDirectory, TokenFileName);
        if (!File.Exists(url) || !File.Exists(token))
        {
            return null;
        }

        return new PeerLocation(new Uri(File.ReadAllText(url).Trim()), File.ReadAllText(token).Trim());
    }

    /// <summary>Returns the location that the options or the environment name, or null if the data directory names it.</summary>
    /// <exception cref="HyperspaceException">The URL is invalid, or has no token.</exception>
    internal static PeerLocation? FromOptions(HyperspaceClientOptions options)
    {
        var text = options.Url?.OriginalString ?? (options.DataDirectory is null ? Environment.GetEnvironmentVariable("HYPERSPACE_URL") : null);
        if (string.IsNullOrEmpty(text))
        {
            return null;
        }

        var root = text.Trim().TrimEnd('/');
        root = root.EndsWith("/rpc", StringComparison.Ordinal) ? root[..^"/rpc".Length] : root;
        if (!Uri.TryCreate($"{root}/", UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https"))
        {
            throw new HyperspaceException($"Invalid peer URL '{text}'. Specify a URL such as https://peer.example.");
        }

        return (options.Token ?? Environment.GetEnvironmentVariable("HYPERSPACE_TOKEN"))?.Trim() is { Length: > 0 } token
            ? new PeerLocation(url, token)
            : throw new HyperspaceException($"The peer at {url} needs a token. Set HYPERSPACE_TOKEN to one from 'hyperspace token create'.", "UNAUTHORIZED");
    }
}
