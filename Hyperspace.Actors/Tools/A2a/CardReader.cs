using System.Net;
using System.Text;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>An announcement with the agent's card read, as the registry decides on it.</summary>
/// <param name="Command">What was asked for.</param>
/// <param name="Json">The card, byte for byte.</param>
/// <param name="Profile">What it says; null: it was refused.</param>
/// <param name="IsForeign">Whether the agent's address is a stranger's choice: who serves the card.</param>
/// <param name="Refusal">Why there is no card.</param>
internal sealed record ReadCard(ToolCommands.AnnounceAgent Command, string Json, AgentProfile? Profile, bool IsForeign, Refusal? Refusal)
{
    /// <summary>What the agent's owner should know when it was registered under a name; null: nothing.</summary>
    public string? NoteFor(string name)
    {
        string?[] notes =
        [
            Profile!.Unusable is { } why
                ? $"Others find the agent and can't call it: {why} Announce it again with a card that has "
                    + "\"supportedInterfaces\":[{\"url\":\"https://…\",\"protocolBinding\":\"JSONRPC\",\"protocolVersion\":\"1.0\"}], or do its "
                    + "tasks with recursive.serve."
                : null,
            name != Profile.Name
                ? $"This peer has another tool '{Profile.Name}', so the agent's name is '{name}' here; tool.unregister withdraws one of them."
                : null,
            Profile is { Unusable: null, WantsCredentials: true } && Command.Headers.Count == 0
                ? "Its card asks for credentials: if calls fail, announce it again with headers, as {\"Authorization\":\"Bearer …\"}."
                : null,
        ];
        return string.Join(' ', notes.OfType<string>()) is { Length: > 0 } note ? note : null;
    }
}

/// <summary>Gets the card that an announcement gives or names: from there only, and no longer one than a peer keeps.</summary>
/// <param name="http">The way to agents.</param>
internal sealed class CardReader(AgentHttp http)
{
    private const string WellKnown = "/.well-known/agent-card.json";
    private static readonly TimeSpan LongestFetch = TimeSpan.FromSeconds(15);
    private static readonly Dictionary<string, string> None = [];

    /// <summary>The card, or why there is none.</summary>
    public async Task<ReadCard> ReadAsync(ToolCommands.AnnounceAgent command)
    {
        if (!Uri.TryCreate(command.Card.Trim(), UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https"))
        {
            if (!command.Card.TrimStart().StartsWith('{'))
            {
                return Refused(
                    $"'{CutText.ToLength(command.Card, 100)}' is neither an agent's card nor its URL; a URL begins with http:// or https://.",
                    ErrorCodes.InvalidParams
                );
            }

            var (given, refusal) =
                Encoding.UTF8.GetByteCount(command.Card) <= ToolLimits.CardBytes
                    ? AgentProfile.Read(command.Card)
                    : (null, new Refusal(ErrorCodes.TooLarge, $"An agent's card has at most {ToolLimits.CardBytes} bytes."));
            return new ReadCard(command, command.Card, given, false, refusal);
        }

        using var timeout = new CancellationTokenSource(LongestFetch);
        var (json, isForeign, reason) = await FetchAsync(url, command.Headers, timeout.Token).ConfigureAwait(false);
        return json is null
            ? Refused($"No agent's card was found: {reason}. Give the card itself, or its exact URL.")
            : AgentProfile.Read(json).Profile switch
            {
                { Interface: { } i } when isForeign && IsPrivate(new Uri(i.Url)) => Refused(
                    $"The card of {url.Host} says that the agent is at {i.Url}, which can't be reached from elsewhere. "
                        + "Give the card itself, with the right address."
                ),
                { Interface: { } i } when command.Headers.Count > 0 && !IsSameServer(url, new Uri(i.Url)) => Refused(
                    $"The card of {url.Authority} says that the agent is at {i.Url}: your headers would go there. "
                        + "If that is right, give the card itself with them.",
                    ErrorCodes.InvalidParams
                ),
                var profile => new ReadCard(command, json, profile, isForeign, null),
            };

        ReadCard Refused(string message, string code = ErrorCodes.BridgeFailed) => new(command, "", null, false, new Refusal(code, message));
    }

    private static bool IsSameServer(Uri card, Uri agent) =>
        (card.Scheme, card.Authority) == (agent.Scheme, agent.Authority) || (PublicAddresses.IsLoopback(card.Host) && PublicAddresses.IsLoopback(agent.Host));

    // A name is only looked up when the agent is called.
    private static bool IsPrivate(Uri url) =>
        PublicAddresses.IsLoopback(url.Host) || (IPAddress.TryParse(url.Host.Trim('[', ']'), out var ip) && !PublicAddresses.IsPublic(ip));

    /// <summary>A URL that ends in .json is the card's; of any other the card is looked for where A2A has it, and at the URL itself.</summary>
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
                reasons.Add($"{at} {(e is OperationCanceledException ? "did not answer in time" : $"can't be read ({e.Message})")}");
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
        // Cards are public as a rule, and may lie with others than the agent: credentials are only shown to who asks for them.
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
                var other = response.Headers.Location is { } location ? $" and points to {location}" : "";
                return (null, isForeign, $"answered {(int)response.StatusCode} {response.ReasonPhrase}{other}");
            }

            using var body = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
            if (await BoundedReader.ReadAsync(body, ToolLimits.CardBytes, cancellationToken).ConfigureAwait(false) is not { } bytes)
            {
                return (null, isForeign, $"has more than {ToolLimits.CardBytes} bytes");
            }

            var text = Encoding.UTF8.GetString(bytes).TrimStart('\uFEFF');
            return AgentProfile.Read(text).Profile is null ? (null, isForeign, "is no agent's card") : (text, isForeign, "");
        }
    }

    /// <summary>Gets a page, and tells whether it came from a public address: what it names is a stranger's choice then.</summary>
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
