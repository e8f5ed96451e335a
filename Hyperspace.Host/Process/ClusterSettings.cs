using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Cluster.Membership;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Process;

/// <summary>
/// The settings that must be equal in all processes of a cluster, so that a failover changes no limit and no terms of sale. A new leader reads them from the
/// database and publishes them to its followers. The settings therefore change only when the leader changes.
/// </summary>
internal static partial class ClusterSettings
{
    private static readonly Setting[] Shared = [.. PeerSettings.All.Where(setting => setting.ReadShared is not null)];

    /// <summary>Returns the shared settings by name.</summary>
    public static Dictionary<string, string> Read(PeerOptions options) =>
        new(Shared.ToDictionary(setting => setting.Name, setting => setting.ReadShared!(options)))
        {
            [PeerSettings.Chains.Name] = JsonSerializer.Serialize(options.Chains.Select(ChainTerms.From), JsonSerializerOptions.Web),
        };

    /// <summary>Returns the shared settings in the form that the leader publishes.</summary>
    public static string Serialize(PeerOptions options) => JsonSerializer.Serialize(Read(options));

    /// <summary>Returns a follower's options with the settings that the leader published.</summary>
    /// <exception cref="CommandException">The process lacks one of the cluster's chains.</exception>
    public static PeerOptions Apply(PeerOptions local, string published) => Apply(local, JsonSerializer.Deserialize<Dictionary<string, string>>(published)!);

    /// <summary>Returns a new leader's options with the stored settings. The leader's own values initialize any settings that the database lacks.</summary>
    /// <exception cref="CommandException">The process lacks one of the cluster's chains, or a stored value is invalid.</exception>
    public static async Task<PeerOptions> LoadAsync(PeerOptions local, ILogger logger, CancellationToken cancellationToken)
    {
        var own = Read(local);
        var stored = await SettingsTable.MergeAsync(local.Database!.Url, own, overwrite: false, cancellationToken);
        var options = Apply(local, stored);
        foreach (var (name, _) in Read(options).Except(own))
        {
            LogOverridden(logger, own[name] == PeerSettings.Get(name).Default ? LogLevel.Information : LogLevel.Warning, name);
        }

        return options;
    }

    /// <summary>Stores each selected value of a starting process that is stricter than the cluster's, so that no later leader ignores the value.</summary>
    public static async Task TightenAsync(PeerOptions local, IEnumerable<Setting> selected, Action<string> warn, CancellationToken cancellationToken)
    {
        var own = Shared.Intersect(selected).ToDictionary(setting => setting.Name, setting => setting.ReadShared!(local));
        var stored = await SettingsTable.MergeAsync(local.Database!.Url, own, overwrite: false, cancellationToken);
        var stricter = own.Where(s => PeerSettings.Get(s.Key).IsStricter(new(s.Value, s.Key), GetValue(stored, s.Key))).ToDictionary();
        if (stricter.Count > 0)
        {
            await SettingsTable.MergeAsync(local.Database.Url, stricter, overwrite: true, cancellationToken);
            warn(
                $"This process has stricter settings than the cluster: {string.Join(", ", stricter.Keys)}. They apply to all processes under the next leader."
            );
        }
    }

    /// <summary>
    /// Returns the entries of a chains file with the stored terms. They are edited as JSON, because a URL may name a variable that only the peer has.
    /// </summary>
    public static JsonArray ApplyChains(JsonArray local, string stored) =>
        [.. JsonSerializer.Deserialize<ChainTerms[]>(stored, JsonSerializerOptions.Web)!.Select(terms => terms.Apply(local))];

    private static PeerOptions Apply(PeerOptions local, IReadOnlyDictionary<string, string> values)
    {
        var options = local;
        foreach (var setting in Shared)
        {
            if (setting.ReadShared!(options) != values[setting.Name])
            {
                options = setting.Apply(options, GetValue(values, setting.Name));
            }
        }

        try
        {
            var chains = JsonSerializer.Deserialize<ChainTerms[]>(values[PeerSettings.Chains.Name], JsonSerializerOptions.Web)!;
            return options with { Chains = [.. chains.Select(terms => terms.Apply(local.Chains))] };
        }
        catch (Exception e) when (e is FormatException or ArgumentException or JsonException)
        {
            throw new CommandException("The cluster's setting chains is invalid. Run 'hyperspace config set chains FILE'.");
        }
    }

    private static SettingValue GetValue(IReadOnlyDictionary<string, string> values, string name) => new(values[name], $"The cluster's setting {name}");

    [LoggerMessage(EventId = 4017, Message = "Using the cluster's {Name} instead of the local value. Show or change it with 'hyperspace config'")]
    private static partial void LogOverridden(ILogger logger, LogLevel level, string name);

    /// <summary>The public part of a chain's settings. URLs may contain API keys, so they stay local. Never rename the stored properties.</summary>
    private sealed record ChainTerms(
        ulong ChainId,
        string Token,
        string TokenName,
        string TokenVersion,
        string Currency,
        string? Escrow,
        string? LegacyEscrow,
        bool BatchEscrow,
        string? Payout,
        TimeSpan WithdrawDelay,
        int Confirmations
    )
    {
        public static ChainTerms From(ChainOptions c) =>
            new(
                c.ChainId,
                ToHex(c.Token.Address)!,
                c.Token.Name,
                c.Token.Version,
                c.Token.Currency,
                ToHex(c.Escrow),
                ToHex(c.LegacyEscrow),
                c.UsesBatchEscrow,
                ToHex(c.PayoutAddress),
                c.WithdrawDelay,
                c.Confirmations
            );

        public ChainOptions Apply(IReadOnlyList<ChainOptions> local)
        {
            var chain = local.FirstOrDefault(c => c.ChainId == ChainId)
                ?? throw new CommandException(
                    $"The cluster uses chain {ChainId}, for which this process has no RPC URL. Add the chain to {ChainsFile.Name} and restart the process."
                );
            return chain with
            {
                Token = new ChainToken(FromHex(Token)!.Value, TokenName, TokenVersion, Currency),
                Escrow = FromHex(Escrow),
                LegacyEscrow = FromHex(LegacyEscrow),
                UsesBatchEscrow = BatchEscrow,
                PayoutAddress = FromHex(Payout),
                WithdrawDelay = WithdrawDelay,
                Confirmations = Confirmations,
            };
        }

        /// <summary>Returns the chain's entry in a chains file, with these terms.</summary>
        public JsonObject Apply(JsonArray local)
        {
            var name = KnownChains.Find(ChainId)?.Name ?? $"chain-{ChainId}";
            var found = local.FirstOrDefault(c => $"{c?["chainId"]}" == $"{ChainId}" || KnownChains.Find($"{c?["chain"]}")?.ChainId == ChainId);
            var chain = found?.DeepClone().AsObject() ?? new JsonObject { ["chain"] = name };
            chain["chainId"] = ChainId;
            chain["token"] = new JsonObject
            {
                ["address"] = Token,
                ["name"] = TokenName,
                ["version"] = TokenVersion,
                ["currency"] = Currency,
            };
            chain["escrow"] = Escrow;
            chain["legacyEscrow"] = LegacyEscrow;
            chain["batchEscrow"] = BatchEscrow;
            chain["payout"] = Payout;
            chain["withdrawDelay"] = $"{(long)WithdrawDelay.TotalMinutes}m";
            chain["confirmations"] = Confirmations;
            return chain;
        }

        private static string? ToHex(ReadOnlyMemory<byte>? address) => address is { } bytes ? "0x" + Convert.ToHexStringLower(bytes.Span) : null;

        private static ReadOnlyMemory<byte>? FromHex(string? address) => address is null ? (ReadOnlyMemory<byte>?)null : Convert.FromHexString(address[2..]);
    }
}
