using System.Runtime.CompilerServices;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Sessions;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Sales;

/// <summary>
/// The balance of an MPP session's channel. Vouchers run ahead of the output and charges follow it, because a charge cannot be lowered. The request has
/// reserved the channel, and settling releases it.
/// </summary>
/// <param name="sessions">The sessions.</param>
/// <param name="credential">The request's credential.</param>
/// <param name="channel">The channel when it was reserved.</param>
/// <param name="product">The name under which the ledger lists the earnings.</param>
/// <param name="readsEvents">Whether the client reads payment events.</param>
/// <param name="time">The time provider.</param>
internal sealed class SessionChatPayment(
    HttpSessions sessions,
    SessionCredential credential,
    PayeeChannelView channel,
    string product,
    bool readsEvents,
    TimeProvider time
) : IChatPayment
{
    private readonly string _streamId = Guid.NewGuid().ToString("N");
    private Amount _accepted = channel.Accepted;
    private Amount _spent = channel.Spent;

    public PayerId Payer => channel.PayerPeerId;

    public TimeSpan MaxDuration => ChatSaleLimits.MaxDuration;

    public Amount Authorized => Charged + _accepted - _spent;

    public Amount Charged { get; private set; } = Amount.Zero(channel.Spent.Currency);

    /// <summary>
    /// Creates a receipt that reports only the spent amount as accepted. mppx closes a channel with a voucher for the accepted amount, which the escrow pays in
    /// full, so any higher amount would make the client pay for tokens that it never received.
    /// </summary>
    public static MppReceipt CreateReceipt(SessionCredential credential, Amount spent, DateTimeOffset now) =>
        StreamEvents.CreateReceipt(credential, accepted: spent, spent, tokens: null, now);

    public async IAsyncEnumerable<ChatEvent> RaiseAsync(Amount needed, Amount wanted, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // A client gives up when its voucher exceeds the deposit, so the last batch is smaller.
        var (least, batch) = (_spent + needed - Charged, _spent + wanted - Charged);
        var required = least <= channel.Deposit && channel.Deposit < batch ? channel.Deposit : batch;
        yield return new ChatEvent.Payment(StreamEvents.NeedVoucher(channel.ChannelId, required, _accepted, channel.Deposit));
        var wait = new MeteringCommands.AwaitBalance(channel.ChannelId, Payer, needed - Charged, ToolLimits.VoucherTimeout);
        if (Update(await sessions.AskAsync(wait, wait.Timeout, cancellationToken).ConfigureAwait(false)) is { } refusal)
        {
            yield return new ChatEvent.Failed(ModelError.From(refusal));
        }
    }

    public async Task<Refusal?> ChargeAsync(Amount total)
    {
        if (total <= Charged)
        {
            return null;
        }

        var meter = new MeteringCommands.Meter(channel.ChannelId, Payer, _streamId, Charged, total) { Tool = product };
        var refusal = Update(await sessions.AskAsync(meter).ConfigureAwait(false));
        Charged = refusal is null ? total : Charged;
        return refusal;
    }

    public async Task<Refusal?> SettleAsync(Amount total)
    {
        try
        {
            return await ChargeAsync(total).ConfigureAwait(false);
        }
        finally
        {
            sessions.Users.Leave(channel.ChannelId);
        }
    }

    public ChatEvent.Payment CreateReceipt()
    {
        var receipt = CreateReceipt(credential, _spent, time.GetUtcNow());
        return readsEvents ? new ChatEvent.Payment(StreamEvents.Receipt(receipt)) : ChatEvent.Payment.FromHeader(MppReceipt.Header, receipt.ToHeader());
    }

    private Refusal? Update(Reply<IPayeeChannelReply> reply)
    {
        if (reply.Value is VoucherAccepted accepted)
        {
            (_accepted, _spent) = (accepted.Accepted, accepted.Spent);
        }

        return reply.Refusal;
    }
}
