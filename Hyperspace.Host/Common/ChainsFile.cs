using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Host.Common;

/// <summary>
/// Reads <c>chains.json</c>, which lists the blockchains on which a peer settles payments, with the preferred chain first. docs/guides/wallet.md describes the
/// format. An unknown JSON property causes an error. Error messages never include a token or a URL, which may contain an API key.
/// </summary>
internal static class ChainsFile
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string Name = HostFiles.Chains;

    /// <summary>The value of <c>facilitatorUrl</c> that selects no facilitator.</summary>
    public const string NoFacilitator = "none";

    private const string EnvironmentPrefix = "env:";
    private const int MaxConfirmations = 10_000;
    private const ulong MaxFeeGwei = 1_000_000;
    private const ulong WeiPerGwei = 1_000_000_000;
    private static readonly TimeSpan MinWithdrawDelay = TimeSpan.FromMinutes(15);
    private static readonly TimeSpan MaxWithdrawDelay = TimeSpan.FromDays(30);
    private static readonly JsonDocumentOptions LenientJson = new() { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true };

    /// <summary>
    /// Reads the chains from a file. Returns an empty list if <paramref name="file"/> is null and the data directory has no <c>chains.json</c> file.
    /// </summary>
    /// <exception cref="CommandException">The file cannot be read or is invalid.</exception>
    public static IReadOnlyList<ChainOptions> Read(string? file, string dataDirectory)
    {
        var path = file ?? Path.Combine(dataDirectory, Name);
        if (file is null && !File.Exists(path))
        {
            return [];
        }

        try
        {
            var chains = Parse(UserFile.ReadText(path, UserFileLimits.MaxJsonBytes), path);
            ChainMode.Validate(chains, dataDirectory);
            return chains;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw CommandException.Usage($"Cannot read {path}: {e.Message}");
        }
    }

    /// <summary>Parses the contents of a chains file as JSON, which may have comments and trailing commas.</summary>
    internal static JsonNode? ParseJson(string text, string source)
    {
        try
        {
            return StrictJson.ParseNode(text, LenientJson);
        }
        catch (JsonException e)
        {
            throw CommandException.Usage($"{source} is not valid JSON (line {e.LineNumber + 1}).");
        }
    }

    /// <summary>Parses the contents of a chains file. <paramref name="source"/> identifies the file in error messages.</summary>
    internal static IReadOnlyList<ChainOptions> Parse(string text, string source)
    {
        var file = new ConfigNode(ParseJson(text, source), source).RejectUnknownMembers("chains");
        var chains = file.GetArray("chains").Select(ParseChain).ToList();
        var duplicate = chains.GroupBy(chain => chain.ChainId).FirstOrDefault(group => group.Count() > 1);
        if (duplicate is not null)
        {
            throw CommandException.Usage($"{source}: chain {duplicate.Key} is listed more than once.");
        }

        return chains;
    }

    private static ChainOptions ParseChain(ConfigNode node)
    {
        node.RejectUnknownMembers(
            "chain",
            "chainId",
            "rpcUrl",
            "secondRpcUrl",
            "token",
            "escrow",
            "legacyEscrow",
            "batchEscrow",
            "facilitatorUrl",
            "facilitatorToken",
            "payout",
            "withdrawDelay",
            "confirmations",
            "maxFeeGwei"
        );
        var name = node.GetString("chain")
            ?? throw node.CreateError("chain", "is missing. Specify base, base-sepolia, arbitrum, a1, or a custom name together with chainId and token");
        var known = KnownChains.Find(name);
        var options = new ChainOptions
        {
            Name = known?.Name ?? name,
            ChainId = ParseChainId(node, name, known),
            RpcUrl = ParseUrl(node, "rpcUrl")
                ?? known?.RpcUrl
                ?? throw node.CreateError("rpcUrl", "is missing. Specify the chain's JSON-RPC URL, or env:NAME to read the URL from an environment variable"),
            SecondRpcUrl = ParseUrl(node, "secondRpcUrl"),
            Token = node.Has("token")
                ? ParseToken(node.GetObject("token"))
                : known?.Token ?? throw node.CreateError("token", "is missing. Specify the address, name, version and currency of the payment token"),
            Escrow = ParseAddress(node, "escrow"),
            LegacyEscrow = ParseAddress(node, "legacyEscrow"),
            UsesBatchEscrow = node.GetBoolean("batchEscrow") ?? true,

            // There is no default, so that an upgrade never sends payments to a third party that the user did not select.
            FacilitatorUrl = node.GetString("facilitatorUrl") == NoFacilitator ? null : ParseUrl(node, "facilitatorUrl"),
            PayoutAddress = ParseAddress(node, "payout"),
        };
        if (options.PayoutAddress is { } payout && Recipients.Validate(options, payout) is { } problem)
        {
            throw node.CreateError("payout", $"{problem}. Specify the address of a wallet that you control");
        }

        return options with
        {
            FacilitatorToken = ParseFacilitatorToken(node, options.FacilitatorUrl),
            WithdrawDelay = ParseWithdrawDelay(node) ?? options.WithdrawDelay,
            Confirmations = (int)(node.GetNumber("confirmations", 0, MaxConfirmations) ?? (ulong)(known?.Confirmations ?? options.Confirmations)),
            MaxFeePerGasWei = node.GetNumber("maxFeeGwei", 1, MaxFeeGwei) is { } gwei ? gwei * WeiPerGwei : options.MaxFeePerGasWei,
        };
    }

    private static ulong ParseChainId(ConfigNode node, string name, KnownChain? known)
    {
        var id = node.GetNumber("chainId", 1, long.MaxValue)
            ?? known?.ChainId
            ?? throw node.CreateError(
                "chainId",
                $"is missing, and '{name}' is not a built-in chain ({string.Join(", ", KnownChains.All.Select(k => k.Name))}). Specify the chain's ID"
            );
        if (known is not null && id != known.ChainId)
        {
            throw node.CreateError("chainId", $"is {id}, but the ID of {known.Name} is {known.ChainId}. Remove chainId, or give the chain another name");
        }

        return id;
    }

    /// <summary>Returns a string member. A value of the form <c>env:NAME</c> is read from that environment variable.</summary>
    private static string? ParseSecret(ConfigNode node, string member)
    {
        var text = node.GetString(member);
        if (text is null || !text.StartsWith(EnvironmentPrefix, StringComparison.Ordinal))
        {
            return text;
        }

        var variable = text[EnvironmentPrefix.Length..];
        return Terminal.GetVariable(variable) is { Length: > 0 } set
            ? set
            : throw node.CreateError(member, $"refers to the environment variable {variable}, which is not set");
    }

    private static string? ParseFacilitatorToken(ConfigNode node, Uri? url)
    {
        const string Member = "facilitatorToken";
        const string Scheme = "Bearer ";
        if (ParseSecret(node, Member)?.Trim() is not { } text)
        {
            return null;
        }

        var token = text.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) ? text[Scheme.Length..] : text;
        if (token.Length == 0 || token.AsSpan().ContainsAnyExceptInRange('!', '~'))
        {
            throw node.CreateError(Member, "must consist of printable ASCII characters without spaces");
        }

        return url switch
        {
            null => throw node.CreateError(Member, "needs a facilitatorUrl. Specify the URL of the facilitator that issued the token"),
            { UserInfo.Length: > 0 } => throw node.CreateError(Member, "cannot be combined with a user name in facilitatorUrl. Remove one of them"),
            _ => token,
        };
    }

    private static Uri? ParseUrl(ConfigNode node, string member)
    {
        if (ParseSecret(node, member) is not { } text)
        {
            return null;
        }

        if (Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme is "http" or "https")
        {
            return url;
        }

        throw node.CreateError(member, "must be an http or https URL");
    }

    private static TimeSpan? ParseWithdrawDelay(ConfigNode node)
    {
        if (node.GetString("withdrawDelay") is not { } text)
        {
            return null;
        }

        var unit = text[^1] switch
        {
            'm' => TimeSpan.FromMinutes(1),
            'h' => TimeSpan.FromHours(1),
            'd' => TimeSpan.FromDays(1),
            _ => TimeSpan.Zero,
        };
        var delay = ushort.TryParse(text.AsSpan(..^1), NumberStyles.None, CultureInfo.InvariantCulture, out var count) ? unit * count : TimeSpan.Zero;
        if (delay >= MinWithdrawDelay && delay <= MaxWithdrawDelay)
        {
            return delay;
        }

        throw node.CreateError("withdrawDelay", $"is '{text}', but must be from 15m to 30d, in whole minutes (m), hours (h) or days (d)");
    }

    private static ChainToken ParseToken(ConfigNode node)
    {
        node.RejectUnknownMembers("address", "name", "version", "currency");
        var currency = node.GetString("currency") ?? "USDC";
        return new ChainToken(
            ParseAddress(node, "address") ?? throw node.CreateError("address", "is missing"),
            node.GetString("name") ?? throw node.CreateError("name", "is missing. Specify the name from the token's EIP-712 domain"),
            node.GetString("version") ?? throw node.CreateError("version", "is missing. Specify the version from the token's EIP-712 domain"),
            Currency.TryParse(currency, out _) ? currency : throw node.CreateError("currency", $"'{currency}' is not a valid currency code")
        );
    }

    private static ReadOnlyMemory<byte>? ParseAddress(ConfigNode node, string member)
    {
        if (node.GetString(member) is not { } text)
        {
            return (ReadOnlyMemory<byte>?)null;
        }

        if (EvmAddress.TryParse(text) is not { } address)
        {
            throw node.CreateError(member, $"'{text}' is not a valid address: expected 0x and 40 hex digits, in lowercase or with a valid EIP-55 checksum");
        }

        return (ReadOnlyMemory<byte>?)address;
    }

    /// <summary>A JSON object in the <c>chains.json</c> file, together with its location in that file for use in error messages.</summary>
    private sealed class ConfigNode(JsonNode? node, string path)
    {
        private readonly JsonObject _object = node as JsonObject ?? throw CommandException.Usage($"{path}: expected a JSON object.");

        public ConfigNode RejectUnknownMembers(params string[] members)
        {
            if (NameSuggestions.Validate(_object.Select(m => m.Key), members, "member") is { } unknown)
            {
                throw CommandException.Usage($"{path}: {unknown}");
            }

            return this;
        }

        public bool Has(string member) => _object[member] is not null;

        public string? GetString(string member) =>
            _object[member] switch
            {
                null => null,
                JsonValue value when value.TryGetValue<string>(out var text) && text.Length > 0 => text,
                _ => throw CreateError(member, "must be a non-empty string"),
            };

        public bool? GetBoolean(string member) =>
            _object[member] switch
            {
                null => null,
                JsonValue value when value.TryGetValue<bool>(out var flag) => flag,
                _ => throw CreateError(member, "must be true or false"),
            };

        public ulong? GetNumber(string member, ulong min, ulong max) =>
            _object[member] switch
            {
                null => null,
                JsonValue value when value.TryGetValue<ulong>(out var number) && number >= min && number <= max => number,
                _ => throw CreateError(member, $"must be an integer from {min} to {max}"),
            };

        public ConfigNode GetObject(string member) => new(_object[member], $"{path}: {member}");

        public IEnumerable<ConfigNode> GetArray(string member)
        {
            if (_object[member] is not JsonArray items)
            {
                throw CreateError(member, "must be an array");
            }

            return items.Select((item, i) => new ConfigNode(item, $"{path}: {member}[{i}]"));
        }

        public CommandException CreateError(string member, string problem) => CommandException.Usage($"{path}: {member} {problem}.");
    }
}
