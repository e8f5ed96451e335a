using Akka.Actor;
using Akka.Persistence;
using Google.Protobuf;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>
/// Maintains the playbook of one task type. This actor is a persistent child of <see cref="TaskTypeActor"/>. Its state, a <see cref="PlaybookCuratorState"/>,
/// holds the stored runs and the lessons that all peers reported. The actor answers queries from that state. It also requests an analysis of each local run to
/// find new lessons, and prunes ineffective lessons. Local changes are signed, persisted and published by gossip.
/// </summary>
internal sealed class PlaybookCuratorActor : JournaledActor, IWithTimers
{
    private const int EventsPerSnapshot = 200;
    private const int MaxExecutionLength = 64 * 1024;

    // Pruning is batched, because rebuilding the playbook for every incoming record would cost more than ingesting the records.
    private static readonly TimeSpan PruneInterval = TimeSpan.FromSeconds(2);

    private readonly LearningServices _services;
    private readonly IActorRef _reflector;
    private readonly SnapshotPolicy _pace = new(EventsPerSnapshot);
    private PlaybookCuratorState _state;
    private bool _hasRuns;
    private (PlaybookCuratorState State, long Trust, Playbook Playbook)? _cachedPlaybook;

    public PlaybookCuratorActor(string taskType, LearningServices services, IActorRef reflector)
        : base("learning-" + taskType + "-playbook", Journals.Default)
    {
        _services = services;
        _reflector = reflector;
        _state = PlaybookCuratorState.Empty(taskType, services.Trajectories.Identity.PeerId.ToString(), services.Reflector);

        Recover<EnvelopeKept>(Apply);
        Recover<SnapshotOffer>(offer =>
        {
            var snapshot = (TaskTypeSnapshot)offer.Snapshot;
            _state = snapshot
                .Envelopes.Aggregate(_state, (state, envelope) => state.Add(LearningJournal.OpenEnvelope(envelope), out _))
                .WithReflected(snapshot.Reflected);
        });
        Recover<RecoveryCompleted>(_ => OnStateChanged());

        Command<TrajectoryCommands.Reflect>(OnReflect);
        Command<TrajectoryCommands.GetPlaybook>(_ => Sender.Tell(new PlaybookView(taskType, GetPlaybook().Visible)));
        Command<TrajectoryMessages.WorkingSetChanged>(changed =>
        {
            _state = _state.WithRuns(changed.BestFirst);
            if (!_hasRuns)
            {
                _hasRuns = true;
                SchedulePrune();
            }
        });
        Command<TaskTypeMessages.Ingest>(OnIngest);
        Command<PlaybookMessages.RunFinished>(OnRunFinished);
        Command<PlaybookMessages.ReflectionCompleted>(OnReflected);
        Command<PlaybookMessages.Prune>(_ => PublishDeltas(_state.Playbook.Prune(taskType, GetPlaybook()) is { } delta ? [delta] : [], () => { }));
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override bool RetainsEvents => false;

    protected override object WriteFailedReply =>
        new Refusal(
            ErrorCodes.JournalFailed,
            "Failed to persist the lessons learned from the run, so they were not published. Check the disk or the database, then try again."
        );

    private void OnIngest(TaskTypeMessages.Ingest message)
    {
        var (next, changes) = (_state, new List<EnvelopeKept>());
        foreach (var envelope in message.Envelopes)
        {
            var before = next;
            next = before.Add(envelope, out _);
            if (!ReferenceEquals(next, before))
            {
                changes.Add(new EnvelopeKept { Envelope = UnsafeByteOperations.UnsafeWrap(envelope.Bytes) });
            }
        }

        if (changes.Count == 0)
        {
            message.Acknowledge(_state.Envelopes);
            return;
        }

        PersistAllFor(message.ReplyTo ?? ActorRefs.Nobody, changes, Apply, () =>
        {
            OnStateChanged();
            SaveSnapshotIfDue();
            message.Acknowledge(_state.Envelopes);
        });
    }

    private void OnReflect(TrajectoryCommands.Reflect command)
    {
        var insights = (command.Insights ?? [])
            .Select(insight => Redaction.Apply(insight is { Length: <= PlaybookRules.MaxTextBytes } ? PlaybookRules.NormalizeSpaces(insight) : ""))
            .ToList();
        if (insights.Count is 0 or > PlaybookRules.MaxInsights || !insights.All(PlaybookRules.IsValidText))
        {
            Sender.Tell(
                new Refusal(
                    ErrorCodes.InvalidParams,
                    $"Invalid insights: expected 1 to {PlaybookRules.MaxInsights} insights, each a single line of at most "
                        + $"{PlaybookRules.MaxTextBytes} bytes with no control or invisible characters."
                )
            );
            return;
        }

        if (command.Execution?.Length > MaxExecutionLength)
        {
            Sender.Tell(
                new Refusal(
                    ErrorCodes.TooLarge,
                    $"The description of the execution exceeds the maximum of {MaxExecutionLength} characters. Pass the run's trajectory id instead."
                )
            );
            return;
        }

        var effect = command.Success ? BulletEffect.Helpful : BulletEffect.Harmful;
        var reflection = new Reflection([], [.. insights.Select(text => new Insight(PlaybookSections.Insights, text, effect))]);
        PublishDeltas(_state.Reflect(reflection, TrajectoryReference.FindId(command.Execution), GetPlaybook()), () =>
            Sender.Tell(new BulletsReflected(FindInsightBullets(insights)))
        );
    }

    private List<BulletView> FindInsightBullets(IEnumerable<string> insights) =>
        [
            .. insights
                .Select(text => GetPlaybook().Find(PlaybookRules.ComputeBulletId(_state.TaskType, PlaybookSections.Insights, text)))
                .OfType<BulletView>()
                .DistinctBy(bullet => bullet.Id),
        ];

    private void OnReflected(PlaybookMessages.ReflectionCompleted reflected)
    {
        var id = ContextState.ToBytes(reflected.TrajectoryId);
        PublishDeltas(
            _state.HasReflected(id) ? [] : _state.Reflect(reflected.Reflection, reflected.TrajectoryId, GetPlaybook()),
            () => Context.Parent.Tell(new TrajectoryMessages.LocalRunReflected(reflected.TrajectoryId)),
            id
        );
    }

    private void OnRunFinished(PlaybookMessages.RunFinished finished)
    {
        if (_state.HasReflected(ContextState.ToBytes(finished.Run.Id)))
        {
            Context.Parent.Tell(new TrajectoryMessages.LocalRunReflected(finished.Run.Id));
            return;
        }

        var playbook = GetPlaybook();
        _reflector.Tell(
            new FinishedRun(_state.TaskType, finished.Run, [.. finished.BulletIds.Select(playbook.Find).OfType<BulletView>().DistinctBy(bullet => bullet.Id)])
        );
    }

    /// <summary>Returns the cached playbook. The playbook is rebuilt first if the state or the trust in any author has changed.</summary>
    private Playbook GetPlaybook()
    {
        var version = _services.Trust?.Version ?? 0;
        if (_cachedPlaybook is not { } cached || cached.State != _state || cached.Trust != version)
        {
            var self = _state.Playbook.Self;
            var weights = _services.Trust is { } trust ? new AuthorWeights(self, trust.GetWeight, trust.GetEarnedWeight) : AuthorWeights.Uniform(self);
            _cachedPlaybook = cached = (_state, version, _state.BuildPlaybook(weights));
        }

        return cached.Playbook;
    }

    /// <summary>
    /// Signs, persists and publishes this peer's playbook changes (deltas), then invokes the callback. If the changes come from analyzing a run, that run is
    /// marked as analyzed when the last change is persisted. Changes that have no effect on the local state are not published.
    /// </summary>
    private void PublishDeltas(IReadOnlyList<PlaybookDelta> deltas, Action onCompleted, ByteString? reflected = null)
    {
        var changes = deltas
            .Select(delta =>
                SignedEnvelope.Seal(_services.Trajectories.Identity.Keys, EnvelopeTypes.PlaybookDelta, delta.ToByteArray(), _services.Trajectories.Clock.Next())
            )
            .Where(envelope => !ReferenceEquals(_state.Add(envelope, out _), _state))
            .ToList();
        foreach (var envelope in changes)
        {
            PersistEnvelope(
                envelope,
                () => Context.Parent.Tell(new TrajectoryMessages.Publish(envelope)),
                ReferenceEquals(envelope, changes[^1]) ? reflected : null
            );
        }

        // Runs after the pending events are persisted, or immediately if there are none.
        DeferAsync(deltas, _ => onCompleted());
    }

    /// <summary>Persists the envelope if it changes the state, then invokes the callback.</summary>
    private void PersistEnvelope(SignedEnvelope envelope, Action onCompleted, ByteString? reflected = null)
    {
        if (ReferenceEquals(_state.Add(envelope, out _), _state))
        {
            onCompleted();
            return;
        }

        Persist(new EnvelopeKept { Envelope = UnsafeByteOperations.UnsafeWrap(envelope.Bytes), Reflected = reflected ?? ByteString.Empty }, e =>
        {
            Apply(e);
            OnStateChanged();
            SaveSnapshotIfDue();

            onCompleted();
        });
    }

    private void SaveSnapshotIfDue()
    {
        if (_pace.IsDue(_state.Envelopes.Sum(envelope => (long)envelope.Bytes.Length)))
        {
            SaveSnapshot(_state.ToSnapshot());
        }
    }

    private void Apply(EnvelopeKept e)
    {
        _pace.RecordEvent(e.Envelope.Length);
        _state = _state.Add(LearningJournal.OpenEnvelope(e.Envelope), out _);
        if (!e.Reflected.IsEmpty)
        {
            _state = _state.WithReflected(e.Reflected);
        }
    }

    private void OnStateChanged()
    {
        Context.Parent.Tell(new TrajectoryMessages.SharedEnvelopesChanged(_state.Envelopes));
        SchedulePrune();
    }

    // Bullets derived from runs must not be pruned, so pruning waits until the runs are loaded.
    private void SchedulePrune()
    {
        if (_hasRuns && !Timers.IsTimerActive(nameof(PlaybookMessages.Prune)))
        {
            Timers.StartSingleTimer(nameof(PlaybookMessages.Prune), PlaybookMessages.Prune.Instance, PruneInterval);
        }
    }
}
