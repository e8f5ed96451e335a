using System.Collections.Immutable;

namespace Hyperspace.Actors.Reputation;

/// <summary>An immutable list of the last <see cref="ReputationLimits.Receipts"/> receipts for this peer's payments.</summary>
/// <param name="OldestFirst">The receipts, oldest first.</param>
/// <param name="Requests">An index of the payee and request id of each receipt. Every paid call checks this index for a duplicate.</param>
internal sealed record HeldReceipts(ImmutableList<VerifiedReceipt> OldestFirst, ImmutableHashSet<(string Payee, string RequestId)> Requests)
{
    /// <summary>An empty list.</summary>
    public static HeldReceipts None { get; } = new([], []);

    /// <summary>Returns true if the list contains a receipt with the same payee and request id.</summary>
    public bool HasOneFor(VerifiedReceipt receipt) => Requests.Contains(RequestOf(receipt));

    /// <summary>Adds a receipt, evicting the oldest receipt if the list is full.</summary>
    public HeldReceipts With(VerifiedReceipt receipt)
    {
        var kept = OldestFirst.Count < ReputationLimits.Receipts ? this : new(OldestFirst.RemoveAt(0), Requests.Remove(RequestOf(OldestFirst[0])));
        return new HeldReceipts(kept.OldestFirst.Add(receipt), kept.Requests.Add(RequestOf(receipt)));
    }

    private static (string, string) RequestOf(VerifiedReceipt receipt) => (receipt.Payee, receipt.Content.RequestId);
}
