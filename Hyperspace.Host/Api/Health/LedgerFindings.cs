using System.Globalization;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Host.Api.Health;

/// <summary>Describes the differences between two peers' ledgers that reconciliation could not repair.</summary>
internal static class LedgerFindings
{
    /// <summary>The name of the check.</summary>
    public const string Name = "ledger";

    /// <summary>Returns a warning, because the other peer's figure may be false.</summary>
    public static Finding Describe(LedgerDifference difference)
    {
        var (role, own, other) = difference.IsPayer
            ? ("seller", difference.PayerMicro, difference.PayeeMicro)
            : ("buyer", difference.PayeeMicro, difference.PayerMicro);
        var route = difference.ChannelId is { } id ? $"over channel {id}" : "outside channels";
        var remedy = difference switch
        {
            { ChannelId: null } =>
                "Verify the missing payment. Record it with 'hyperspace ledger paid' at its sender, or 'hyperspace ledger received' at its recipient.",
            _ when difference.PayerMicro > difference.PayeeMicro => "Upgrade the seller, and record its missing debt payments ('hyperspace ledger received') "
                + "or raise the buyer's credit ('hyperspace ledger limit'). Then run 'hyperspace doctor' at the buyer.",
            _ => "To accept the seller's total, up to the amount signed, run 'hyperspace channel close' at the buyer.",
        };
        return Findings.Warning(
            Name,
            $"This peer records {Format(own)} as paid {route}, but {role} {difference.Counterparty} records {Format(other)}.",
            remedy
        );

        string Format(long micro) => string.Create(CultureInfo.InvariantCulture, $"{micro / 1_000_000m} {difference.Currency}");
    }
}
