using Akka.Actor;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Increases the deposit.</content>
internal sealed partial class PayerChannelActor
{
    private readonly List<IActorRef> _topUpWaiters = [];
    private bool _isCallingTopUp;

    private void RegisterTopUpHandlers()
    {
        Command(AfterReconciliation<PayerChannelCommands.TopUp>(TopUp));
        Command<TopUpReplied>(OnTopUp);
        Command<RetryTopUp>(_ => ResumeTopUp());
    }

    private void TopUp(PayerChannelCommands.TopUp topUp)
    {
        var (begun, refusal) = State.Decide(topUp);
        if (refusal is not null)
        {
            Sender.Tell(refusal);
        }
        else if (begun is null && State.ToppingUpMicro == 0)
        {
            CommitAndReply(null, State.ToView());
        }
        else
        {
            var sender = Sender;
            _topUpWaiters.Add(sender);
            Commit(begun is not null && State.Funded ? begun with { ValidBefore = NewDepositExpiry } : begun, ResumeTopUp, refused =>
            {
                _topUpWaiters.Remove(sender);
                sender.Tell(refused);
            });
        }
    }

    private void ResumeTopUp()
    {
        if (State is { ToppingUpMicro: > 0, Terms: { } terms } && !_isCallingTopUp)
        {
            _isCallingTopUp = true;
            var id = ChannelIds.ToId(ChannelIds.Compute(terms));
            CallTopUpAsync(State.Payee, terms, State)
                .PipeTo(Self, success: response => response with { ChannelId = id }, failure: e => new TopUpReplied(null, e.Message) { ChannelId = id });
        }
    }

    private async Task<TopUpReplied> CallTopUpAsync(string payee, ChannelTerms terms, PayerChannelState state)
    {
        var deposit = state.Funded ? await DepositAsync(state).ConfigureAwait(false) : null;
        if (deposit?.Refusal is not null)
        {
            return new TopUpReplied(null, null) { Deposit = deposit };
        }

        var (reply, failure) = await AnnounceDepositAsync(
                () => _payer.Payees.TopUpAsync(payee, ChannelIds.Compute(terms), state.ToppingUpMicro),
                response => state.Funded && response.RefusedCode == ErrorCodes.ChannelRefused
            )
            .ConfigureAwait(false);
        return new TopUpReplied(reply, failure) { Deposit = deposit };
    }

    private void OnTopUp(TopUpReplied response)
    {
        _isCallingTopUp = false;
        ChannelFaults.Hit(ChannelFaults.PayerTopUpAnswered);
        if (State.ToppingUpMicro > 0 && !State.IsOpenChannel(response.ChannelId))
        {
            // Reconciliation replaced the channel, and the pending top-up now applies to the new channel.
            ResumeTopUp();
            return;
        }

        if (State.ToppingUpMicro == 0)
        {
            // Reconciliation completed the top-up in the meantime.
            ReplyToTopUp(State.ToView());
            return;
        }

        if (response.Reply?.Standing is { Known: true } standing && standing.DepositMicro >= State.ToppingUpMicro)
        {
            EndTopUp(new PayerChannelEvents.TopUpEnded(State.ToppingUpMicro, response.Deposit?.TransactionHash), null);
        }
        else if (response.Deposit is { } deposit)
        {
            OnEscrowTopUpFailed(response, deposit);
        }
        else if (response.Reply is { } refused)
        {
            EndTopUp(
                new PayerChannelEvents.TopUpEnded(State.DepositMicro),
                new Refusal(ErrorCodes.ChannelRefused, $"The payee refused to increase the deposit: {Truncate(refused.RefusedMessage)}")
            );
        }
        else
        {
            // The payee may have applied the top-up, so retry until the payee confirms or rejects it.
            ReplyToTopUp(
                new Refusal(
                    ErrorCodes.PeerUnreachable,
                    $"Could not reach the payee to increase the deposit. The request will be retried automatically. {response.Failure}"
                )
            );
            ScheduleRetry(new RetryTopUp());
        }
    }

    private void OnEscrowTopUpFailed(TopUpReplied response, EscrowResult deposit)
    {
        var refusal = deposit.Refusal ?? Unacknowledged(response.Reply?.RefusedMessage, response.Failure);
        if (deposit.IsFailed)
        {
            PauseDeposits(refusal);
            EndTopUp(new PayerChannelEvents.TopUpEnded(State.DepositMicro), refusal);
        }
        else if (deposit.Refusal is null && (response.Reply?.RefusedCode == ErrorCodes.ChannelNotFound || State.IsIdleFor(PayeeTimeout, Now)))
        {
            EndTopUp(State.DecideUnacknowledged(deposit.TransactionHash), refusal);
        }
        else
        {
            SetProblem($"The top-up of the channel to {State.Payee} is not complete. {refusal.Message}");
            ReplyToTopUp(refusal);
            ScheduleRetry(new RetryTopUp());
        }
    }

    private void EndTopUp(object ended, Refusal? refusal)
    {
        _retryAfter = TimeSpan.Zero;
        Commit(
            ended,
            () =>
            {
                ReplyToTopUp(refusal ?? (object)State.ToView());
                ProcessQueue();
                ResumeClosing();
            },
            ReplyToTopUp
        );
    }

    private void ReplyToTopUp(object outcome)
    {
        ReplyToAll(_topUpWaiters, outcome);
        CompleteAutoTopUp(outcome);
    }

    private sealed record TopUpReplied(ChannelReply? Reply, string? Failure)
    {
        public ChannelId? ChannelId { get; init; }

        public EscrowResult? Deposit { get; init; }
    }

    private sealed record RetryTopUp : INotInfluenceReceiveTimeout;
}
