using System.Net;
using System.Text;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>An agent announcement together with the result of reading its card. The registry decides whether to register the agent.</summary>
/// <param name="Command">The original announcement.</param>
/// <param name="Json">The card's JSON, unmodified.</param>
/// <param name="Profile">The parsed card, or null if the card was rejected.</param>
/// <param name="IsForeign">Whether the agent's address is untrusted because it was chosen by the third party that serves the card.</param>
/// <param name="Refusal">The reason that the card could not be read, or null on success.</param>
internal sealed record ReadCard(ToolCommands.AnnounceAgent Command, string Json, AgentProfile? Profile, bool IsForeign, Refusal? Refusal)
{
    /// <summary>Returns warnings for the agent's owner after the agent is registered under the given name, or null if there are none.</summary>
    public string? NoteFor(string name)
    {
        string?[] notes =
        [
            Profile!.Unusable is { } why
                ? $"The agent is discoverable but not callable: {why} Announce it again with a card that has "
                    + $"\"supportedInterfaces\":[{{\"url\":\"https://…\",\"protocolBinding\":\"JSONRPC\",\"protocolVersion\":\"1.0\"}}], or serve its "
                    + $"tasks with recursive.serve."
                : null,
            name != Profile.Name
                ? $"The agent was registered as '{name}' because this peer already has a tool named '{Profile.Name}'. "
                    + $"Use tool.unregister to remove either tool."
                : null,
            Profile is { Unusable: null, WantsCredentials: true } && Command.Headers.Count == 0
                ? "The agent's card requires credentials. If calls fail, announce the agent again with headers such as {\"Authorization\":\"Bearer …\"}."
                : null,
        ];
        return string.Join(' ', notes.OfType<string>()) is { Length: > 0 } note ? note : null;
    }
}

/// <summary>Reads the agent card of an announcement, either inline or from its URL. Follows no redirects and enforces the maximum card size.</summary>
/// <param name="http">The HTTP clients for agents.</param>
internal sealed class CardReader(AgentHttp http)
{
    private const string WellKnown = "/.well-known/agent-card.json";
    private static readonly TimeSpan LongestFetch = TimeSpan.FromSeconds(15);
    private static readonly Dictionary<string, string> None = [];

    /// <summary>Reads an announcement's card. The result contains either the card or a refusal.</summary>
    public async Task<ReadCard> ReadAsync(ToolCommands.AnnounceAgent command)
    {
        if (!Uri.TryCreate(command.Card.Trim(), UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https"))
        {
            if (!command.Card.TrimStart().StartsWith('{'))
            {
                return Refused(
                    $"Invalid agent card '{Truncation.ToLength(command.Card, 100)}': expected a JSON object or a URL that starts with http:// or https://.",
                    ErrorCodes.InvalidParams
                );
            }

            var (given, refusal) =
                Encoding.UTF8.GetByteCount(command.Card) <= ToolLimits.CardBytes
                    ? AgentProfile.Read(command.Card)
                    : (null, new Refusal(ErrorCodes.TooLarge, $"The agent card exceeds {ToolLimits.CardBytes} bytes."));
            return new ReadCard(command, command.Card, given, false, refusal);
        }

        using var timeout = new CancellationTokenSource(LongestFetch);
        var (json, isForeign, reason) = await FetchAsync(url, command.Headers, timeout.Token).ConfigureAwait(false);
        return json is null
            ? Refused($"No agent card was found: {reason}. Pass the card's JSON or its exact URL.")
            : AgentProfile.Read(json).Profile switch
            {
                { Interface: { } i } when isForeign && IsPrivate(new Uri(i.Url)) => Refused(
                    $"The card from {url.Host} points to {i.Url}, which is not a public address. Pass the card's JSON with the correct address."
                ),
                { Interface: { } i } when command.Headers.Count > 0 && !IsSameServer(url, new Uri(i.Url)) => Refused(
                    $"The card from {url.Authority} points to a different server, {i.Url}, which would receive your headers. "
                        + $"If that is intended, pass the card's JSON together with the headers.",
                    ErrorCodes.InvalidParams
                ),
                var profile => new ReadCard(command, json, profile, isForeign, null),
            };

        ReadCard Refused(string message, string code = ErrorCodes.BridgeFailed) => new(command, "", null, false, new Refusal(code, message));
    }

    private static bool IsSameServer(Uri card, Uri agent) =>
        (card.Scheme, card.Authority) == (agent.Scheme, agent.Authority) || (PublicAddresses.IsLoopback(card.Host) && PublicAddresses.IsLoopback(agent.Host));

    // Host names are not resolved until the agent is called.
    private static bool IsPrivate(Uri url) =>
        PublicAddresses.IsLoopback(url.Host) || (IPAddress.TryParse(url.Host.Trim('[', ']'), out var ip) && !PublicAddresses.IsPublic(ip));

    /// <summary>
    /// Fetches an agent card. A URL that ends in .json is fetched directly. For any other URL, tries A2A's well-known path first and then the URL itself.
    /// </summary>
    private async Task<(string? Json, bool IsForeign, string Reason)> FetchAsync(
        Uri url,
        IReadOnlyDictionary<string, string> headers,
        CancellationToken cancellationToken
    )
    {
        Uri[] places = url.AbsolutePath.EndsWith(".json", StringComparison.OrdinalIgnoreCase)
            ? [url]
            : [new Uri(url.GetLeftPart(UriPartial.Path).TrimEnd('/') + WellKnown), url];
        var reasons = new List<string>();
        foreach (var place in places)
        {
            var at = place.GetLeftPart(UriPartial.Path);
            try
            {
                var (json, isForeign, reason) = await GetAsync(place, headers, cancellationToken).ConfigureAwait(false);
                if (json is not null)
                {
                    return (json, isForeign, "");
                }

                reasons.Add($"{at} {reason}");
            }
            catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException)
            {
                reasons.Add($"{at} {(e is OperationCanceledException ? "timed out" : $"could not be read ({e.Message})")}");
                break;
            }
        }

        return (null, false, string.Join(", and ", reasons));
    }

    private async Task<(string? Json, bool IsForeign, string Reason)> GetAsync(
        Uri url,
        IReadOnlyDictionary<string, string> headers,
        CancellationToken cancellationToken
    )
    {
        // Cards are usually public and may be hosted by a third party, so send credentials only if the server requires them.
        var (response, isForeign) = await SendAsync(url, None, cancellationToken).ConfigureAwait(false);
        if ((int)response.StatusCode is 401 or 403 && headers.Count > 0)
        {
            response.Dispose();
            (response, isForeign) = await SendAsync(url, headers, cancellationToken).ConfigureAwait(false);
        }

        using (response)
        {
            if (!response.IsSuccessStatusCode)
            {
                var other = response.Headers.Location is { } location ? $" with a redirect to {location}" : "";
                return (null, isForeign, $"returned {(int)response.StatusCode} {response.ReasonPhrase}{other}");
            }

            using var body = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
            if (await BoundedReader.ReadAsync(body, ToolLimits.CardBytes, cancellationToken).ConfigureAwait(false) is not { } bytes)
            {
                return (null, isForeign, $"exceeds {ToolLimits.CardBytes} bytes");
            }

            var text = Encoding.UTF8.GetString(bytes).TrimStart('\uFEFF');
            return AgentProfile.Read(text).Profile is null ? (null, isForeign, "is not an agent card") : (text, isForeign, "");
        }
    }

    /// <summary>Sends a GET request and reports whether the server has a public address. Addresses in a response from a public server are untrusted.</summary>
    private async Task<(HttpResponseMessage Response, bool IsForeign)> SendAsync(
        Uri url,
        IReadOnlyDictionary<string, string> headers,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return (await GetAsync(http.Public).ConfigureAwait(false), true);
        }
        catch (HttpRequestException e) when (e.InnerException is AddressRefusedException)
        {
            return (await GetAsync(http.Own).ConfigureAwait(false), false);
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
