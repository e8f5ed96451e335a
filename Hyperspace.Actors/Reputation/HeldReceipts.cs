using System.Collections.Immutable;

namespace Hyperspace.Actors.Reputation;

/// <summary>The last <see cref="ReputationLimits.Receipts"/> receipts of this peer's own payments. Immutable.</summary>
/// <param name="OldestFirst">The receipts.</param>
/// <param name="Requests">Whom and what each of them paid: every paid call asks for its own.</param>
internal sealed record HeldReceipts(ImmutableList<VerifiedReceipt> OldestFirst, ImmutableHashSet<(string Payee, string RequestId)> Requests)
{
    /// <summary>Nothing was paid.</summary>
    public static HeldReceipts None { get; } = new([], []);

    /// <summary>Whether one is of the same payee and request.</summary>
    public bool HasOneFor(VerifiedReceipt receipt) => Requests.Contains(RequestOf(receipt));

    /// <summary>With a further one, and without the oldest when there are too many.</summary>
    public HeldReceipts With(VerifiedReceipt receipt)
    {
        var kept = OldestFirst.Count < ReputationLimits.Receipts ? this : new(OldestFirst.RemoveAt(0), Requests.Remove(RequestOf(OldestFirst[0])));
        return new HeldReceipts(kept.OldestFirst.Add(receipt), kept.Requests.Add(RequestOf(receipt)));
    }

    private static (string, string) RequestOf(VerifiedReceipt receipt) => (receipt.Payee, receipt.Content.RequestId);
}
