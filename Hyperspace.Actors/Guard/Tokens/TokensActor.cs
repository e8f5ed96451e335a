using Akka.Actor;
using Akka.Persistence;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Guard.Tokens;

/// <summary>
/// Persists the scoped tokens and their spending. A reservation is persisted before it is granted, so a crash can lose part of a limit but never exceed it.
/// </summary>
internal sealed class TokensActor : JournaledActor
{
    /// <summary>The actor's persistence ID.</summary>
    public const string Id = "inference-keys";

    /// <summary>The number of events between snapshots, for each such number of tokens. A snapshot deletes the earlier events.</summary>
    public const int SnapshotEvery = 200;

    private static readonly Amount WholeReservation = Amount.MicroUsdc(Amount.MaxMicroUnits);

    private readonly Action<TokensState, bool> _publish;
    private readonly Predicate<string> _mayClaim;
    private readonly ulong _dailyLimitMicro;
    private TokensState _state = TokensState.Empty;

    /// <summary>Creates the actor.</summary>
    /// <param name="publish">Receives the state after recovery and after each change, before the reply is sent, and whether a lifetime changed.</param>
    /// <param name="mayClaim">Returns whether a payee might claim a voucher, on a chain or as a debt, after it has rejected or refunded that voucher.</param>
    /// <param name="dailyLimitMicro">The peer's daily limit, which the tenants share.</param>
    public TokensActor(Action<TokensState, bool> publish, Predicate<string> mayClaim, ulong dailyLimitMicro)
        : base(Id, Journals.Default)
    {
        _publish = publish;
        _mayClaim = mayClaim;
        _dailyLimitMicro = dailyLimitMicro;
        Recover<SnapshotOffer>(offer => _state = (TokensState)offer.Snapshot);
        Recover<ScopedToken>(token => _state = _state.Apply(token));
        Recover<RecoveryCompleted>(_ => publish(_state, true));
        Command<ScopedTokenCommand>(Handle);
    }

    /// <summary>The reply while the journal is unavailable.</summary>
    public static Refusal JournalFailed { get; } =
        new(ErrorCodes.JournalFailed, "The tokens could not be read or written. Check the data directory's disk or the database, then retry.");

    protected override bool RetainsEvents => false;

    protected override object WriteFailedReply => JournalFailed;

    private void Handle(ScopedTokenCommand command)
    {
        var replyTo = command is ScopedTokenCommand.Commit or ScopedTokenCommand.Refund ? ActorRefs.Nobody : Sender;
        var today = DateOnly.FromDateTime(Context.System.GetClock().GetUtcNow().UtcDateTime);
        var decision = _state.Decide(KeepClaimable(command), new(today.DayNumber, _dailyLimitMicro));
        if (decision.IsRefused)
        {
            replyTo.Tell(decision.Refusal);
        }
        else if (_state.MustPersist(decision.Value))
        {
            PersistFor(replyTo, decision.Value, token =>
            {
                Apply(command, token, replyTo);
                SaveSnapshotEvery(SnapshotEvery * (1 + (_state.Tokens.Count / SnapshotEvery)), () => _state);
            });
        }
        else
        {
            Apply(command, decision.Value, replyTo);
        }
    }

    // Otherwise, a token's holder could pay its own sellers, have them report refunds, and spend the limit again.
    private ScopedTokenCommand KeepClaimable(ScopedTokenCommand command) =>
        command switch
        {
            ScopedTokenCommand.Commit { Channel: { } channel } commit when _mayClaim(channel.PayeePeerId) => commit with { Cost = WholeReservation },
            ScopedTokenCommand.Refund refund when _mayClaim(refund.Channel.PayeePeerId) => refund with { Amount = Amount.MicroUsdc(0) },
            _ => command,
        };

    private void Apply(ScopedTokenCommand command, ScopedToken token, IActorRef replyTo)
    {
        _state = _state.Apply(token);
        _publish(_state, command is ScopedTokenCommand.Revoke or ScopedTokenCommand.Update);
        object reply = command is ScopedTokenCommand.Reserve reserve ? new LimitReserved(reserve.RequestId) : token;
        if (replyTo.IsNobody() || command is ScopedTokenCommand.Reserve { Total.IsZero: true })
        {
            replyTo.Tell(reply);
            return;
        }

        // The actor continues meanwhile, so that concurrent requests share a sync.
        JournalSync.RunAsync(Context.System).PipeTo(replyTo, Self, failure => failure ?? reply);
    }
}
