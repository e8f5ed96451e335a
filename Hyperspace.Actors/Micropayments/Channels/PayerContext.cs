using System.Collections.Concurrent;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The settings and in-memory services that all payer machines of a peer share.</summary>
/// <param name="Identity">The identity whose wallet pays.</param>
/// <param name="Options">The peer's voucher window and deposit limits.</param>
/// <param name="Timeouts">The payer's timeouts and retry delays.</param>
/// <param name="Time">The source of the times that are persisted or compared with a chain's.</param>
/// <param name="NewSalt">Returns 32 random bytes for the salt of a new channel.</param>
/// <param name="Spending">The peer's daily spending limit.</param>
/// <param name="MayDeposit">Returns whether payments to a peer cause automatic deposits.</param>
/// <param name="IsStranger">Returns whether a peer is a stranger.</param>
internal sealed record PayerContext(
    PeerIdentity Identity,
    PeerOptions Options,
    PayerTimeouts Timeouts,
    TimeProvider Time,
    Func<byte[]> NewSalt,
    IQuotaLease Spending,
    Func<string, bool> MayDeposit,
    Func<string, bool> IsStranger
)
{
    /// <inheritdoc cref="VoucherSigner.Sign"/>
    public Func<ChannelTerms, ulong, Voucher> Sign { get; init; } = new VoucherSigner(Identity.Wallet).Sign;

    /// <inheritdoc cref="RefundRecords.Read"/>
    public Func<ByteString, ChannelKey, string, CallRefund?> ReadRefund { get; init; } =
        (record, key, requestId) => RefundRecords.Read(record.Memory, key, Identity.PeerId, requestId);

    /// <summary>The channels whose records have been reconciled with the payee's since this process started.</summary>
    public ConcurrentDictionary<ChannelKey, bool> Reconciled { get; } = new();
}
