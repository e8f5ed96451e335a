using System.Security.Cryptography;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Reputation;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Matrix;

/// <summary>
/// Searches all capabilities (such as tools) known to this peer, and improves their ranking based on which uses succeeded. Changes are persisted to
/// <c>matrix.db</c> before the actor replies or publishes. Changes that arrive while a commit is pending are included in that commit. This actor supplies data
/// to its child <see cref="AuthorComparisonActor"/>.
/// </summary>
internal sealed partial class MatrixActor : HandlerActor, IWithTimers
{
    private static readonly TimeSpan ExpiryInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan FullWarningInterval = TimeSpan.FromMinutes(10);

    private readonly MatrixServices _services;
    private readonly string _localPeerId;
    private readonly MatrixState _state;
    private readonly GroupCommit _commits;
    private readonly IActorRef _comparison;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly Action _onDirectoryChanged;
    private IDisposable[] _subscriptions = [];
    private DateTimeOffset _lastFullWarning = DateTimeOffset.MinValue;

    /// <summary>Opens the matrix store and starts the child actors.</summary>
    public MatrixActor(MatrixServices services, IReadOnlyActorRegistry registry)
    {
        _services = services;
        _localPeerId = services.Identity.PeerId.ToString();
        var store = new MatrixStore(services.DataDirectory, services.RowWriterFactory) { Vectors = services.Vectors };
        try
        {
            _state = new MatrixState(store, _localPeerId, services.Trust, directory: services.Directory) { CanWrite = services.Exchange.Records.CanWrite };
        }
        catch
        {
            // PostStop does not run if the constructor throws, and the next instance needs the file lock.
            store.Dispose();
            throw;
        }

        var self = Self;
        _onDirectoryChanged = () => self.Tell(new DirectoryChanged());
        _commits = new GroupCommit(store, () => self.Tell(new CommitDue()), WriteFailedRefusal);

        _comparison = Context.ActorOf(ActorProps.Create(() => new AuthorComparisonActor(self, registry, services)), "author-comparison");

        Receive<MatrixCommands.Search>(search =>
        {
            if (MatrixValidation.Validate(search) is { } refusal)
            {
                Sender.Tell(refusal);
            }
            else
            {
                ReplyWithEmbedding(search.Query, search);
            }
        });
        Receive<MatrixMessages.SearchForPeer>(OnSearchForPeer);
        Receive<MatrixMessages.Score>(score => ReplyWithEmbedding(score.Query, score));
        Receive<MatrixMessages.GetDigest>(_ => Sender.Tell(new MatrixMessages.Digest(SHA256.HashData(_state.Model.ToCanonicalBytes()))));
        Receive<MatrixCommands.Feedback>(OnFeedback);
        Receive<MatrixCommands.Observe>(OnObserve);
        Receive<MatrixMessages.Offered>(OnOffered);
        Receive<MatrixCommands.SetSkills>(OnSetSkills);
        Receive<MatrixMessages.Fetch>(fetch => Fetch(fetch.Capabilities));
        Receive<MatrixMessages.FetchEvidence>(fetch => FetchEvidenceAsync(fetch.Capabilities).PipeTo(Sender, Self, () => new MatrixMessages.EvidenceFetched()));
        Receive<PublicSums>(OnPublicSums);
        Receive<RecordChanges>(changes =>
        {
            _state.Apply(changes);
            _commits.Schedule();
            Sender.Tell(Akka.Done.Instance);
        });
        Receive<CommitDue>(_ => _commits.Commit());
        Receive<MaintenanceDue>(_ => OnMaintenanceDue());
        Receive<DirectoryChanged>(_ => OnDirectoryChanged());
        RegisterChildHandlers();
    }

    /// <summary>
    /// The refusal that is returned when a vote (a report of a tool's success or failure) cannot be written to disk. The actor then restarts, and all requests
    /// get this refusal until the restart completes.
    /// </summary>
    public static Refusal WriteFailedRefusal { get; } =
        new(
            ErrorCodes.JournalFailed,
            "The capability matrix (the tool search data) could not be saved, and nothing was changed. "
                + "Check the disk that holds the data directory, then retry."
        );

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        Timers.StartPeriodicTimer(nameof(MaintenanceDue), new MaintenanceDue(), ExpiryInterval);
        _services.Directory.Changed += _onDirectoryChanged;
        var self = Self;
        var stored = _services.Exchange.Records.Subscribe([EnvelopeTypes.MatrixDelta], self.DeliverAsync);
        stored.WaitAsync().PipeTo(self, success: _ => new MaintenanceDue());
        _subscriptions =
        [
            stored,
            _services.Exchange.Subscribe([EnvelopeTypes.MatrixDelta], (records, token) => self.DeliverAsync(new PublicSums(records), token)),
        ];
    }

    protected override void PreRestart(Exception reason, object message)
    {
        if (message is MatrixCommands.Feedback)
        {
            Sender.Tell(WriteFailedRefusal);
        }

        base.PreRestart(reason, message);
    }

    protected override void PostStop()
    {
        _services.Directory.Changed -= _onDirectoryChanged;
        Array.ForEach(_subscriptions, subscription => subscription.Dispose());
        if (_state.Store.IsDirty)
        {
            try
            {
                _commits.Commit();
            }
            catch (SqliteException e)
            {
                _log.Warning(e, "Failed to save the latest changes to the capability matrix (the tool search data) during shutdown.");
            }
        }

        _state.Dispose();
    }

    private void OnSetSkills(MatrixCommands.SetSkills set)
    {
        _state.Index.Ids.Where(MatrixCommands.SetSkills.Owns).Except(set.Skills.Select(skill => skill.Id)).ToList().ForEach(_state.Index.Remove);
        foreach (var skill in set.Skills)
        {
            _state.Index.Put(skill, long.MaxValue);
        }

        _commits.Schedule();
    }

    private void OnFeedback(MatrixCommands.Feedback vote)
    {
        // Redact first, because the query can leave this peer as hashed words in the sums.
        var redactor = new Redactor(vote.Sharing.Audience);
        var query = redactor.Redact("query", vote.Query);
        if (MatrixValidation.Validate(vote with { Query = query }) is { } refusal)
        {
            Sender.Tell(refusal);
            return;
        }

        var outcomes = _state.Learn(vote.Id, query, vote.Vote > 0, vote.Sharing);
        if (outcomes == 0)
        {
            Sender.Tell(
                new Refusal(
                    ErrorCodes.TooLarge,
                    $"This peer already tracks outcomes for {MatrixModel.MaxCapabilities} capabilities (tools, skills and agents), which is the "
                        + "maximum. No more can be added."
                )
            );
            return;
        }

        var replyTo = Sender;
        var self = Self;
        var sharing = _state.Restrict(vote.Id, vote.Sharing);
        var records = Share(vote.Id, sharing);
        var recorded = new MatrixVoteRecorded(outcomes) { Sharing = sharing, Redacted = redactor.Report };
        _commits.Schedule(() => PublishAsync(records).PipeTo(replyTo, self, () => recorded), replyTo);
        NotifyOutcomesChanged();
    }

    private void OnObserve(MatrixCommands.Observe run)
    {
        var occasion = run.Outcomes[0].Occasion!;
        var audience = run.Outcomes[0].Audience;
        var redacted = Redactor.Apply(run.Outcomes[0].Situation, audience);
        var query = Truncation.ToBytes(redacted, MatrixRecords.MaxQueryLength);
        var sharing = new OutcomeSharing(audience, run.PublishesCounts);
        var isAnswer = run.Outcomes.Where(outcome => MatrixValidation.CanLearn(outcome.Subject, query)).ToLookup(outcome => outcome.Score is not null);
        var isRight = isAnswer[true].Any(answer => answer.Result == OutcomeResult.Succeeded);
        var wereRight = isAnswer[true].Any() ? _state.Store.PutVerdict(occasion, isRight) ?? run.WereRight : null;
        var isNew = isAnswer[false].Any() && _state.Store.PutRun(occasion);
        var changed = isAnswer[false].Where(_ => isNew).Concat(isAnswer[true].Where(_ => wereRight != isRight)).ToList();
        var learned = changed.FindAll(outcome =>
            _state.Learn(outcome.Subject, query, outcome.Result == OutcomeResult.Succeeded, sharing, run.HidesQuery, IsCorrection(outcome)) > 0
        );
        List<SignedEnvelope> records = [.. learned.Select(outcome => outcome.Subject).Distinct().SelectMany(id => Share(id, _state.Restrict(id, sharing)))];
        if (changed.Count > 0)
        {
            NotifyOutcomesChanged();
        }

        var replyTo = Sender;
        var self = Self;
        var ofStrangers = changed.Where(call => _state.Index.IsFromStranger(call.Subject)).GroupBy(call => call.Subject);
        var observed = new RunObserved(occasion, ofStrangers.ToDictionary(calls => calls.Key, ToJudged));
        _commits.Schedule(() => PublishAsync(records).PipeTo(replyTo, self, () => observed), ActorRefs.Nobody);

        bool IsCorrection(Outcome call) => call.Score is not null && wereRight is not null;

        // A failed call is already part of its provider's reputation. An answer becomes a failure only by its run's score.
        ReputationCommands.Judged ToJudged(IGrouping<string, Outcome> calls)
        {
            var wrongAnswers = isRight ? -calls.Count(IsCorrection) : calls.Count(call => call.Score is not null);
            var allowed = _state.Restrict(calls.Key, sharing);
            var readers = allowed.PublishesCounts ? Audience.Public : allowed.Audience;
            return new(CapabilityIndexEviction.GetProvider(calls.Key), wrongAnswers, readers) { IsCorrection = calls.Any(IsCorrection) };
        }
    }

    private List<SignedEnvelope> Share(string capability, OutcomeSharing sharing)
    {
        // A read discloses that this peer uses the capability, so it follows the same rule as the counts.
        Fetch(sharing.PublishesCounts ? [capability] : []);
        return Sign([(sharing.Audience, capability), (sharing.PublishesCounts ? Audience.Public : Audience.Private, capability)]);
    }

    private List<SignedEnvelope> Sign(IEnumerable<(Audience Audience, string Capability)> shares) =>
        [
            .. from share in shares.Distinct()
            let sums = _state.Model.Find(OutcomeSource.Create(_localPeerId, share.Audience), share.Capability)
            where !share.Audience.IsPrivate && sums.Outcomes > 0
            select MatrixRecords.Sign(_services.Exchange.Records, sums.ToWire(share.Capability), share.Audience),
        ];

    // The sums are already committed. If their record is refused, they stay unsigned, and the next tick signs them again.
    private Task PublishAsync(List<SignedEnvelope> records) => records.Count == 0 ? Task.CompletedTask : _services.Exchange.Records.PublishAsync(records);

    // Sums cannot change the order of a single hit.
    private void FetchCandidates(IEnumerable<string> bestFirst) =>
        Fetch(bestFirst.Take(MatrixExchangeLimits.CandidatesPerSearch).ToList() is { Count: > 1 } candidates ? candidates : []);

    private void Fetch(IEnumerable<string> capabilities) => ReadSumsAsync(capabilities).LogFailure(_log, "fetch tool statistics");

    // A key discloses its capability to index peers, so only public capabilities are read.
    private Task<IReadOnlyList<SignedEnvelope>> ReadSumsAsync(IEnumerable<string> capabilities) =>
        _services.Exchange.WantAsync(MatrixRecords.Kind, [.. capabilities.Where(capability => _state.Index.GetAudience(capability).IsPublic)]);

    // Both reads share one round trip. After the timeout they continue, and serve the next search.
    private async Task FetchEvidenceAsync(IReadOnlyList<string> bestFirst)
    {
        var sums = ReadSumsAsync(bestFirst.Take(MatrixExchangeLimits.CandidatesPerSearch));
        var ratings = _services.Trust?.FetchRatingsAsync(bestFirst.Select(CapabilityIndexEviction.GetProvider)) ?? Task.FromResult(false);
        ratings.LogFailure(_log, "fetch ratings");
        var reads = Task.WhenAll(sums, ratings);
        await reads.WaitAsync(MatrixExchangeLimits.ComparisonWait, _services.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private void OnPublicSums(PublicSums received)
    {
        foreach (var record in received.Records)
        {
            if (
                MatrixRecords.Read(record) is var (capability, sums)
                && _state.Index.Contains(capability)
                && _state.Merge(record.Author.ToString(), capability, sums)
            )
            {
                NotifyOutcomesChanged();
            }
        }

        _commits.Schedule();
        Sender.Tell(Akka.Done.Instance);
    }

    private void OnOffered(MatrixMessages.Offered offered)
    {
        var refused = _state.ReplaceOffered(offered);
        var now = _services.Time.GetUtcNow();
        if (refused > 0 && now - _lastFullWarning >= FullWarningInterval)
        {
            _lastFullWarning = now;
            _log.Warning(
                "The capability index ({0} entries) or its quota for strangers is full, so {1} capabilities of peer {2} were not added. "
                    + "Searches will not find them until other entries expire or the peer is trusted. "
                    + "This warning is logged at most once every {3} minutes.",
                _state.Index.Count,
                refused,
                offered.PeerId,
                FullWarningInterval.TotalMinutes
            );
        }

        _commits.Schedule();
    }

    private void OnMaintenanceDue()
    {
        _state.Index.Expire(_services.Time.GetUtcNow().ToUnixTimeMilliseconds());
        var missed = Sign(_state.Unsigned);
        _commits.Schedule(missed.Count == 0 ? null : () => missed.ForEach(record => PublishAsync([record]).LogFailure(_log, "publish tool statistics")));
    }

    private void OnDirectoryChanged()
    {
        _state.OnDirectoryChanged();
        _commits.Schedule();
    }

    private sealed record PublicSums(IReadOnlyList<SignedEnvelope> Records);

    private sealed record CommitDue;

    private sealed record MaintenanceDue;

    private sealed record DirectoryChanged;
}
