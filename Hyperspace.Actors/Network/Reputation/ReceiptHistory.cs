using System.Collections.Immutable;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>An immutable list of the last <see cref="ReputationLimits.MaxReceipts"/> receipts for this peer's payments.</summary>
/// <param name="OldestFirst">The receipts, oldest first.</param>
/// <param name="Requests">An index of the payee and request id of each receipt. Every paid call checks this index for a duplicate.</param>
internal sealed record ReceiptHistory(ImmutableList<SignedReceipt> OldestFirst, ImmutableHashSet<(string Payee, string RequestId)> Requests)
{
    /// <summary>An empty list.</summary>
    public static ReceiptHistory Empty { get; } = new([], []);

    /// <summary>Returns true if the list contains a receipt with the same payee and request id.</summary>
    public bool ContainsRequest(SignedReceipt receipt) => Requests.Contains(GetRequestKey(receipt));

    /// <summary>Adds a receipt, evicting the oldest receipt if the list is full.</summary>
    public ReceiptHistory Add(SignedReceipt receipt)
    {
        var trimmed = OldestFirst.Count < ReputationLimits.MaxReceipts ? this : WithoutOldest();
        return new ReceiptHistory(trimmed.OldestFirst.Add(receipt), trimmed.Requests.Add(GetRequestKey(receipt)));
    }

    private ReceiptHistory WithoutOldest() => new(OldestFirst.RemoveAt(0), Requests.Remove(GetRequestKey(OldestFirst[0])));

    private static (string, string) GetRequestKey(SignedReceipt receipt) => (receipt.Payee, receipt.Content.RequestId);
}
