using System.Net;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>
/// A request to announce an A2A agent, together with the result of reading the agent's card. The tool registry uses this result to decide whether to register
/// the agent.
/// </summary>
/// <param name="Command">The original announcement.</param>
/// <param name="Json">The card's JSON, unmodified.</param>
/// <param name="Profile">The parsed card, or null if the card was rejected.</param>
/// <param name="IsUntrusted">Whether the agent's address is untrusted because it was chosen by the third party that serves the card.</param>
/// <param name="Refusal">The reason that the card could not be read, or null on success.</param>
internal sealed record AgentCardReadResult(ToolCommands.AnnounceAgent Command, string Json, AgentProfile? Profile, bool IsUntrusted, Refusal? Refusal)
{
    /// <summary>Returns the warnings to show to the user who registered the agent under the given name, or null if there are no warnings.</summary>
    public string? GetRegistrationNote(string name)
    {
        var profile = Profile!;
        var notes = new List<string>();
        if (profile.UnusableReason is { } why)
        {
            notes.Add(
                "The agent is discoverable but not callable. Announce it again with a card that has "
                    + "\"supportedInterfaces\":[{\"url\":\"https://…\",\"protocolBinding\":\"JSONRPC\",\"protocolVersion\":\"1.0\"}], or serve its "
                    + $"tasks with recursive.serve. Reason: {why}"
            );
        }

        if (name != profile.Name)
        {
            notes.Add(
                $"The agent was registered as '{name}' because this peer already has a tool named '{profile.Name}'. "
                    + "To remove the agent or the existing tool, use tool.unregister."
            );
        }

        if (profile is { UnusableReason: null, RequiresCredentials: true } && Command.Headers.Count == 0)
        {
            notes.Add("The agent's card requires credentials. If calls fail, announce the agent again with headers such as {\"Authorization\":\"Bearer …\"}.");
        }

        return notes.Count > 0 ? string.Join(' ', notes) : null;
    }
}

/// <summary>
/// Reads the card of an A2A agent that is being announced. The card is either included in the request or fetched from a URL. Only same-origin redirects are
/// followed, and the card's size is limited.
/// </summary>
/// <param name="http">The HTTP clients for agents.</param>
internal sealed class AgentCardReader(A2aHttpClients http)
{
    private const int MaxQuotedLength = 100;

    // Older agents serve their card only at the second path.
    private static readonly string[] WellKnownPaths = ["/.well-known/agent-card.json", "/.well-known/agent.json"];
    private static readonly TimeSpan FetchTimeout = TimeSpan.FromMinutes(1);
    private static readonly Dictionary<string, string> NoHeaders = [];

    /// <summary>Reads the card of the A2A agent that is being registered with this peer. The result contains either the card or a refusal.</summary>
    public async Task<AgentCardReadResult> ReadAsync(ToolCommands.AnnounceAgent command)
    {
        if (!Uri.TryCreate(command.Card.Trim(), UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https"))
        {
            return ReadInline(command);
        }

        using var timeout = new CancellationTokenSource(FetchTimeout, RealTime.Clock);
        using var limits = new RateLimitScope(FetchTimeout, RealTime.Clock, timeout.Token);
        var (json, isUntrusted, reason) = await FetchAsync(url, command.Headers, timeout.Token).ConfigureAwait(false);
        if (json is null && limits.HasFailed)
        {
            return new(command, Json: "", Profile: null, IsUntrusted: false, limits.Limit!.ToRefusal(RealTime.Clock.GetUtcNow()));
        }

        if (json is null)
        {
            return Refuse(command, ErrorCodes.BridgeFailed, $"No agent card was found: {reason}. Pass the card's JSON or its exact URL.");
        }

        var profile = AgentProfile.Parse(json, url).Profile;
        var endpoint = profile?.Interface?.Url;
        if (endpoint is not null && isUntrusted && IsPrivate(new Uri(endpoint)))
        {
            return Refuse(
                command,
                ErrorCodes.BridgeFailed,
                $"The card from {url.Host} points to {endpoint}, which is not a public address. Pass the card's JSON with the correct address."
            );
        }

        if (endpoint is not null && command.Headers.Count > 0 && !IsSameServer(url, new Uri(endpoint)))
        {
            return Refuse(
                command,
                ErrorCodes.InvalidParams,
                $"The agent card from {url.Authority} points to a different server, {endpoint}. "
                    + "The headers that you passed would be sent to that server. If that is intended, pass the card's JSON together with the headers."
            );
        }

        return new AgentCardReadResult(command, json, profile, isUntrusted, Refusal: null);
    }

    private static AgentCardReadResult ReadInline(ToolCommands.AnnounceAgent command)
    {
        if (!command.Card.TrimStart().StartsWith('{'))
        {
            var quoted = Truncation.ToLength(command.Card, MaxQuotedLength);
            return Refuse(
                command,
                ErrorCodes.InvalidParams,
                $"Invalid agent card '{quoted}': expected a JSON object or a URL that starts with http:// or https://."
            );
        }

        if (Encoding.UTF8.GetByteCount(command.Card) > ToolLimits.MaxCardBytes)
        {
            return Refuse(command, ErrorCodes.TooLarge, $"The agent card exceeds {ToolLimits.MaxCardBytes} bytes.") with { Json = command.Card };
        }

        var (profile, refusal) = AgentProfile.Parse(command.Card);
        return new AgentCardReadResult(command, command.Card, profile, IsUntrusted: false, refusal);
    }

    private static AgentCardReadResult Refuse(ToolCommands.AnnounceAgent command, string code, string message) =>
        new(command, Json: "", Profile: null, IsUntrusted: false, new Refusal(code, message));

    private static bool IsSameServer(Uri card, Uri agent) =>
        (card.Scheme, card.Authority) == (agent.Scheme, agent.Authority) || (PublicAddresses.IsLoopback(card.Host) && PublicAddresses.IsLoopback(agent.Host));

    // Host names are not resolved until the agent is called.
    private static bool IsPrivate(Uri url) =>
        PublicAddresses.IsLoopback(url.Host) || (IPAddress.TryParse(url.Host.Trim('[', ']'), out var ip) && !PublicAddresses.IsPublic(ip));

    /// <summary>
    /// Fetches an agent card. A URL that ends in .json is fetched directly. For any other URL, tries A2A's well-known paths first and then the URL itself.
    /// </summary>
    private async Task<(string? Json, bool IsUntrusted, string Reason)> FetchAsync(
        Uri url,
        IReadOnlyDictionary<string, string> headers,
        CancellationToken cancellationToken
    )
    {
        Uri[] candidates = url.AbsolutePath.EndsWith(".json", StringComparison.OrdinalIgnoreCase)
            ? [url]
            : [.. WellKnownPaths.Select(path => new Uri(url.GetLeftPart(UriPartial.Path).TrimEnd('/') + path)), url];
        var reasons = new List<string>();
        foreach (var candidate in candidates.TakeWhile(_ => RateLimitScope.Current is not { HasFailed: true }))
        {
            var at = candidate.GetOriginAndPath();
            try
            {
                var (json, isUntrusted, reason) = await GetAsync(candidate, headers, cancellationToken).ConfigureAwait(false);
                if (json is not null)
                {
                    return (json, isUntrusted, "");
                }

                reasons.Add($"{at} {reason}");
            }
            catch (Exception e) when (FailureReasons.IsHttpFailure(e) || e is OperationCanceledException)
            {
                reasons.Add(e is OperationCanceledException ? $"{at} timed out" : $"{at} could not be read ({e.Message})");
                break;
            }
        }

        return (Json: null, IsUntrusted: false, string.Join(", and ", reasons));
    }

    private async Task<(string? Json, bool IsUntrusted, string Reason)> GetAsync(
        Uri url,
        IReadOnlyDictionary<string, string> headers,
        CancellationToken cancellationToken
    )
    {
        // Cards are usually public and may be hosted by a third party, so send credentials only if the server requires them.
        var (response, isUntrusted) = await SendAsync(url, NoHeaders, cancellationToken).ConfigureAwait(false);
        if (response.StatusCode is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden && headers.Count > 0)
        {
            response.Dispose();
            (response, isUntrusted) = await SendAsync(url, headers, cancellationToken).ConfigureAwait(false);
        }

        using (response)
        {
            if (!response.IsSuccessStatusCode)
            {
                var redirect = response.Headers.Location is { } location ? $" with a redirect to {location}" : "";
                return (null, isUntrusted, $"returned {(int)response.StatusCode} {response.ReasonPhrase}{redirect}");
            }

            using var body = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
            if (await BoundedReader.ReadAsync(body, ToolLimits.MaxCardBytes, cancellationToken).ConfigureAwait(false) is not { } bytes)
            {
                return (null, isUntrusted, $"exceeds {ToolLimits.MaxCardBytes} bytes");
            }

            var text = Encoding.UTF8.GetString(bytes).TrimStart('\uFEFF');
            return AgentProfile.Parse(text).Profile is null ? (null, isUntrusted, "is not an agent card") : (text, isUntrusted, "");
        }
    }

    /// <summary>
    /// Sends a GET request. Returns the response and whether the server has a public network address. A public server is untrusted, so any URLs in its response
    /// must also be treated as untrusted.
    /// </summary>
    private async Task<(HttpResponseMessage Response, bool IsUntrusted)> SendAsync(
        Uri url,
        IReadOnlyDictionary<string, string> headers,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return (await GetAsync(http.PublicOnly).ConfigureAwait(false), IsUntrusted: true);
        }
        catch (HttpRequestException e) when (e.InnerException is AddressRefusedException)
        {
            return (await GetAsync(http.Unrestricted).ConfigureAwait(false), IsUntrusted: false);
        }

        async Task<HttpResponseMessage> GetAsync(HttpClient client)
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, url);
            request.Headers.Accept.ParseAdd("application/json");
            request.Headers.Add("A2A-Version", "1.0");
            foreach (var (name, value) in headers)
            {
                request.Headers.TryAddWithoutValidation(name, value);
            }

            return await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
        }
    }
}
