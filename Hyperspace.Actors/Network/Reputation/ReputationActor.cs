using Akka.Actor;
using Akka.Persistence;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>
/// The persistent actor that collects evidence about remote peers and uses it to update <see cref="CurrentTrust"/>. The evidence about a peer consists of
/// call results, received ratings, and how well its published outcomes match local observations. The actor also publishes this peer's ratings of paid
/// calls. There is one instance per process.
/// </summary>
internal sealed partial class ReputationActor : JournaledActor, IWithTimers
{
    private const int EventsPerSnapshot = 500;
    private const int MaxReplays = 4096;
    private const int MaxRatedPeers = 4096;
    private const int MaxCallsPerWrite = 128;
    private static readonly TimeSpan CallFlushInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan RatingWindow = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan ReplayInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan TrustUpdateDelay = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan TrustUpdateInterval = TimeSpan.FromMinutes(1);

    private readonly PeerIdentity _identity;
    private readonly HybridClock _clock;
    private readonly TimeProvider _time;
    private readonly CurrentTrust _currentTrust;
    private readonly PublicExchange _exchange;
    private readonly OutcomeLog _outcomes;
    private readonly KeyedRateLimiter<string> _autoRatingLimiter = new(1, MaxRatedPeers, RatingWindow);
    private readonly Dictionary<string, ReputationCommands.Replayed> _pendingReplays = new(StringComparer.Ordinal);
    private readonly List<ReputationCommands.CallCompleted> _pendingCalls = [];
    private readonly ShareMode _share;
    private readonly IPeerDirectory _directory;
    private readonly Action _onDirectoryChanged;
    private ReputationState _state;

    public ReputationActor(
        PeerIdentity identity,
        HybridClock clock,
        TimeProvider time,
        PeerOptions options,
        CurrentTrust current,
        IPeerDirectory directory,
        PublicExchange exchange,
        OutcomeLog outcomes
    )
        : base("reputation", Journals.Default)
    {
        _identity = identity;
        _clock = clock;
        _time = time;
        _currentTrust = current;
        _share = options.Share;
        _directory = directory;
        _exchange = exchange;
        _outcomes = outcomes;
        var self = Self;
        _onDirectoryChanged = () => self.Tell(TrustUpdateDue.Instance);
        var empty = ReputationState.Empty(identity.PeerId.ToString(), options.Learning.Confirmations, directory);
        _state = empty;

        Recover<ReputationEvent>(e =>
        {
            _state = _state.Apply(e);
            _strangerEntries += CountStrangerEntries(e);
        });
        Recover<SnapshotOffer>(offer => _state = ((ReputationSnapshot)offer.Snapshot).Restore(empty));
        Recover<RecoveryCompleted>(_ => OnRecoveryCompleted());

        Command<ReputationCommands.Replayed>(OnReplayed);
        Command<ReputationCommands.Predicted>(predicted =>
            PersistUpdate(_state.Decide(predicted with { Added = [.. predicted.Added.Take(MaxReplays)] }, _time.GetUtcNow()))
        );
        Command<ReplayDue>(due => ApplyReplay(due.Source));
        Command<ReputationCommands.CallCompleted>(OnCalled);
        Command<FlushCalls>(_ => PersistCalls(ActorRefs.Nobody, () => { }));
        CommandAfterCalls<ReputationCommands.Rate>(OnRate);
        CommandAfterCalls<ReputationCommands.Judged>(OnJudged);
        CommandAfterCalls<ReputationCommands.Get>(OnGet);
        CommandAfterCalls<ReputationCommands.GetReputations>(get =>
        {
            UpdateTrust();
            Sender.Tell(new PeerReputations([.. get.PeerIds.Select(GetReputation)]));
        });
        CommandAfterCalls<Flush>(_ => SaveDeferredEvidence(Sender));
        Command<SnapshotDue>(_ => SaveDeferredEvidence(ActorRefs.Nobody));
        Command<MergeRatings>(batch => OnRatings(batch.Records.Select(Ratings.ReadVerified), () => Sender.Tell(Akka.Done.Instance)));
        Command<RecordChanges>(OnRecordsChanged);
        Command<GetTrustedAuthors>(_ => OnGetTrustedAuthors());
        Command<Explain>(explain =>
        {
            UpdateTrust();
            Sender.Tell(ReputationExplainer.Explain(_state.WithJudgements(_outcomes), _currentTrust.Table, explain.PeerId, _time.GetUtcNow()));
        });
        Command<TrustUpdateDue>(_ =>
        {
            UpdateTrust();

            // A provider's own subscription connects its customers to each other.
            if (options.Profile == PeerProfile.Full)
            {
                exchange.Follow(Ratings.Kind, _state.Self);
            }
        });
    }

    /// <summary>The refusal that is returned while the journal is not writable.</summary>
    public static Refusal JournalFailed { get; } =
        new(ErrorCodes.JournalFailed, "Failed to persist the rating. Check the disk or the database, then try again.");

    public ITimerScheduler Timers { get; set; } = null!;

    protected override bool RetainsEvents => false;

    protected override object WriteFailedReply => JournalFailed;

    protected override void PostStop()
    {
        _directory.Changed -= _onDirectoryChanged;
        _storedRatings?.Dispose();
        _publicRatings?.Dispose();
        _currentTrust.RatingsReader = null;
        base.PostStop();
    }

    private PeerReputation GetReputation(string peerId)
    {
        var reputation = _currentTrust.Table.GetReputation(peerId);
        var isDistrusted = _state.GetEvidence(peerId).LieDetectedAt is not null && _currentTrust.GetEarnedWeight(peerId) == 0;
        return new PeerReputation(peerId, reputation, isDistrusted);
    }

    private void OnRecoveryCompleted()
    {
        UpdateTrust();
        Timers.StartPeriodicTimer(nameof(TrustUpdateInterval), TrustUpdateDue.Instance, TrustUpdateInterval);
        _directory.Changed += _onDirectoryChanged;
        StartExchange();
        Self.Tell(TrustUpdateDue.Instance);
    }

    /// <summary>
    /// Handles a report of how reliable other peers' published outcomes are. Reports are throttled separately for each kind of comparison. The first report is
    /// applied immediately. If more follow in quick succession, only the last one is applied, after a short delay.
    /// </summary>
    private void OnReplayed(ReputationCommands.Replayed command)
    {
        _pendingReplays[command.Source] = command with { Replays = [.. command.Replays.Take(MaxReplays)] };
        if (!Timers.IsTimerActive(command.Source))
        {
            ApplyReplay(command.Source);
        }
    }

    private void ApplyReplay(string source)
    {
        if (!_pendingReplays.Remove(source, out var command))
        {
            return;
        }

        Timers.StartSingleTimer(source, new ReplayDue(source), ReplayInterval);
        PersistUpdate(_state.Decide(command, _time.GetUtcNow()));
    }

    private void PersistUpdate(ReplaysUpdated? update)
    {
        if (update is not null)
        {
            var byStranger = update.Replays.ToLookup(replay => _state.IsStranger(replay.PeerId));
            PersistWithinQuota([.. byStranger.Select(replays => update with { Replays = [.. replays] })], UpdateTrust);
        }
    }

    /// <summary>Records a finished call. A first call and a failure are persisted immediately. Successes that follow quickly share a commit.</summary>
    private void OnCalled(ReputationCommands.CallCompleted command)
    {
        _pendingCalls.Add(command);
        if (!command.Ok || _pendingCalls.Count >= MaxCallsPerWrite || !Timers.IsTimerActive(FlushCalls.Instance))
        {
            PersistCalls(ActorRefs.Nobody, () => { });
        }
    }

    /// <summary>
    /// Registers a command handler that runs only after all buffered call results have been persisted. Use it for commands whose replies depend on those
    /// results.
    /// </summary>
    private void CommandAfterCalls<T>(Action<T> handler) => Command<T>(command => PersistCalls(Sender, () => handler(command)));

    private void PersistCalls(IActorRef replyTo, Action onPersisted)
    {
        var recorded = _state.Decide(_pendingCalls, _time.GetUtcNow());
        _pendingCalls.Clear();
        if (recorded.Count == 0)
        {
            onPersisted();
            return;
        }

        Timers.StartSingleTimer(FlushCalls.Instance, FlushCalls.Instance, CallFlushInterval);
        PersistAllFor(replyTo, recorded, Apply, () =>
        {
            ScheduleTrustUpdate();
            foreach (var calls in recorded.GroupBy(call => call.PeerId))
            {
                OnProviderUsed(calls.Key, calls);
                if (calls.Any(call => !call.Ok))
                {
                    CorrectPublicRating(calls.Key);
                }
            }

            onPersisted();
        });
    }

    private void OnProviderUsed(string provider, IEnumerable<CallRecorded> calls)
    {
        _exchange.Follow(Ratings.Kind, provider);
        _currentTrust.FetchRatingsAsync([provider]).LogFailure(Log, "fetch ratings");
        var counted = calls.Where(call => !call.IsTask && (!call.IsRejected || _state.GetEvidence(provider).ExcessRejections > 0));
        var shareable = counted.Where(call => call.Receipt is { } held && (_share != ShareMode.None || !held.Audience.IsPublic)).ToList();
        if (shareable.Count == 0 || !_autoRatingLimiter.TryTake(provider, shareable[0].At))
        {
            return;
        }

        if (shareable.Find(call => Ratings.IsAuthentic(call.Receipt!)) is { Receipt: { } receipt } rated)
        {
            TryPublishAsync(receipt, rated.Ok ? 1 : -1, _clock.Next(), RatingScope.Automatic).LogFailure(Log, "publish a rating");
        }
    }

    private void OnRate(ReputationCommands.Rate command)
    {
        var time = _clock.Next();
        var (events, receipts, refusal) = _state.Decide(command, Ratings.EncodeStamp(time), _time.GetUtcNow());
        if (refusal is not null)
        {
            Sender.Tell(refusal);
            return;
        }

        PersistAllFor(Sender, events, Apply, () =>
        {
            UpdateTrust();
            Task.WhenAll(receipts.Select(receipt => TryPublishAsync(receipt, command.Value, time, ReputationState.GetScope(command))))
                .PipeTo(Sender, success: shared => new PeersRated([.. events.Select(rating => rating.Ratee)], shared.Count(isShared => isShared)));
        });
    }

    private void OnJudged(ReputationCommands.Judged judged)
    {
        // A run's steps are the caller's claim, so only a provider that this peer has really called is affected.
        if (!_state.IsStranger(judged.PeerId) || _state.GetEvidence(judged.PeerId).Calls.Count == 0)
        {
            return;
        }

        if (judged.WrongAnswers == 0 && _state.GetEvidence(judged.PeerId).WrongRuns == 0)
        {
            Conclude();
            return;
        }

        var wrong = new AnswersJudgedWrong(judged.PeerId, judged.WrongAnswers, _time.GetUtcNow())
        {
            Audience = judged.Audience,
            SessionId = judged.SessionId?.Value,
        };
        PersistFor(ActorRefs.Nobody, wrong, persisted =>
        {
            Apply(persisted);
            UpdateTrust();
            Conclude();
        });

        void Conclude()
        {
            ScheduleTrustUpdate();
            if (judged.Audience.CircleId is not null || (judged.Audience.IsPublic && _share != ShareMode.None))
            {
                PublishExperience(judged.PeerId, judged.Audience, judged.IsCorrection);
            }

            CorrectPublicRating(judged.PeerId);
        }
    }

    // Otherwise a seller would keep the rating of its first answer, whatever came after it.
    private void CorrectPublicRating(string provider)
    {
        if (_share != ShareMode.None && _state.GetEvidence(provider).GetBalanceFor(Audience.Public) is { } balance && _published.Overstates(provider, balance))
        {
            PublishExperience(provider, Audience.Public);
        }
    }

    // The rating sums up all calls, so it changes less and less often, and a busy agent stays within the daily limit.
    private void PublishExperience(string provider, Audience audience, bool isCorrection = false)
    {
        var now = _time.GetUtcNow();
        var evidence = _state.WithJudgements(_outcomes).GetEvidence(provider);
        if (evidence.GetBalanceFor(audience) is not { } balance)
        {
            return;
        }

        var isDue = audience.IsPublic
            ? !_published.HasSimilar(provider, balance, now, isCorrection)
            : isCorrection || _autoRatingLimiter.TryTake($"{provider} {audience.CircleId} {Math.Sign(balance)}", now);
        if (!isDue || _state.FindRatable(provider, now) is not { Audience.IsPublic: true } receipt)
        {
            return;
        }

        // Members receive a public rating too, so a circle that knows more gets a later one.
        var informed = _directory.Circles.Select(circle => circle.Audience).Where(circle => evidence.ConfidentialFailures.ContainsKey(circle.Value));
        foreach (var recipients in audience.IsPublic ? informed.Prepend(audience) : [audience])
        {
            TryPublishAsync(receipt with { Audience = recipients }, evidence.GetBalanceFor(recipients) ?? balance, _clock.Next(), RatingScope.OfPeer)
                .LogFailure(Log, "publish a rating");
        }
    }

    private void OnRatings(IEnumerable<VerifiedRating?> ratings, Action onMerged)
    {
        var now = _time.GetUtcNow();
        var accepted = new List<RatingAccepted>();
        var state = _state;
        foreach (var verified in ratings.OfType<VerifiedRating>().Where(verified => verified.Rater != _state.Self))
        {
            if (state.Decide(verified, now) is { } evt)
            {
                accepted.Add(evt);
                state = state.Apply(evt);
            }
        }

        if (accepted.Count == 0)
        {
            onMerged();
            return;
        }

        PersistWithinQuota(accepted, () =>
        {
            ScheduleTrustUpdate();
            onMerged();
        });
    }

    private void Apply(ReputationEvent e)
    {
        _state = _state.Apply(e);
        SaveSnapshotEvery(EventsPerSnapshot, BeginSnapshot);
    }

    private void ScheduleTrustUpdate()
    {
        if (!Timers.IsTimerActive(nameof(TrustUpdateDue)))
        {
            Timers.StartSingleTimer(nameof(TrustUpdateDue), TrustUpdateDue.Instance, TrustUpdateDelay);
        }
    }

    private void UpdateTrust() => _currentTrust.Update(TrustTable.From(_state.WithJudgements(_outcomes), _time.GetUtcNow()));

    /// <summary>Persists the pending calls and the evidence that is held only in memory. The reply is <see cref="Akka.Done"/>.</summary>
    public sealed record Flush;

    /// <summary>Merges valid public ratings. The reply is <see cref="Akka.Done"/>.</summary>
    public sealed record MergeRatings(IReadOnlyList<SignedEnvelope> Records);

    private sealed record ReplayDue(string Source);

    private sealed record FlushCalls
    {
        public static readonly FlushCalls Instance = new();
    }

    private sealed record TrustUpdateDue
    {
        public static readonly TrustUpdateDue Instance = new();
    }
}
