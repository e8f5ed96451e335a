using Akka.Actor;
using Akka.Event;
using Akka.Persistence;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Wallet;

/// <summary>Sends tokens from this peer's wallet. A transfer is persisted before it is signed, and is retried across restarts until it finishes.</summary>
internal sealed class TokenTransferActor : JournaledActor, IWithTimers
{
    /// <summary>The persistence ID.</summary>
    public const string Id = "token-transfers";

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxSubmitBackoff = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan MaxNoticeBackoff = TimeSpan.FromMinutes(5);

    private readonly TokenSender _sender;
    private readonly DebtPayer _debts;
    private readonly CancellationTokenSource _stopped = new();
    private readonly HashSet<string> _busy = [];
    private TokenTransferState _state = TokenTransferState.Empty;

    public TokenTransferActor(TokenSender sender, DebtPayer debts)
        : base(Id, Journals.Payments)
    {
        _sender = sender;
        _debts = debts;
        Recover<SnapshotOffer>(offer => _state = (TokenTransferState)offer.Snapshot);
        Recover<TokenTransfer>(transfer => _state = _state.Apply(transfer));
        Recover<RecoveryCompleted>(_ => RetryAll(PollInterval));
        Command<TokenTransferCommands.Send>(OnSend);
        Command<TokenTransferCommands.Forward>(forward => Begin(forward.Order, isManual: false));
        Command<TokenTransferCommands.List>(OnList);
        Command<TokenTransferCommands.GetDebts>(get =>
        {
            RetryAll(TimeSpan.Zero);
            _debts.ListAsync(get.Creditor, _state, _stopped.Token).PipeTo(Self, Sender, failure: e => new QueryFailed(e));
        });
        Command<DebtList>(list => Sender.Tell(list));
        Command<Rejected>(rejected => Refuse(rejected.Order, rejected.Refusal));
        Command<QueryFailed>(OnQueryFailed);
        Command<Prepared>(OnPrepared);
        Command<Advance>(OnAdvance);
        Command<Advanced>(OnAdvanced);
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object WriteFailedReply => JournalRefusals.Payments;

    protected override void PostStop()
    {
        _stopped.Cancel();
        _stopped.Dispose();
        base.PostStop();
    }

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);
        RetryAll(MaxSubmitBackoff);
    }

    private void OnList(TokenTransferCommands.List list)
    {
        var matching = _state.Transfers.Where(transfer => list.Id is null || transfer.Order.Id == list.Id);
        Sender.Tell(new TokenTransferList([.. matching.Select(transfer => transfer.ToView())]));
    }

    private void OnSend(TokenTransferCommands.Send send)
    {
        if (TransferApproval.IsValid(send.Order, send.Approval, _sender.Address.Span))
        {
            Begin(send.Order, isManual: true);
        }
        else
        {
            Sender.Tell(new Refusal(ErrorCodes.OperationDenied, "The transfer lacks a valid signature from the wallet key. Nothing was sent."));
        }
    }

    private void Begin(TransferOrder order, bool isManual)
    {
        var lastPayment = _state.FindLastPayment(order.Creditor);
        if (_state.Decide(order, lastPayment, isManual) is { } reply)
        {
            Sender.Tell(reply);
            return;
        }

        PrepareAsync(order, _stopped.Token)
            .PipeTo(
                Self,
                Sender,
                r => r.IsRefused ? new Rejected(order, r.Refusal) : new Prepared(r.Value, lastPayment, isManual),
                e => new QueryFailed(e, order)
            );
    }

    private async Task<Reply<TokenTransfer>> PrepareAsync(TransferOrder order, CancellationToken cancellationToken)
    {
        var prepared = await _sender.PrepareAsync(order, cancellationToken);
        if (prepared.IsRefused || order.Creditor is null)
        {
            return prepared;
        }

        return await _debts.PrepareAsync(prepared.Value, order.Creditor, cancellationToken);
    }

    private void OnQueryFailed(QueryFailed failed) => Refuse(failed.Order, new(ErrorCodes.PeerUnreachable, $"Nothing was sent. {Describe(failed.Cause)}"));

    // A concurrent command may have started the same transfer meanwhile.
    private void Refuse(TransferOrder? order, Refusal refusal) =>
        Sender.Tell(order is not null && _state.Decide(order, null) is TokenTransferView known ? known : (object)refusal);

    private void OnPrepared(Prepared prepared)
    {
        if (_state.Decide(prepared.Transfer.Order, prepared.LastPayment, prepared.IsManual) is { } reply)
        {
            Sender.Tell(reply);
            return;
        }

        Persist(prepared.Transfer, transfer =>
        {
            OnPersisted(transfer);
            Sender.Tell(transfer.ToView());
        });
    }

    private void OnPersisted(TokenTransfer transfer)
    {
        _state = _state.Apply(transfer);
        FaultPoints.Hit(transfer.Status == TokenTransferStatus.Pending ? "wallet.begun" : "wallet.advanced");
        Self.Tell(new Advance(transfer.Order.Id));
    }

    private void OnAdvance(Advance advance)
    {
        if (_state.Find(advance.TransferId) is not { IsFinished: false } transfer)
        {
            return;
        }

        if (_busy.Add(advance.TransferId))
        {
            AdvanceAsync(transfer, _stopped.Token)
                .PipeTo(
                    Self,
                    success: next => new Advanced(advance, transfer.Status, next, null),
                    failure: e => new Advanced(advance, transfer.Status, transfer, e)
                );
        }
    }

    private async Task<TokenTransfer> AdvanceAsync(TokenTransfer transfer, CancellationToken cancellationToken)
    {
        if (transfer.Status == TokenTransferStatus.Confirmed)
        {
            return await _debts.NotifyAsync(transfer, cancellationToken);
        }

        // The debt is reduced before the status changes, so a crash between the two writes repeats this step.
        var next = await _sender.AdvanceAsync(transfer, cancellationToken);
        if (next is { Status: TokenTransferStatus.Confirmed, Order.Creditor: { } creditor })
        {
            await _debts.RecordAsync(next, creditor);
            FaultPoints.Hit("debt.paid");
        }

        return next;
    }

    private void OnAdvanced(Advanced result)
    {
        var (id, backoff) = result.Step;
        _busy.Remove(id);

        // The result of a step from before a restart of the actor can be out of date.
        if (_state.Find(id)?.Status != result.From)
        {
            Self.Tell(result.Step);
            return;
        }

        var next = result.Failure is null ? result.Next : result.Next with { Error = Describe(result.Failure) };
        if (next.Status != result.From)
        {
            PersistFor(ActorRefs.Nobody, next, OnPersisted);
            return;
        }

        if (next.ReportedHash != _state.Find(id)!.ReportedHash)
        {
            PersistFor(ActorRefs.Nobody, next with { Error = null }, _ =>
            {
                Repeat(next, backoff);
                FaultPoints.Hit("wallet.reported");
            });
            return;
        }

        Repeat(next, backoff);
    }

    private void Repeat(TokenTransfer next, TimeSpan backoff)
    {
        var id = next.Order.Id;
        _state = _state.Apply(next);
        var max = next switch
        {
            { Error: null } => PollInterval,
            { Status: TokenTransferStatus.Pending } => MaxSubmitBackoff,
            _ => MaxNoticeBackoff,
        };
        var delay = ExponentialBackoff.GetNext(backoff, max, initial: PollInterval);
        Timers.StartSingleTimer(id, new Advance(id, delay), delay);
    }

    private void RetryAll(TimeSpan delay)
    {
        foreach (var transfer in _state.Unfinished)
        {
            Timers.StartSingleTimer(transfer.Order.Id, new Advance(transfer.Order.Id), delay);
        }
    }

    private string Describe(Exception cause)
    {
        if (cause is IOException)
        {
            return cause.Message;
        }

        Log.Error(cause, "Failed to process a token transfer.");
        return "Internal error. See the peer's log for details.";
    }

    /// <summary>A validated transfer, with the payment to the same creditor that was the latest when validation began.</summary>
    internal sealed record Prepared(TokenTransfer Transfer, TokenTransfer? LastPayment, bool IsManual);

    private sealed record Rejected(TransferOrder Order, Refusal Refusal);

    private sealed record QueryFailed(Exception Cause, TransferOrder? Order = null);

    private sealed record Advance(string TransferId, TimeSpan Backoff = default);

    private sealed record Advanced(Advance Step, TokenTransferStatus From, TokenTransfer Next, Exception? Failure);
}
