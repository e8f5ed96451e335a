using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Akka.Persistence;
using Google.Protobuf;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Contexts;

/// <summary>
/// Issues the contexts of one task type. This persistent child of <see cref="TaskTypeActor"/> selects bullets and exemplars for a run, records the selection,
/// and later credits exactly those items with the run's outcome. Bullets are credited through the playbook. Exemplars are credited in this actor's counters,
/// which it signs and publishes by gossip.
/// </summary>
internal sealed class ContextActor : JournaledActor, IWithTimers
{
    private const int EventsPerSnapshot = 200;
    private const int DefaultBullets = 8;

    private static readonly TimeSpan PlaybookTimeout = TimeSpan.FromSeconds(5);

    // Counters change with every run, so they are signed in batches.
    private static readonly TimeSpan SignInterval = TimeSpan.FromSeconds(2);

    private readonly LearningServices _services;
    private readonly IActorRef _runs;
    private readonly IActorRef _playbook;
    private readonly string _self;
    private IReadOnlyList<KeptTrajectory> _bestFirst = [];
    private readonly List<string> _reflected = [];
    private long _uncounted;
    private ContextState _state;
    private int _gathering;
    private bool _stopping;

    public ContextActor(string taskType, LearningServices services, IActorRef runs, IActorRef playbook)
        : base("learning-" + taskType + "-contexts", Journals.Default)
    {
        _services = services;
        _runs = runs;
        _playbook = playbook;
        _self = services.Trajectories.Identity.PeerId.ToString();
        _state = ContextState.Empty(taskType, _self);

        Recover<ContextHanded>(e => _state = _state.Apply(e));
        Recover<RunEnded>(e => _state = _state.Apply(e));
        Recover<ExemplarsCounted>(e => _state = _state.Apply(e));
        Recover<EnvelopeKept>(e => _state = _state.Add(LearningJournal.Open(e.Envelope)));
        Recover<SnapshotOffer>(offer => _state = ContextState.From((ContextSnapshot)offer.Snapshot, taskType, _self));
        Recover<RecoveryCompleted>(_ =>
        {
            ReportSharedEnvelopes();
            SignSoon();
        });

        Command<TrajectoryMessages.ExperienceChanged>(changed => _bestFirst = changed.BestFirst);
        Command<TrajectoryCommands.GetContext>(question =>
        {
            _gathering++;
            _playbook
                .Ask<PlaybookView>(new TrajectoryCommands.GetPlaybook(taskType), PlaybookTimeout)
                .PipeTo(Self, Sender, view => new Gathered(question, view), _ => new Gathered(question, null));
        });
        Command<Gathered>(OnGathered);
        Command<TrajectoryCommands.Record>(OnRecord);
        Command<TrajectoryCommands.Curriculum>(ask => Sender.Tell(new CurriculumView(taskType, Curriculum.Of(_bestFirst, WeightOf, ask.Limit))));
        Command<TrajectoryMessages.OwnRunKept>(OnOwnRunKept);
        Command<TrajectoryMessages.OwnRunReflected>(reflected =>
        {
            // Persisted with the next run. Until then, the only cost is a little memory.
            if (_state.BulletsOf(reflected.TrajectoryId) is not null)
            {
                _reflected.Add(reflected.TrajectoryId);
            }
        });
        Command<TaskTypeMessages.Ingest>(OnIngest);
        Command<Sign>(_ => OnSign());
        Command<CountNow>(_ => CountOwn(null));
        Command<TrajectoryMessages.StopRuns>(_ => runs.Tell(StopEntity.Instance));
        Command<StopEntity>(_ => OnStop());
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override bool RetainsEvents => false;

    protected override object WriteFailedReply =>
        new Refusal(ErrorCodes.JournalFailed, "Failed to persist the context. Check the disk or the database, then try again.");

    /// <summary>Stops the actor after all pending requests are answered and all exemplars are counted.</summary>
    private void OnStop()
    {
        _stopping = true;
        if (_uncounted > 0)
        {
            CountOwn(null);

            // Processed after the pending event is persisted.
            Self.Tell(StopEntity.Instance);
        }
        else if (_gathering == 0)
        {
            Context.Stop(Self);
        }
    }

    private double WeightOf(string author) => author == _self ? 1 : _services.Trust?.WeightOf(author) ?? 1;

    private void OnGathered(Gathered gathered)
    {
        _gathering--;
        if (_stopping)
        {
            // Processed after the event below is persisted.
            Self.Tell(StopEntity.Instance);
        }

        if (gathered.Playbook is null)
        {
            Sender.Tell(new Refusal(ErrorCodes.Timeout, $"The playbook did not respond within {PlaybookTimeout.TotalSeconds} seconds. Try again."));
            return;
        }

        var (question, versions) = (gathered.Question, _state.Versions);
        var stable = versions.UsesStable(_state.Handed);
        var maxBullets = question.Limit <= 0 ? DefaultBullets : Math.Min(question.Limit, Playbook.MaxBullets);
        var exemplars = ExemplarChoice.Rank(_bestFirst, question.Input, Value(), run => versions.Allows(run.Id, stable));
        var fitted = ContextFit.Fit(gathered.Playbook.Bullets, exemplars, maxBullets, question.TokenBudget, TokenCounter.Count);
        var views = TrajectoryWire.ToViews(fitted.Exemplars);
        var now = _services.Trajectories.Time.GetUtcNow().ToUnixTimeMilliseconds();
        var handed = new ContextHanded
        {
            ContextId = NextId(now),
            SessionId = question.SessionId ?? "",
            BulletIds = { fitted.Bullets.Select(bullet => bullet.Id) },
            Exemplars = { views.Select(view => ContextState.ToBytes(view.TrajectoryId)) },
            Version = versions.Version,
            Stable = stable,
            HandedMs = (ulong)now,
        };
        Persist(handed, e =>
        {
            _state = _state.Apply(e);
            SaveSnapshotIfDue();
            Sender.Tell(new LearningContext(_state.TaskType, fitted.Bullets, views) { ContextId = e.ContextId, Tokens = fitted.Tokens });
        });
    }

    private ExemplarValue Value() => new(_self, _state.Credits, WeightOf, _state.Counters);

    private string NextId(long now) =>
        "ctx_" + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{_self}\n{_state.TaskType}\n{_state.Handed}\n{now}")), 0, 8);

    /// <summary>Forwards a run for recording if the context that it refers to is still open, and rejects the run otherwise.</summary>
    private void OnRecord(TrajectoryCommands.Record command)
    {
        if (_state.Check(command.ContextId ?? "") is { } refusal)
        {
            Sender.Tell(refusal);
        }
        else
        {
            _runs.Forward(command);
        }
    }

    private void OnOwnRunKept(TrajectoryMessages.OwnRunKept kept)
    {
        // A redelivered run must not close contexts a second time.
        if (_state.BulletsOf(kept.Run.Id) is not null || _state.End(kept.Run, kept.Origin) is not { } ended)
        {
            Finish();
            return;
        }

        ended.Reflected.AddRange(_reflected.Select(ContextState.ToBytes));
        _reflected.Clear();
        Persist(ended, e =>
        {
            _state = _state.Apply(e);
            SaveSnapshotIfDue();
            SignSoon();
            Finish();
        });

        void Finish()
        {
            _playbook.Tell(new PlaybookMessages.RunFinished(kept.Run, _state.BulletsOf(kept.Run.Id) ?? []));
            if (!kept.IsRepeated)
            {
                Count(kept.Run);
            }
        }
    }

    /// <summary>
    /// Counts a local run if it is an exemplar. The count is persisted immediately when it reaches a checkpoint, and batched otherwise. A count that is lost in
    /// a crash only delays the checkpoint.
    /// </summary>
    private void Count(KeptTrajectory run)
    {
        if (!run.IsExemplar)
        {
            return;
        }

        _uncounted++;
        if (_state.IsCheckpoint(_uncounted))
        {
            CountOwn(run);
        }
        else if (!Timers.IsTimerActive(nameof(CountNow)))
        {
            Timers.StartSingleTimer(nameof(CountNow), CountNow.Instance, SignInterval);
        }
    }

    private void CountOwn(KeptTrajectory? newest)
    {
        var counted = _state.Count(_uncounted, () => Growing(newest));
        _uncounted = 0;
        Persist(counted, e =>
        {
            _state = _state.Apply(e);
            SaveSnapshotIfDue();
        });
    }

    /// <summary>
    /// Returns the ids of the current exemplars, with the best exemplar of each goal first. Includes <paramref name="newest"/>, which may not be in the working
    /// set yet.
    /// </summary>
    private IEnumerable<string> Growing(KeptTrajectory? newest)
    {
        IReadOnlyList<KeptTrajectory> runs =
            newest is null || _bestFirst.Any(run => run.Id == newest.Id) ? _bestFirst : [.. _bestFirst.Append(newest).Order(KeptTrajectory.BestFirst)];
        return ExemplarChoice.Rank(runs, null, Value(), _ => true).Select(exemplar => exemplar.Run.Id);
    }

    private void SignSoon()
    {
        if (!Timers.IsTimerActive(nameof(Sign)) && _state.Unsigned().Any())
        {
            Timers.StartSingleTimer(nameof(Sign), Sign.Instance, SignInterval);
        }
    }

    private void OnSign()
    {
        foreach (var credits in _state.Unsigned())
        {
            var envelope = SignedEnvelope.Seal(
                _services.Trajectories.Identity.Keys,
                EnvelopeTypes.ExemplarCredits,
                credits.ToByteArray(),
                _services.Trajectories.Clock.Next()
            );
            Keep(envelope, () => Context.Parent.Tell(new TrajectoryMessages.Publish(envelope)));
        }
    }

    private void OnIngest(TaskTypeMessages.Ingest message)
    {
        var (next, news) = (_state, new List<EnvelopeKept>());
        foreach (var envelope in message.Envelopes)
        {
            var before = next;
            next = before.Add(envelope);
            if (!ReferenceEquals(next, before))
            {
                news.Add(new EnvelopeKept { Envelope = UnsafeByteOperations.UnsafeWrap(envelope.Bytes) });
            }
        }

        if (news.Count == 0)
        {
            message.Answer(_state.Credits.Envelopes);
            return;
        }

        PersistAllFor(
            message.ReplyTo ?? ActorRefs.Nobody,
            news,
            e =>
            {
                _state = _state.Add(LearningJournal.Open(e.Envelope));
                SaveSnapshotIfDue();
            },
            () =>
            {
                ReportSharedEnvelopes();
                message.Answer(_state.Credits.Envelopes);
            }
        );
    }

    /// <summary>Persists the envelope and then invokes the callback. Does nothing if the envelope would not change the state.</summary>
    private void Keep(SignedEnvelope envelope, Action then)
    {
        if (ReferenceEquals(_state.Add(envelope), _state))
        {
            return;
        }

        Persist(new EnvelopeKept { Envelope = UnsafeByteOperations.UnsafeWrap(envelope.Bytes) }, e =>
        {
            _state = _state.Add(LearningJournal.Open(e.Envelope));
            SaveSnapshotIfDue();
            ReportSharedEnvelopes();
            then();
        });
    }

    private void SaveSnapshotIfDue() => SaveSnapshotEvery(EventsPerSnapshot, _state.ToSnapshot);

    private void ReportSharedEnvelopes() => Context.Parent.Tell(new TrajectoryMessages.SharedEnvelopesChanged([.. _state.Credits.Envelopes]));

    /// <summary>A context request together with the fetched playbook, which is null if the playbook actor did not respond.</summary>
    private sealed record Gathered(TrajectoryCommands.GetContext Question, PlaybookView? Playbook);

    private sealed class CountNow
    {
        public static CountNow Instance { get; } = new();
    }

    private sealed class Sign
    {
        public static Sign Instance { get; } = new();
    }
}
