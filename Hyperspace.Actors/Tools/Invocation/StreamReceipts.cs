using Google.Protobuf;
using Hyperspace.Actors.Reputation;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Tracks the receipts that a payer receives for one stream. Each receipt states the total paid so far. The receipt with the highest total serves as proof of
/// payment when the payer rates the provider. Invalid and unrelated receipts are ignored. This type is thread-safe, because receipts can arrive concurrently in
/// voucher replies and in the token stream.
/// </summary>
/// <param name="payee">The provider that is paid.</param>
/// <param name="payer">The payer.</param>
/// <param name="requestId">The stream's request id.</param>
/// <param name="maxCost">The stream's maximum cost. A receipt for a higher amount is invalid.</param>
/// <param name="time">The time provider.</param>
internal sealed class StreamReceipts(PeerId payee, PayerId payer, string requestId, Amount maxCost, TimeProvider time)
{
    private readonly string _payee = payee.ToString();
    private readonly Lock _gate = new();
    private VerifiedReceipt? _highest;

    /// <summary>The signed receipt with the highest amount, or null if no valid receipt has arrived.</summary>
    public byte[]? Highest
    {
        get
        {
            lock (_gate)
            {
                return _highest?.Bytes.ToArray();
            }
        }
    }

    /// <summary>Validates a receipt from the provider and stores it if it has the highest amount so far. Empty input is ignored.</summary>
    public void Add(ByteString sent)
    {
        var now = time.GetUtcNow();
        if (
            sent.IsEmpty
            || Ratings.ReadReceipt(sent.Memory, out _) is not { } receipt
            || !Ratings.WasSignedDuring(receipt, now, now)
            || receipt.Payee != _payee
            || receipt.Content.Payer != payer.Value
            || receipt.Content.RequestId != requestId
            || receipt.Content.AmountMicro > maxCost.MicroUnits
            || receipt.Content.Currency != maxCost.Currency.ToString()
        )
        {
            return;
        }

        lock (_gate)
        {
            _highest = _highest is null || receipt.Content.AmountMicro > _highest.Content.AmountMicro ? receipt : _highest;
        }
    }
}
