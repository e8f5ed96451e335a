using System.Globalization;
using System.Text.Json;
using Hyperspace.Actors.Cluster.Membership;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Common;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Process;

/// <summary>
/// The settings that must be equal in all processes of a cluster, so that every process offers a buyer the same terms. A new leader reads them from the
/// database and publishes them to its members. The settings therefore change only when the leader changes.
/// </summary>
internal static partial class ClusterSettings
{
    private const decimal Micro = 1_000_000;

    private static readonly SharedSetting[] All =
    [
        Of("profile", o => o.Profile.ToString().ToLowerInvariant(), (o, v) => o with { Profile = Enum.Parse<PeerProfile>(v, ignoreCase: true) }),
        Usdc("max-credit", o => o.MaxCreditMicro, (o, v) => o with { MaxCreditMicro = v }),
        Usdc("stranger-credit", o => o.StrangerCreditMicro, (o, v) => o with { StrangerCreditMicro = v }),
        Of("stranger-calls", o => o.StrangerCalls, (o, v) => o with { StrangerCalls = v }),
        Usdc("daily-limit", o => o.DailyLimitMicro, (o, v) => o with { DailyLimitMicro = v }),
        Of("no-refunds", o => o.RefundsFailedCalls ? "false" : "true", (o, v) => o with { RefundsFailedCalls = !bool.Parse(v) }),
        Usdc("deposit-per-seller", o => o.Deposits.PerSellerMicro, (o, v) => o with { Deposits = o.Deposits with { PerSellerMicro = v } }),
        Usdc("deposit-total", o => o.Deposits.TotalMicro, (o, v) => o with { Deposits = o.Deposits with { TotalMicro = v } }),
        Of("deposit-idle", o => o.Deposits.IdleTimeout, (o, v) => o with { Deposits = o.Deposits with { IdleTimeout = v } }),
        Of("max-withdraw-delay", o => o.Deposits.MaxWithdrawDelay, (o, v) => o with { Deposits = o.Deposits with { MaxWithdrawDelay = v } }),
        Of(
            "chains",
            o => JsonSerializer.Serialize(o.Chains.Select(ChainTerms.From), JsonSerializerOptions.Web),
            (o, v) => o with { Chains = [.. JsonSerializer.Deserialize<ChainTerms[]>(v, JsonSerializerOptions.Web)!.Select(terms => terms.Apply(o.Chains))] }
        ),
    ];

    /// <summary>The names of the shared settings, which are also the names of their options.</summary>
    public static IEnumerable<string> Names => All.Select(setting => setting.Name);

    /// <summary>Returns the shared settings by name. The values contain no secrets.</summary>
    public static Dictionary<string, string> Read(PeerOptions options) => All.ToDictionary(setting => setting.Name, setting => setting.Read(options));

    /// <summary>Returns the shared settings in the form that the leader publishes.</summary>
    public static string Serialize(PeerOptions options) => JsonSerializer.Serialize(Read(options));

    /// <summary>Returns a member's options with the settings that the leader published.</summary>
    /// <exception cref="CommandException">The process lacks one of the cluster's chains.</exception>
    public static PeerOptions Apply(PeerOptions local, string published) => Apply(local, JsonSerializer.Deserialize<Dictionary<string, string>>(published)!);

    /// <summary>Returns a new leader's options with the stored settings. The leader's own values initialize any settings that the database lacks.</summary>
    /// <exception cref="CommandException">The process lacks one of the cluster's chains, or a stored value is invalid.</exception>
    public static async Task<PeerOptions> LoadAsync(PeerOptions local, ILogger logger, CancellationToken cancellationToken)
    {
        var (own, defaults) = (Read(local), Read(new PeerOptions { DataDirectory = local.DataDirectory }));
        var stored = await SettingsTable.MergeAsync(local.Database!.Url, own, overwrite: false, cancellationToken);
        foreach (var name in Names.Where(name => own[name] != stored[name]))
        {
            LogOverridden(logger, own[name] == defaults[name] ? LogLevel.Information : LogLevel.Warning, name, stored[name], own[name]);
        }

        return Apply(local, stored);
    }

    private static PeerOptions Apply(PeerOptions options, IReadOnlyDictionary<string, string> values)
    {
        foreach (var (name, _, apply) in All)
        {
            try
            {
                options = apply(options, values[name]);
            }
            catch (Exception e) when (e is FormatException or OverflowException or ArgumentException or JsonException)
            {
                throw new CommandException($"The cluster setting {name} is invalid: '{values[name]}'. Run 'hyperspace cluster settings --{name} VALUE'.");
            }
        }

        return options;
    }

    private static SharedSetting Of<T>(string name, Func<PeerOptions, T> get, Func<PeerOptions, T, PeerOptions> set)
        where T : IParsable<T> =>
        new(name, o => Convert.ToString(get(o), CultureInfo.InvariantCulture)!, (o, text) => set(o, T.Parse(text, CultureInfo.InvariantCulture)));

    private static SharedSetting Usdc(string name, Func<PeerOptions, ulong> get, Func<PeerOptions, ulong, PeerOptions> set) =>
        Of(name, o => get(o) / Micro, (o, usdc) => set(o, (ulong)(usdc * Micro)));

    [LoggerMessage(EventId = 4017, Message = "Using the cluster's {Name} {Stored} instead of the local {Local}. Change it with 'hyperspace cluster settings'")]
    private static partial void LogOverridden(ILogger logger, LogLevel level, string name, string stored, string local);

    private sealed record SharedSetting(string Name, Func<PeerOptions, string> Read, Func<PeerOptions, string, PeerOptions> Apply);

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

        private static string? ToHex(ReadOnlyMemory<byte>? address) => address is { } bytes ? "0x" + Convert.ToHexStringLower(bytes.Span) : null;

        private static ReadOnlyMemory<byte>? FromHex(string? address) => address is null ? (ReadOnlyMemory<byte>?)null : Convert.FromHexString(address[2..]);
    }
}
