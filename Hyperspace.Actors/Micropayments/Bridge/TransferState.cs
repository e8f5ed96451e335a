using System.Collections.Immutable;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Bridge;

/// <summary>The state of one channel's transfer to another chain.</summary>
internal sealed record Transfer(TransferEvents.Begun Begun, TransferStep Step, ulong MovedMicro, ChannelId? NewChannelId, string? Error)
{
    public bool IsFinished => Step is TransferStep.Done or TransferStep.Failed;

    public Amount Moved => new(MovedMicro, Begun.ChannelKey.Currency);

    public ChannelTransferView ToView() => new(Begun.ChannelId, Begun.FromChainId, Begun.ToChainId, Step, Moved, NewChannelId, Error);
}

/// <summary>The state of all cross-chain transfers, keyed by the original channel. Each step is idempotent and is retried until its outcome is known.</summary>
internal sealed record TransferState
{
    /// <summary>The maximum number of concurrent transfers.</summary>
    public const int MaxConcurrentTransfers = 100;

    public ImmutableDictionary<ChannelId, Transfer> Transfers { get; init; } = ImmutableDictionary<ChannelId, Transfer>.Empty;

    public IEnumerable<Transfer> Open => Transfers.Values.Where(transfer => !transfer.IsFinished);

    /// <summary>
    /// Decides whether to start a transfer. Returns either the event to persist or a refusal, or neither if the same transfer was already started.
    /// </summary>
    /// <param name="begin">The transfer request.</param>
    /// <param name="channel">The payer's view of the channel, or null if the channel does not exist.</param>
    /// <param name="chains">The IDs of the configured chains that have an escrow.</param>
    /// <param name="now">The current time.</param>
    public (TransferEvents.Begun? Event, Refusal? Refusal) Decide(
        TransferCommands.Begin begin,
        PayerChannelView? channel,
        IReadOnlyCollection<ulong> chains,
        DateTimeOffset now
    )
    {
        var known = Transfers.GetValueOrDefault(begin.ChannelId);
        return channel switch
        {
            _ when known is not null && known.Begun.ToChainId == begin.ToChainId && known.Step != TransferStep.Failed => (null, null),
            _ when known is { IsFinished: false } => (
                null,
                new Refusal(ErrorCodes.Conflict, $"The channel is already being transferred to chain {known.Begun.ToChainId}.")
            ),
            null or { PayeePeerId: null } => (
                null,
                new Refusal(ErrorCodes.ChannelNotFound, "This peer has no outgoing channel with that ID. Call micropayments.channel.list to list its channels.")
            ),
            { OnChain: false } => (
                null,
                new Refusal(ErrorCodes.ChannelRefused, "This payment channel runs on credit, so it has no on-chain deposit to transfer.")
            ),
            { Opening: true } or { Phase: not ChannelPhase.Open } => (
                null,
                new Refusal(ErrorCodes.ChannelRefused, "Only an open channel can be transferred. This channel is opening, closing or closed.")
            ),
            _ when !chains.Contains(begin.ToChainId) => (
                null,
                new Refusal(
                    ErrorCodes.ChainNotConfigured,
                    $"Chain {begin.ToChainId} is not configured with an escrow on this peer. Add it to chains.json, and restart the peer."
                )
            ),
            _ when channel.ChainId == begin.ToChainId => (null, new Refusal(ErrorCodes.InvalidParams, $"The channel is already on chain {begin.ToChainId}.")),
            _ when channel.Deposit.MicroUnits <= channel.Accepted.MicroUnits => (
                null,
                new Refusal(ErrorCodes.ChannelRefused, "The channel's deposit is exhausted. Close the channel instead.")
            ),
            _ when Open.Any(transfer => transfer.Begun.ChannelKey == channel.ChannelKey) => (
                null,
                new Refusal(ErrorCodes.Conflict, "Another channel to this payee is being transferred. Wait for that transfer to finish.")
            ),
            _ when Open.Count() >= MaxConcurrentTransfers => (
                null,
                new Refusal(ErrorCodes.RateLimited, $"Too many channel transfers are in progress (maximum {MaxConcurrentTransfers}). Try again later.")
            ),
            _ => (new TransferEvents.Begun(begin.ChannelId, channel.ChannelKey, channel.ChainId, begin.ToChainId, now), null),
        };
    }

    /// <summary>
    /// Checks whether the transfer's current step is done, based on the state of this peer's channels with the payee. Returns the event that records the
    /// progress, or null if the step is not done yet.
    /// </summary>
    /// <param name="transfer">The transfer to evaluate.</param>
    /// <param name="channels">All channels with the transfer's channel key, including closed channels, with the current channel last.</param>
    public static ITransferEvent? Observe(Transfer transfer, IReadOnlyList<PayerChannelView> channels)
    {
        var id = transfer.Begun.ChannelId;
        switch (transfer.Step)
        {
            case TransferStep.Closing:
                return channels.FirstOrDefault(c => c.ChannelId == id) is { Phase: ChannelPhase.Closed } closed
                    ? Closed(transfer, closed.Refunded.MicroUnits)
                    : null;
            case TransferStep.Opening:
                return channels.LastOrDefault() switch
                {
                    null or { ChannelId: null } or { Opening: true } or { Phase: not ChannelPhase.Open } => null,
                    var last when last.ChannelId == id => null,

                    // While the transfer is in progress, only the transfer opens a channel on that chain with that deposit.
                    { OnChain: true } open when open.ChainId == transfer.Begun.ToChainId && open.Deposit.MicroUnits == transfer.MovedMicro =>
                        new TransferEvents.Opened(id, open.ChannelId.Value),
                    var other => new TransferEvents.Failed(
                        id,
                        $"Another channel to this payee, {other.ChannelId}, was opened during the transfer. The old channel's remaining deposit of "
                            + $"{transfer.Moved} was refunded on chain {transfer.Begun.FromChainId}. "
                            + $"Close the other channel, and open a new one on chain {transfer.Begun.ToChainId}."
                    ),
                };
            default:
                return null;
        }
    }

    private static ITransferEvent Closed(Transfer transfer, ulong refundedMicro) =>
        refundedMicro > 0
            ? new TransferEvents.Closed(transfer.Begun.ChannelId, refundedMicro)
            : new TransferEvents.Failed(transfer.Begun.ChannelId, "The channel was closed with no remaining deposit to transfer.");

    /// <summary>
    /// Handles a refused step. Returns the event that marks the transfer as failed, or null if the refusal is temporary and the step should be retried.
    /// </summary>
    public static ITransferEvent? Decide(Transfer transfer, Refusal refusal) =>
        refusal.Code switch
        {
            ErrorCodes.PeerUnreachable
            or ErrorCodes.Timeout
            or ErrorCodes.PaymentPending
            or ErrorCodes.JournalFailed
            or ErrorCodes.RateLimited
            or ErrorCodes.Conflict
            or ErrorCodes.Internal => null,
            _ when transfer.Step == TransferStep.Closing => new TransferEvents.Failed(
                transfer.Begun.ChannelId,
                $"The channel could not be closed and is unchanged: {refusal.Message}"
            ),
            _ => new TransferEvents.Failed(
                transfer.Begun.ChannelId,
                $"The new channel could not be opened. The old channel's remaining deposit of {transfer.Moved} was refunded to this peer's wallet on "
                    + $"chain {transfer.Begun.FromChainId}. Reason for the failure: {refusal.Message}"
            ),
        };

    public TransferState Apply(ITransferEvent evt) =>
        evt switch
        {
            TransferEvents.Begun e => this with { Transfers = Transfers.SetItem(e.ChannelId, new Transfer(e, TransferStep.Closing, 0, null, null)) },
            TransferEvents.Closed e => With(e.ChannelId, t => t with { Step = TransferStep.Opening, MovedMicro = e.RefundedMicro, Error = null }),
            TransferEvents.Opened e => With(e.ChannelId, t => t with { Step = TransferStep.Done, NewChannelId = e.NewChannelId, Error = null }),
            TransferEvents.Failed e => With(e.ChannelId, t => t with { Step = TransferStep.Failed, Error = e.Reason }),
            _ => throw new InvalidOperationException($"Unexpected event type {evt.GetType()} in the journal of channel transfers."),
        };

    /// <summary>Records the error that is delaying a transfer. The error is not persisted.</summary>
    public TransferState WithError(ChannelId channelId, string error) => With(channelId, t => t.IsFinished ? t : t with { Error = error });

    private TransferState With(ChannelId channelId, Func<Transfer, Transfer> change) =>
        this with
        {
            Transfers = Transfers.SetItem(channelId, change(Transfers[channelId])),
        };
}
