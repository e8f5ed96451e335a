using Akka.Actor;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>
/// Opens the first channel to a payee with the vouchers themselves. The payee accepts such an opening only if this peer never had another channel to it, so
/// an accepted voucher also proves that there is nothing to reconcile. After any other outcome, the actor reconciles and opens the channel with a request.
/// </content>
internal sealed partial class PayerChannelActor
{
    // Vouchers with an opening whose calls are still running. Reconciliation waits for them, because its query would void them.
    private readonly HashSet<string> _runningOpenings = new(StringComparer.Ordinal);
    private FirstVoucherPhase _firstVoucher;

    private enum FirstVoucherPhase
    {
        Unlisted,
        Signing,
        Ended,
    }

    private void RegisterFirstVoucherHandlers()
    {
        Command<PayerListed>(_ =>
        {
            (_isOpening, _firstVoucher) = (false, _firstVoucher == FirstVoucherPhase.Ended ? FirstVoucherPhase.Ended : FirstVoucherPhase.Signing);
            ProcessQueue();
        });
        Command<PayerChannelCommands.ConfirmOpening>(confirm =>
        {
            if (State.InFlight.ContainsKey(confirm.RequestId))
            {
                ConfirmOpening(confirm.RequestId);
            }
        });
    }

    /// <summary>
    /// Signs vouchers for the queued payments and attaches the channel's open request to them. Returns false if the actor must first reconcile its records
    /// with the payee's.
    /// </summary>
    private bool TryOpenWithVouchers()
    {
        while (!_isOpening && _waiting.TryPeek(out var pay, out var sender))
        {
            if (
                _firstVoucher == FirstVoucherPhase.Ended
                || MayDeposit
                || (_firstVoucher == FirstVoucherPhase.Unlisted && State.Terms is not null)
                || State.DecideOpeningVoucher(pay, _payer.Identity.Wallet.Address.Span, _payer.NewSalt(), _payer.DepositMicro) is not (var proposed, { } issue)
            )
            {
                return false;
            }

            if (_firstVoucher == FirstVoucherPhase.Unlisted)
            {
                _isOpening = true;
                ListAsync(_registry.Get<ActorKeys.Channels>(), State.ChannelKey).PipeTo(Self, success: failed => failed ?? (IOpeningResult)new PayerListed());
                return true;
            }

            if (!_payer.Spending.TryTake(pay.Price.MicroUnits))
            {
                RefillSpending(pay);
                return true;
            }

            if (proposed is not null)
            {
                // Written together with the voucher.
                CommitDeferred(proposed);
            }

            _waiting.TryTake(out _, out _);
            _runningOpenings.Add(pay.RequestId);
            PersistAndReply(issue, pay, sender);
        }

        return _postponed.Count + _pendingQueries.Count == 0;
    }

    /// <summary>Marks the current channel as open, because the payee's response to a request shows that the payee opened it.</summary>
    private void ConfirmOpening(string requestId)
    {
        if (State.IsOpeningWithVouchers)
        {
            // Safe to defer: the voucher stays in flight until this event is persisted, so a restarted actor queries the payee.
            CommitDeferred(new PayerChannelEvents.Confirmed());
        }

        if (_runningOpenings.Contains(requestId))
        {
            _runningOpenings.Clear();
            _isReconciled = true;
            _payer.Reconciled.TryAdd(State.ChannelKey, true);
            ResumePostponed(credit: null);
        }
    }

    private void EndOpening(string requestId)
    {
        if (_runningOpenings.Remove(requestId))
        {
            _firstVoucher = FirstVoucherPhase.Ended;
        }
    }

    /// <summary>Returns the open request that is attached to the in-flight vouchers, or null if there is none.</summary>
    private OpenChannel? CreateOpening() =>
        State is { IsOpeningWithVouchers: true, InFlight.IsEmpty: false } ? new OpenChannel { Terms = State.Terms, Binding = _payer.Identity.Binding } : null;

    /// <summary>Adds the channel to the list of this peer's channels. Returns the failure, or null on success.</summary>
    private static async Task<OpenFailed?> ListAsync(IActorRef list, ChannelKey key)
    {
        try
        {
            return await list.AskAsync<object>(new ChannelListCommands.AddPayer(key), ChannelLimits.AskTimeout).ConfigureAwait(false) is Refusal unlisted
                ? new OpenFailed(unlisted, IsRefusedByPayee: false)
                : null;
        }
        catch (AskTimeoutException)
        {
            return new OpenFailed(
                new Refusal(ErrorCodes.Timeout, "This peer's service for tracking payment channels did not respond in time. Nothing was signed. Try again."),
                IsRefusedByPayee: false
            );
        }
    }

    private sealed record PayerListed : IOpeningResult;
}
