using Akka.Actor;
using Akka.Event;
using Akka.Persistence;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>
/// Submits this peer's blockchain transactions. A single instance handles the peer's wallet on all configured chains. While a chain has pending transactions,
/// the actor repeatedly queries the chain's node, persists any changes and sends the transactions that are due. Chains are polled independently, so a slow node
/// does not delay the other chains.
/// </summary>
internal sealed class ChainActor : JournaledActor, IWithTimers
{
    private const int MaxWaiters = 1000;

    // Gas can take days to arrive, and public nodes limit the request rate.
    private const int GasPollFactor = 8;
    private static readonly TimeSpan MaxAwaitTimeout = TimeSpan.FromHours(1);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan RoundTimeout = TimeSpan.FromMinutes(2);

    // The error messages that nodes return for a transaction that is already in the mempool or was already mined.
    private static readonly string[] AlreadyKnownErrors = ["already known", "known transaction", "already imported", "already in mempool", "nonce too low"];

    private readonly IChains _chains;
    private readonly IEvmNodes _nodes;
    private readonly IWallet _wallet;
    private readonly ChainPollingOptions _polling;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _stopped = new();
    private readonly HashSet<ulong> _busy = [];
    private readonly Dictionary<ulong, int> _failures = [];
    private readonly Dictionary<long, Waiter> _waiters = [];
    private long _lastWaiterId;
    private ChainState _state = new();

    public ChainActor(IChains chains, IEvmNodes nodes, IWallet wallet, ChainPollingOptions polling, TimeProvider time)
        : base("chain-transactions", Journals.Payments)
    {
        _chains = chains;
        _nodes = nodes;
        _wallet = wallet;
        _polling = polling;
        _time = time;
        Recover<SnapshotOffer>(offer => _state = (ChainState)offer.Snapshot);
        Recover<ChainEvent>(evt => _state = _state.Apply(evt));
        Recover<RecoveryCompleted>(_ => Resume());
        Command<ChainCommands.Submit>(OnSubmit);
        Command<ChainCommands.Get>(get => Sender.Tell((object?)_state.Find(get.IntentId)?.ToView() ?? IntentNotFound(get.IntentId)));
        Command<ChainCommands.Await>(OnAwait);
        Command<AwaitTimedOut>(OnAwaitTimedOut);
        Command<CheckChain>(check => StartRound(check.ChainId));
        Command<ChainChecked>(OnChainChecked);
        Command<Sent>(OnSent);
        Command<RoundFailed>(OnRoundFailed);
        Command<ChainsChanged>(_ => Resume());
        Context.System.EventStream.Subscribe(Self, typeof(ChainsChanged));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object WriteFailedReply => JournalRefusals.Payments;

    protected override void PostStop()
    {
        _stopped.Cancel();
        _stopped.Dispose();
        foreach (var waiting in _waiters.Values)
        {
            waiting.ReplyTo.Tell(_state.Find(waiting.IntentId)!.ToView());
        }

        base.PostStop();
    }

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);

        // The decision was not persisted, so the next round decides again.
        foreach (var chainId in _busy)
        {
            Schedule(chainId, MaxBackoff);
        }

        _busy.Clear();
    }

    private void OnSubmit(ChainCommands.Submit submit)
    {
        var (evt, refusal) = _state.Decide(submit, _chains, _time.GetUtcNow());
        if (evt is null)
        {
            Sender.Tell((object?)refusal ?? _state.Find(submit.IntentId)!.ToView());
            return;
        }

        Persist(evt, submitted =>
        {
            _state = _state.Apply(submitted);
            FaultPoints.Hit("chain.submitted");
            Sender.Tell(_state.Find(submitted.IntentId)!.ToView());
            StartRound(submitted.ChainId);
        });
    }

    private void OnAwait(ChainCommands.Await wait)
    {
        if (_state.Find(wait.IntentId) is not { } intent)
        {
            Sender.Tell(IntentNotFound(wait.IntentId));
        }
        else if (wait.Timeout <= TimeSpan.Zero || wait.Timeout > MaxAwaitTimeout)
        {
            Sender.Tell(
                new Refusal(
                    ErrorCodes.InvalidParams,
                    $"The transaction wait timeout must be greater than zero and at most {MaxAwaitTimeout.TotalMinutes} minutes."
                )
            );
        }
        else if (intent.IsFinal)
        {
            Sender.Tell(intent.ToView());
        }
        else if (_waiters.Count >= MaxWaiters)
        {
            Sender.Tell(new Refusal(ErrorCodes.RateLimited, "Too many callers are waiting for transactions. Try again later."));
        }
        else
        {
            var id = ++_lastWaiterId;
            _waiters[id] = new Waiter(wait.IntentId, Sender);
            var timedOut = new AwaitTimedOut(id);
            Timers.StartSingleTimer(key: timedOut, timedOut, wait.Timeout);
        }
    }

    private void OnAwaitTimedOut(AwaitTimedOut timedOut)
    {
        if (_waiters.Remove(timedOut.Id, out var waiting))
        {
            waiting.ReplyTo.Tell(_state.Find(waiting.IntentId)!.ToView());
        }
    }

    private void Resume()
    {
        foreach (var chainId in _state.Open.Select(id => _state.Intents[id].TransactionRequest.ChainId).Distinct())
        {
            if (_nodes.FindNode(chainId) is null)
            {
                Log.Warning(
                    "Chain {0} has pending transactions but is no longer configured. The transactions will resume when the chain is configured again.",
                    chainId
                );
            }

            Self.Tell(new CheckChain(chainId));
        }
    }

    private void StartRound(ulong chainId)
    {
        if (_busy.Contains(chainId) || _state.CreateQuery(chainId) is not { } query || _nodes.FindNode(chainId) is not { } node)
        {
            return;
        }

        _busy.Add(chainId);
        Timers.Cancel(new CheckChain(chainId));
        QueryAsync(node, query).PipeTo(Self, failure: e => new RoundFailed(chainId, e));
    }

    private async Task<ChainChecked> QueryAsync(IEvmNode node, ChainQuery query)
    {
        using var timeout = new TimedCancellation(RoundTimeout, _time, _stopped.Token);
        return new ChainChecked(query, await ChainQueries.ExecuteAsync(node, _wallet.Address, query, timeout.Token));
    }

    private void OnChainChecked(ChainChecked result)
    {
        var chainId = result.Query.ChainId;
        var decision = _state.Decide(result.Query, result.Result, _chains.Find(chainId)!.Options, _wallet, _polling, _time.GetUtcNow());
        _state = decision.State;
        _failures.Remove(chainId);
        if (decision.Events.Count == 0)
        {
            Send(chainId, decision);
            return;
        }

        void ApplyEvent(ChainEvent evt)
        {
            _state = _state.Apply(evt);
            ReplyToWaiters(evt.IntentId);
        }

        PersistAllFor(ActorRefs.Nobody, decision.Events, ApplyEvent, () =>
        {
            FaultPoints.Hit("chain.decided");
            Send(chainId, decision);
        });
    }

    private void Send(ulong chainId, ChainDecision decision)
    {
        var transactions = decision.Send.Select(id => (id, _state.Intents[id].Signed[^1].Raw)).ToList();
        SendAsync(_nodes.FindNode(chainId)!, chainId, transactions, decision.Events.Count > 0).PipeTo(Self, failure: e => new RoundFailed(chainId, e));
    }

    private async Task<Sent> SendAsync(
        IEvmNode node,
        ulong chainId,
        IReadOnlyList<(string Id, ReadOnlyMemory<byte> Raw)> transactions,
        bool continueImmediately
    )
    {
        using var timeout = new TimedCancellation(RoundTimeout, _time, _stopped.Token);
        var sent = new List<(string, string?)>();
        foreach (var (id, raw) in transactions)
        {
            string? problem = null;
            try
            {
                await node.SendRawTransactionAsync(raw, timeout.Token);
            }
            catch (EvmRpcException e) when (IsAlreadyKnown(e))
            {
                // The next poll determines the transaction's outcome.
            }
            catch (IOException e)
            {
                problem = e.Message.Contains("insufficient funds", StringComparison.OrdinalIgnoreCase)
                    ? GasFunds.Describe(_wallet.Address.Span, chainId)
                    : e.Message;
            }

            sent.Add((id, problem));
            FaultPoints.Hit("chain.sent");
        }

        return new Sent(chainId, sent, continueImmediately);
    }

    private void OnSent(Sent sent)
    {
        foreach (var (id, problem) in sent.Transactions)
        {
            _state = _state.MarkSent(id, _time.GetUtcNow(), problem);
            if (problem is not null)
            {
                Log.Warning("Failed to send the transaction with intent ID {0}; will retry: {1}", id, problem);
            }
        }

        _busy.Remove(sent.ChainId);
        if (sent.Continue)
        {
            StartRound(sent.ChainId);
        }
        else
        {
            var isWaitingForGas = _state.CreateQuery(sent.ChainId) is { InFlight: [], Next: { } next } && GasFunds.IsShortage(next.Error);
            Schedule(sent.ChainId, _polling.PollInterval * (isWaitingForGas ? GasPollFactor : 1));
        }
    }

    private void OnRoundFailed(RoundFailed failed)
    {
        _busy.Remove(failed.ChainId);
        if (failed.Cause is not IOException and not OperationCanceledException)
        {
            Log.Error(failed.Cause, "Failed to poll chain {0}", failed.ChainId);
        }

        var problem = failed.Cause switch
        {
            IOException => failed.Cause.Message,
            OperationCanceledException => $"The node of chain {failed.ChainId} did not respond in time.",
            _ => "The chain could not be queried. See the log for details.",
        };
        _state = _state.WithError(failed.ChainId, problem);
        var failures = _failures.GetValueOrDefault(failed.ChainId) + 1;
        _failures[failed.ChainId] = failures;
        if (failures == 1)
        {
            Log.Warning("{0} Pending transactions will be retried.", problem);
        }

        Schedule(failed.ChainId, ExponentialBackoff.GetDelay(_polling.PollInterval, Math.Min(failures, 10), MaxBackoff));
    }

    private void Schedule(ulong chainId, TimeSpan delay)
    {
        if (_state.CreateQuery(chainId) is not null)
        {
            var check = new CheckChain(chainId);
            Timers.StartSingleTimer(key: check, check, delay);
        }
    }

    private void ReplyToWaiters(string intentId)
    {
        if (_state.Find(intentId) is not { IsFinal: true } intent)
        {
            return;
        }

        foreach (var (id, waiting) in _waiters.Where(w => w.Value.IntentId == intentId).ToList())
        {
            _waiters.Remove(id);
            Timers.Cancel(new AwaitTimedOut(id));
            waiting.ReplyTo.Tell(intent.ToView());
        }
    }

    private static bool IsAlreadyKnown(EvmRpcException e) =>
        AlreadyKnownErrors.Any(fragment => e.Message.Contains(fragment, StringComparison.OrdinalIgnoreCase));

    private static Refusal IntentNotFound(string intentId) => new(ErrorCodes.NotFound, $"No transaction was submitted with intent ID '{intentId}'.");

    private sealed record Waiter(string IntentId, IActorRef ReplyTo);

    private sealed record AwaitTimedOut(long Id);

    private sealed record CheckChain(ulong ChainId);

    private sealed record ChainChecked(ChainQuery Query, ChainQueryResult Result);

    private sealed record Sent(ulong ChainId, IReadOnlyList<(string Id, string? Problem)> Transactions, bool Continue);

    private sealed record RoundFailed(ulong ChainId, Exception Cause);
}
