using Akka.Actor;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>
/// Forwards earnings to the payout address. Our own escrow pays only the wallet. Each transfer is persisted first and has its own ID, so it runs exactly once.
/// </content>
internal sealed partial class PayeeChannelActor
{
    private static readonly TimeSpan PayoutWait = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan PayoutPollInterval = TimeSpan.FromSeconds(1);
    private bool _isForwarding;

    private void RegisterPayoutHandlers()
    {
        Command<RetryPayout>(_ => ForwardEarnings());
        Command<PayoutResult>(OnPayoutResult);
    }

    private string? FindPayoutAddress() =>
        _payee.Escrows.Find(State.Terms!)?.Chain.PayoutAddress is { } payout && !payout.Span.SequenceEqual(State.Terms!.Payee.Span)
            ? Hex.Encode(payout.Span)
            : null;

    private void ForwardEarnings()
    {
        if (_isForwarding || State.Escrow.PayoutDueMicro == 0)
        {
            return;
        }

        _isForwarding = true;
        var (self, due) = (Self, State.Escrow.PayoutDueMicro);
        if (State.Escrow.Payout is not null)
        {
            Commit(null, () => SendPayout(self), _ => { });
        }
        else if (FindPayoutAddress() is { } to)
        {
            Commit(new PayeeChannelEvents.PayoutBegun(due, to), () => SendPayout(self), _ => { });
        }
        else
        {
            // If the owner has removed the payout address, the earnings stay in the wallet.
            var missing = _payee.Escrows.Find(State.Terms!) is null ? Escrows.NotConfigured(State.Terms!).Refusal : null;
            self.Tell(new PayoutResult(missing is null ? due : null, missing?.Message));
        }
    }

    private void SendPayout(IActorRef self)
    {
        var (payout, id) = (State.Escrow.Payout!, State.ChannelId);
        var order = new TransferOrder($"payout-{id}-{State.Escrow.Payouts}", State.Terms!.ChainId, Hex.Checksummed(Hex.Parse(payout.To)), payout.AmountMicro);
        ForwardAsync(order)
            .PipeTo(
                self,
                success: reply =>
                    reply.Value switch
                    {
                        { Status: TokenTransferStatus.Confirmed } => new PayoutResult(payout.AmountMicro, null),
                        { Status: TokenTransferStatus.Failed } failed => new PayoutResult(0, failed.Error),
                        null when reply.Refusal?.Code == ErrorCodes.AlreadyServed => new PayoutResult(payout.AmountMicro, null),
                        _ => new PayoutResult(null, reply.Refusal?.Message ?? reply.Value?.Error),
                    },
                failure: e => new PayoutResult(null, e.Message)
            );
    }

    private async Task<Reply<TokenTransferView>> ForwardAsync(TransferOrder order) =>
        _registry.TryGet<ActorKeys.TokenTransfers>(out var transfers)
            ? await transfers.AskEntityAsync<TokenTransferView>(new TokenTransferCommands.Forward(order), PayoutWait).ConfigureAwait(false)
            : new Refusal(ErrorCodes.Timeout, "The peer is still starting.");

    private void OnPayoutResult(PayoutResult result)
    {
        _isForwarding = false;
        UpdateTransientState(state => state with { Escrow = state.Escrow with { PayoutError = result.Error } });
        if (result.EndedMicro is { } ended)
        {
            ChannelFaults.Hit(ChannelFaults.PayeePayoutSubmitted);
            Commit(new PayeeChannelEvents.PayoutEnded(ended), ReleaseCredit, _ => { });
        }

        if (result.EndedMicro > 0)
        {
            ForwardEarnings();
        }
        else
        {
            // Each failed transfer adds journal events and can cost gas.
            Timers.StartSingleTimer(
                nameof(RetryPayout),
                new RetryPayout(),
                result.EndedMicro is not null ? ChannelLimits.PayoutRetryDelay
                    : result.Error is null ? PayoutPollInterval
                    : ChannelLimits.CloseRetryDelay
            );
        }
    }

    private sealed record RetryPayout : INotInfluenceReceiveTimeout;

    /// <summary>The result of a transfer to the payout address. The amount is the part that is no longer due, or null if the transfer is pending.</summary>
    private sealed record PayoutResult(ulong? EndedMicro, string? Error);
}
