using Akka.Actor;
using Akka.Persistence;
using Google.Protobuf;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>
/// Maintains the playbook of one task type. This actor is a persistent child of <see cref="TaskTypeActor"/>. Its state, a <see cref="PlaybookCuratorState"/>,
/// holds the stored runs and the lessons that all peers reported. The actor answers queries from that state. It also requests an analysis of each local run to
/// find new lessons, and prunes ineffective lessons. Local changes are signed, persisted and sent to their audience.
/// </summary>
internal sealed partial class PlaybookCuratorActor : JournaledActor, IWithTimers
{
    private const int EventsPerSnapshot = 200;
    private const int MaxExecutionLength = 64 * 1024;

    // Pruning is batched, because rebuilding the playbook for every incoming record would cost more than ingesting the records.
    private static readonly TimeSpan PruneInterval = TimeSpan.FromSeconds(2);

    private readonly LearningServices _services;
    private readonly IActorRef _reflector;
    private readonly SnapshotPolicy _pace = new(EventsPerSnapshot);
    private PlaybookCuratorState _state;
    private IReadOnlyList<StoredTrajectory>? _runs;
    private long? _runsSelectedAt;
    private (PlaybookCuratorState State, Playbook Playbook)? _cachedPlaybook;
    private ReviewRules? _review;
    private long? _reviewVersion;

    public PlaybookCuratorActor(string taskType, LearningServices services, IActorRef reflector)
        : base("learning-" + taskType + "-playbook", Journals.Default)
    {
        _services = services;
        _reflector = reflector;
        _state = PlaybookCuratorState.Empty(taskType, services.Trajectories.Identity.PeerId.ToString(), services.Reflector);
        _strangers = CreateStrangersState();

        Recover<EnvelopeKept>(Apply);
        Recover<SnapshotOffer>(offer =>
        {
            var snapshot = (TaskTypeSnapshot)offer.Snapshot;
            _state = LearningJournal
                .OpenEnvelopes(snapshot.Envelopes, snapshot.SharedEnvelopes)
                .Aggregate(_state, (state, envelope) => state.Add(envelope, out _))
                .WithReflected(snapshot.Reflected);
        });
        Recover<RecoveryCompleted>(_ =>
        {
            foreach (var own in _state.Envelopes.Where(envelope => envelope.Author == services.Trajectories.Identity.PeerId))
            {
                services.Trajectories.Clock.Observe(own.Time);
                Access.Circles.PublishIfMissing(own);
            }

            OnStateChanged();
        });

        Command<TrajectoryCommands.Reflect>(OnReflect);
        Command<TrajectoryCommands.GetPlaybook>(get =>
        {
            var lessons = GetPlaybook().Visible.Select(lesson => lesson.In(get.Scope)).OfType<BulletView>();
            var trusted = lessons.ToLookup(lesson => Access.Directory.In(get.Scope).IsTrusted(lesson.Author) || !lesson.Audience.IsPublic);
            Sender.Tell(new PlaybookView(taskType, [.. trusted[true]]) { PublicBullets = [.. trusted[false], .. GetPublicBullets()] });
        });
        Command<TrajectoryCommands.Retract>(OnRetract);
        Command<ILessonCommand>(OnLessonCommand);
        Command<TrajectoryMessages.WorkingSetChanged>(changed =>
        {
            var isFirst = _runs is null;
            (_runs, _runsSelectedAt) = (changed.BestFirst, null);
            if (isFirst)
            {
                SchedulePrune();
            }
        });
        Command<TrajectoryMessages.BuildCatalogEntries>(_ => Sender.Tell(GetCatalogEntries()));
        Command<TaskTypeMessages.Ingest>(OnIngest);
        Command<PlaybookMessages.RunFinished>(OnRunFinished);
        Command<PlaybookMessages.ReflectionCompleted>(OnReflected);
        Command<PlaybookMessages.Prune>(_ => OnPrune());
        Command<PlaybookMessages.TrustChanged>(_ => OnTrustChanged());
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    private LearningAccess Access => _services.Trajectories.Access;

    private LessonEditor GetEditor(ProjectScope scope) => new(_state.TaskType, _state.Playbook, GetPlaybook(), Access, scope);

    protected override bool RetainsEvents => false;

    protected override object WriteFailedReply =>
        new Refusal(
            ErrorCodes.JournalFailed,
            "Failed to persist the change to the lessons, so it was not published. Check the disk or the database, then try again."
        );

    private void OnIngest(TaskTypeMessages.Ingest message)
    {
        // A record from before audiences existed is stored as private. Its public copy has the same id and must not be added again.
        var stored = _state.Envelopes.Select(envelope => envelope.Id).ToHashSet(StringComparer.Ordinal);
        var (next, strangers, changes) = (_state, _strangers, new List<EnvelopeKept>());
        foreach (var envelope in message.Envelopes.Where(envelope => !stored.Contains(envelope.Id)))
        {
            if (Access.IsTrusted(envelope))
            {
                var before = next;
                next = before.Add(envelope, out _);
                changes.AddRange(ReferenceEquals(next, before) ? [] : [LearningJournal.ToEvent(envelope)]);
            }
            else if (Access.IsFromStranger(envelope))
            {
                _strangers = _strangers.Add(envelope, out _);
            }
        }

        if (changes.Count == 0)
        {
            Complete(hasChanged: !ReferenceEquals(strangers, _strangers));
            return;
        }

        PersistAllFor(message.ReplyTo ?? ActorRefs.Nobody, changes, Apply, () =>
        {
            SaveSnapshotIfDue();
            Complete(hasChanged: true);
        });

        void Complete(bool hasChanged)
        {
            if (hasChanged)
            {
                OnStateChanged();
            }

            message.Acknowledge();
        }
    }

    private void OnReflect(TrajectoryCommands.Reflect command)
    {
        var audience = command.Audience ?? Access.GetDefaultAudience(command.Scope);
        var redactor = new Redactor(audience);
        var insights = (command.Insights ?? [])
            .Select(insight => insight is { Length: <= PlaybookRules.MaxTextBytes } ? PlaybookRules.NormalizeSpaces(insight) : "")
            .Select((insight, i) => redactor.Redact($"insights[{i}]", insight))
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

        var runId = TrajectoryReference.FindId(command.Execution);
        var lessons = insights
            .Select(text => new BulletCount
            {
                Section = PlaybookSections.Insights,
                Text = text,
                Project = command.Project ?? "",
            })
            .DistinctBy(lesson => PlaybookRules.GetBulletId(_state.TaskType, lesson))
            .ToList();
        if (command.IsPreview)
        {
            Sender.Tell(new BulletsReflected([.. lessons.Select(lesson => ToPreview(lesson, runId, audience))], audience, redactor.Report));
            return;
        }

        Context.Parent.Tell(new TrajectoryMessages.TaskTypeUsed(audience.IsPublic));
        PublishDeltas([.. lessons.SelectMany(lesson => GetEditor(command.Scope).Report(lesson, audience, runId))], () =>
            Sender.Tell(new BulletsReflected(FindInsightBullets(insights), audience, redactor.Report))
        );
    }

    private void OnLessonCommand(ILessonCommand command)
    {
        var edit = GetEditor(command.Scope).Decide(command);
        if (edit.IsRefused)
        {
            Sender.Tell(edit.Refusal);
            return;
        }

        var (id, changes, redacted) = edit.Value;
        if (command is LessonCommands.Add or LessonCommands.Publish)
        {
            Context.Parent.Tell(new TrajectoryMessages.TaskTypeUsed(changes.Any(change => change.Audience.IsPublic)));
        }

        PublishDeltas(changes, () => Sender.Tell(
                command switch
                {
                    LessonCommands.Delete => new Retracted([
                        .. changes.Where(c => c.Delta.Bullets[0].Mark == BulletMark.None).Select(c => c.Audience).Distinct(),
                    ]),
                    LessonCommands.Review => new LessonReviewed(changes[0].Audience),
                    _ when GetPlaybook().Find(id) is { } lesson => lesson with { Redacted = redacted },
                    _ => (object)new Refusal(ErrorCodes.Conflict, "The lesson was pruned because it was rated as wrong. Reword it."),
                }
            ));
    }

    private List<(PlaybookDelta Delta, Audience Audience)> Reflect(Reflection reflection, string? trajectoryId, Audience audience) =>
        [.. _state.Reflect(reflection, trajectoryId, GetPlaybook(), audience).Select(delta => (delta, audience))];

    private BulletView ToPreview(BulletCount lesson, string? runId, Audience audience)
    {
        var id = PlaybookRules.GetBulletId(_state.TaskType, lesson);
        return new BulletView(id, lesson.Section, lesson.Text, 0, 0, default(WeightedEvidence).Score, runId is null ? [] : [runId], Authors: 1)
        {
            Author = _state.Playbook.Self,
            Audience = audience,
        };
    }

    private void OnRetract(TrajectoryCommands.Retract command)
    {
        if (!_state.Playbook.Records.Any(record => record.BulletId == command.Id && record.Author == _state.Playbook.Self && record.IsProposal))
        {
            Sender.Tell(
                new Refusal(
                    ErrorCodes.NotFound,
                    $"This peer has written no lesson with this id for task type {_state.TaskType}. Only its author can retract a lesson. "
                        + "To remove a lesson that was derived from runs, retract the runs."
                )
            );
            return;
        }

        var changes = _state.Playbook.Retract(_state.TaskType, command.Id, command.Scope);
        PublishDeltas(changes, () => Sender.Tell(new Retracted([.. changes.Select(change => change.Audience)])));
    }

    private void OnPrune()
    {
        var (state, playbook) = (_state.Playbook, GetPlaybook());
        var tombstones = (state.Prune(_state.TaskType, playbook)?.Tombstones ?? []).Select(tombstone =>
            (
                new PlaybookDelta { TaskType = _state.TaskType, Tombstones = { tombstone } },
                Access.GetFeedbackAudience(state.GetTombstoneAudience(tombstone.BulletId, playbook))
            )
        );
        PublishDeltas(
            [
                .. tombstones,
                .. state.FindOrphanedVotes(playbook).SelectMany(id => state.Retract(_state.TaskType, id)),
                .. GetEditor(ProjectScope.Unrestricted).RetractCorrected(),
            ],
            () => { }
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
        var (reflection, runId, audience) = reflected;
        var id = ContextState.ToBytes(runId);

        // A vote repeats the lesson's text, so it is shared only if the lesson is already known to the run's audience.
        var known = GetPlaybook().Records.Where(record => record.Envelope.Audience == audience).Select(record => record.BulletId).ToHashSet();
        var tags = reflection.Tags.ToLookup(tag => audience.IsPrivate || known.Contains(tag.BulletId));
        PublishDeltas(
            _state.HasReflected(id)
                ? []
                :
                [
                    .. Reflect(reflection with { Tags = [.. tags[true]] }, runId, audience),
                    .. Reflect(new Reflection([.. tags[false]], []), runId, Audience.Private),
                ],
            () => Context.Parent.Tell(new TrajectoryMessages.LocalRunReflected(runId)),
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

        // The model must not see a lesson of another audience, because it could repeat the lesson to the run's audience.
        var audience = finished.Run.Audience;
        var bullets = finished
            .BulletIds.Select(GetPlaybook().Find)
            .OfType<BulletView>()
            .DistinctBy(bullet => bullet.Id)
            .Where(bullet => audience.IsPrivate || bullet.Audience.IsPublic || bullet.Audience == audience);
        _reflector.Tell(new FinishedRun(_state.TaskType, Access.RemoveUntrustedResults(finished.Run), [.. bullets]));
    }

    /// <summary>
    /// Returns the playbook built from the records of this peer, its circles and its trusted peers. The user trusts these authors, so they are not weighted
    /// by reputation.
    /// </summary>
    private Playbook GetPlaybook()
    {
        if (Access.Directory.Version is var version && _runsSelectedAt != version)
        {
            _runsSelectedAt = version;
            _state = _state.WithRuns(Access.SelectTrusted(_runs ?? []));
            _strangers = _strangers.WithRuns(Access.SelectFromStrangers(_runs ?? []));
        }

        if (_reviewVersion != version)
        {
            (_reviewVersion, _review, _cachedPlaybook) = (version, new ReviewRules(_state.Playbook.Self, Access.Directory.Circles), null);
        }

        if (_cachedPlaybook is not { } cached || cached.State != _state)
        {
            var records = LegacyVotes.SelectTrusted(_state.Playbook, Access.IsTrusted, _runs ?? []);
            _cachedPlaybook = cached = (_state, _state.BuildPlaybook(AuthorWeights.Uniform(_state.Playbook.Self), records, _review, _cachedPlaybook?.Playbook));
        }

        return cached.Playbook;
    }

    /// <summary>
    /// Signs, persists and publishes this peer's playbook changes (deltas), then invokes the callback. If the changes come from analyzing a run, that run is
    /// marked as analyzed when the last change is persisted. Changes that have no effect on the local state are not published.
    /// </summary>
    private void PublishDeltas(IReadOnlyList<(PlaybookDelta Delta, Audience Audience)> deltas, Action onCompleted, ByteString? reflected = null)
    {
        var changes = deltas
            .Select(change => Seal(change.Delta, change.Audience))
            .Where(envelope => !ReferenceEquals(_state.Add(envelope, out _), _state))
            .ToList();
        if (changes.Count > 0)
        {
            var retracted = FindRetractedTexts(deltas.Select(change => change.Delta));
            var events = changes.ConvertAll(envelope => LearningJournal.ToEvent(envelope, ReferenceEquals(envelope, changes[^1]) ? reflected : null));
            PersistAllFor(Sender, events, Apply, () =>
            {
                OnStateChanged();
                SaveSnapshotIfDue();
                EraseFromSharedList(retracted);
                changes.ForEach(envelope => Context.Parent.Tell(new TrajectoryMessages.Publish(envelope)));
            });
        }

        // Runs after the pending events are persisted, or immediately if there are none.
        DeferAsync(deltas, _ => onCompleted());
    }

    // In a circle, the slot makes a record replace the author's earlier record about the same lesson.
    private SignedEnvelope Seal(PlaybookDelta delta, Audience audience)
    {
        var slot =
            audience.CircleId is null ? ""
            : delta.Bullets is [{ Mark: not BulletMark.None } review] ? "review/" + review.RetractedId
            : delta.Bullets.Count > 0 ? "lesson/" + PlaybookRules.GetBulletId(delta.TaskType, delta.Bullets[0])
            : "pruned/" + delta.Tombstones[0].BulletId;
        delta.MarksVotes = true;
        var (keys, time) = (_services.Trajectories.Identity.Keys, _services.Trajectories.Clock.Next());

        // A clock that is behind the admin's must not date a new lesson before the start of the review.
        if (delta.Bullets is [{ Text.Length: > 0, IsVote: false, CreatedMs: 0 } lesson] && Access.Directory.FindCircle(audience)?.ReviewSinceMs is { } since)
        {
            lesson.CreatedMs = Math.Max(since, time.WallMs);
        }

        return SignedEnvelope.Seal(keys, EnvelopeTypes.PlaybookDelta, delta.ToByteArray(), time, audience: audience, slot: slot);
    }

    private void Apply(EnvelopeKept e)
    {
        _pace.RecordEvent(e.Envelope.Length);
        var envelope = LearningJournal.OpenEnvelope(e);
        _state = _state.Add(envelope, out _);
        _hasUnsavedRetractions |= PlaybookDelta.Parser.ParseFrom(envelope.Payload.Span).Bullets.Any(PlaybookRules.IsRetraction);
        if (!e.Reflected.IsEmpty)
        {
            _state = _state.WithReflected(e.Reflected);
        }
    }

    private void OnStateChanged()
    {
        Context.Parent.Tell(new TrajectoryMessages.SharedEnvelopesChanged([.. _state.Envelopes, .. _strangers.Envelopes]));
        InvalidateCatalog();
        SchedulePrune();
    }

    // Bullets derived from runs must not be pruned, so pruning waits until the runs are loaded.
    private void SchedulePrune()
    {
        if (_runs is not null && !Timers.IsTimerActive(nameof(PlaybookMessages.Prune)))
        {
            Timers.StartSingleTimer(nameof(PlaybookMessages.Prune), PlaybookMessages.Prune.Instance, PruneInterval);
        }
    }
}
