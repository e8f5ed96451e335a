using Akka;
using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>
/// The entity that owns the playbook of one task type. It selects the lessons from feedback, and publishes a <see cref="Playbook"/> after each change.
/// It signs this peer's edits, controls and holdout counts one at a time. All of them go to the record store, so it can stop when it is idle.
/// </summary>
/// <remarks>
/// An edit waits for all stored records. <see cref="LessonEditor"/> or <see cref="PlaybookEditor"/> then decides which records to sign, and one transaction
/// stores them. The curator selects the lessons again, publishes the snapshot, and only then replies.
/// <para>
/// An acknowledged edit therefore shows in every later read. Agents read the snapshot without a message, and members with equal records select equal lessons.
/// </para>
/// </remarks>
internal sealed class PlaybookCuratorActor : HandlerActor, IWithTimers
{
    // Each publication reaches every member, so feedback is counted in batches.
    private static readonly TimeSpan SaveDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(30);
    private static readonly Refusal Unreadable = new(
        ErrorCodes.JournalFailed,
        "Failed to read the stored lessons. Check the disk or the database, then retry."
    );

    private readonly string _taskType;
    private readonly TrajectoryServices _services;
    private readonly LessonProjection _view;
    private readonly IRunStore _runs;
    private readonly IActorRef _followed;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly IActorRef _self = Context.Self;
    private readonly HashSet<PlaybookKey> _uncounted = [];
    private readonly ILoggingAdapter _log = Context.GetLogger();

    public PlaybookCuratorActor(
        string taskType,
        TrajectoryServices services,
        LessonProjection view,
        IRunStore runs,
        IActorRef followed,
        IReadOnlyActorRegistry registry
    )
    {
        _taskType = taskType;
        _services = services;
        _view = view;
        _runs = runs;
        _followed = followed;
        _registry = registry;
        Context.SetReceiveTimeout(IdleTimeout);
        Receive<ReceiveTimeout>(_ => Context.Parent.Tell(new Passivate(StopEntity.Instance)));
        Receive<PlaybookRated>(rated =>
        {
            if (rated.IsCompared && _uncounted.Add(rated.Key))
            {
                ScheduleSave();
            }
        });
        Receive<SaveFailed>(_ => ScheduleSave());
        ReceiveInTurn<SaveDue>((_, _) => SaveCountsAsync(selectsAgain: true));
        Confirm<PlaybookMessages.Select>(_ => SelectAsync());
        Confirm<PlaybookMessages.PublishCounts>(publish =>
        {
            _uncounted.Add(publish.Key);
            return SaveCountsAsync(selectsAgain: false);
        });
        ReceiveInTurn<PlaybookMessages.WithdrawObsolete>((_, _) => WithdrawObsoleteAsync());
        ReceiveInTurn<ILessonCommand>(EditAsync);
        Receive<StopEntity>(_ => Context.Stop(Self));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    private LearningAccess Access => _services.Access;

    private RecordExchange Records => _services.Records;

    // The next message waits for the handler, so that each edit sees the previous one.
    private void ReceiveInTurn<T>(Func<T, IActorRef, Task> handler) => Receive<T>(message => RunTask(() => handler(message, Sender)));

    private void Confirm<T>(Func<T, Task> handler) =>
        ReceiveInTurn<T>(
            async (message, sender) =>
            {
                await handler(message).ConfigureAwait(false);
                if (sender is not DeadLetterActorRef)
                {
                    sender.Tell(Done.Instance);
                }
            }
        );

    private void ScheduleSave() => Timers.StartSingleTimer(nameof(SaveDue), new SaveDue(), SaveDelay);

    /// <summary>Publishes a snapshot that has all earlier writes. Returns false if the record store cannot be read.</summary>
    private async Task<bool> SelectAsync(bool evenIfCurrent = false)
    {
        var isReadable = await _view.WaitForRecordsAsync().ConfigureAwait(false);
        var change = _view.GetPendingChange(_taskType);
        if (change == 0 && !evenIfCurrent)
        {
            return isReadable;
        }

        var playbook = Select();
        await TrySaveAsync(async () =>
            {
                // Before the snapshot, because only the copy lists the private lessons that a freeze keeps.
                if (isReadable && Edit(playbook).CopyDecisions() is { Written.Count: > 0 } copies)
                {
                    RequireStored(await copies.PublishAsync(Records).ConfigureAwait(false));
                    await _view.WaitForRecordsAsync().ConfigureAwait(false);
                    playbook = Select();

                    // A member that sees only later counts must learn of the suspension too.
                    foreach (var key in _runs.ListPlaybooks(_taskType).Where(key => playbook.GetPart(key.Audience).IsSuspended))
                    {
                        _self.Tell(new PlaybookMessages.PublishCounts(key), ActorRefs.NoSender);
                    }
                }
            })
            .ConfigureAwait(false);

        playbook = playbook with { Parts = [.. playbook.Parts.Where(part => part.HasRecords)] };
        _view.Catalog.Publish(playbook);
        if (change > 0 && !_view.CompleteChange(_taskType, change))
        {
            _self.Tell(new PlaybookMessages.Select(_taskType), ActorRefs.NoSender);
        }

        foreach (var part in playbook.Parts)
        {
            _registry.Get<ActorKeys.Learning>().Tell(new PlaybookChanged(part.Key), ActorRefs.NoSender);
            await TrySaveAsync(() => _runs.AddVersionAsync(part.Key, Edit(playbook).GetActive(part))).ConfigureAwait(false);
        }

        return isReadable;
    }

    private Playbook Select() =>
        new(_taskType, _view.GetSources(_taskType).ConvertAll(source => PlaybookPart.Select(source, Access.Directory, _services.Time.GetUtcNow())));

    private PlaybookEditor Edit(Playbook playbook) => new(playbook, _view.Catalog, _runs, Access.Directory, _services.Time.GetUtcNow());

    private async Task SaveCountsAsync(bool selectsAgain)
    {
        await SelectAsync(selectsAgain).ConfigureAwait(false);
        await TrySaveAsync(async () =>
            {
                foreach (var key in _uncounted.Where(key => Records.CanWrite(key.Audience)))
                {
                    var counts = _runs.GetHoldoutCounts(key, _view.GetPlaybook(key).Control.ResumedMs);
                    counts.FoundHarm = _view.GetPlaybook(key).IsSuspended;
                    var signed = Records.FindOwn(EnvelopeTypes.Holdout, key)?.TryParse(HoldoutCounts.Parser);
                    if (signed is null ? counts.Counts.Count > 0 : !counts.Equals(signed))
                    {
                        RequireStored(await Records.PublishOwnAsync(EnvelopeTypes.Holdout, key, counts).ConfigureAwait(false));
                    }
                }

                _uncounted.Clear();
            })
            .ConfigureAwait(false);
    }

    private static void RequireStored(Reply<Publication> published)
    {
        if (published.Refusal is { Code: ErrorCodes.JournalFailed } refusal)
        {
            throw new IOException(refusal.Message);
        }
    }

    private async Task TrySaveAsync(Func<Task> save)
    {
        try
        {
            await save().ConfigureAwait(false);
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            _log.Warning("Failed to save the playbook of task type {0}. This is retried. Check the disk: {1}", _taskType, e.Message);
            _self.Tell(new SaveFailed(), ActorRefs.NoSender);
        }
    }

    private Reply<LessonEdit> Decide(ILessonCommand command, IReadOnlyList<string> files)
    {
        var controls = Edit(_view.Catalog.GetPlaybook(_taskType));
        try
        {
            return command switch
            {
                LessonCommands.Freeze freeze => controls.Freeze(freeze.At, Access.Directory.GetReaderScope(command.Scope)),
                LessonCommands.Resume => controls.Resume(Access.Directory.GetReaderScope(command.Scope)),
                LessonCommands.Restore restore => new LessonEdit([], [], [.. EditLessons().Value!.Written, .. controls.CopyDecisions(restore.Id).Written]),
                _ => EditLessons(),
            };
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            return Unreadable;
        }

        Reply<LessonEdit> EditLessons() =>
            _view.Read(state => new LessonEditor(_taskType, state, _view, Access, command.Scope, _services.Time.GetUtcNow()) { Files = files }.Decide(command));
    }

    private async Task EditAsync(ILessonCommand command, IActorRef sender)
    {
        var text = (command as LessonCommands.Add)?.Text ?? string.Join(' ', (command as TrajectoryCommands.Reflect)?.Insights ?? []);
        if (command is LessonCommands.Freeze or LessonCommands.Resume)
        {
            // The latest feedback may already suspend the playbook.
            await SaveCountsAsync(selectsAgain: false).ConfigureAwait(false);
        }

        var files = await Task.Run(() => LessonFiles.Find(text, command.Scope)).ConfigureAwait(false);
        var saved = await SaveAsync(command, files).ConfigureAwait(false);
        if (saved.IsRefused)
        {
            sender.Tell(saved.Refusal);
            return;
        }

        await WithdrawObsoleteAsync().ConfigureAwait(false);
        var (edit, publication) = saved.Value;
        var lessons = edit.Preview ?? Find(edit.Ids).ConvertAll(lesson => _view.Catalog.GetStaged(lesson, command.Scope, Access.Directory));
        var isReport = command is LessonCommands.Add or LessonCommands.Publish or LessonCommands.Approve or TrajectoryCommands.Reflect { IsPreview: false };
        var delivery = Task.FromResult<bool?>(null);
        if (isReport)
        {
            _followed.Tell(new TaskTypeUsed(_taskType, edit.Audiences.Contains(Audience.Public)));
            delivery = IsWaitingAsync(edit, publication);
        }

        _ = delivery.PipeTo(sender, success: isWaiting => command switch
            {
                LessonCommands.Freeze or LessonCommands.Resume or PlaybookMessages.Withhold => Done.Instance,
                LessonCommands.Delete or LessonCommands.Hide or LessonCommands.Reject or LessonCommands.Restore => new Retracted(edit.Audiences),
                TrajectoryCommands.Reflect or LessonCommands.Copy => new BulletsReflected(lessons, edit.Audiences[0], edit.Redacted) { IsWaiting = isWaiting },
                _ => lessons is [var lesson] ? lesson with { Redacted = edit.Redacted, IsWaiting = isWaiting } : (object)Unreadable,
            });
    }

    private async Task<Reply<SavedEdit>> SaveAsync(ILessonCommand command, params IReadOnlyList<string> files)
    {
        if (!await SelectAsync().ConfigureAwait(false))
        {
            return Unreadable;
        }

        var edit = Decide(command, files);
        if (edit.IsRefused)
        {
            return edit.Refusal;
        }

        var published = await edit.Value.PublishAsync(Records).ConfigureAwait(false);
        if (published.IsRefused)
        {
            return published.Refusal;
        }

        if (edit.Value.Retracted.Count > 0)
        {
            _services.SharedList?.EraseLessons(_taskType, [.. edit.Value.Retracted.Select(report => report.Lesson!.Text)]);
        }

        await SelectAsync().ConfigureAwait(false);
        return new SavedEdit(edit.Value, published.Value);
    }

    /// <summary>Returns whether no other member has confirmed the lessons, or null if they are not for a circle.</summary>
    private async Task<bool?> IsWaitingAsync(LessonEdit edit, Publication publication)
    {
        if (edit.Audiences.FirstOrDefault(audience => audience.CircleId is not null) is not { } circle)
        {
            return null;
        }

        // A repeated request signs nothing, so the members are asked to confirm the stored records.
        if (!edit.Written.Any(write => write.Audience == circle))
        {
            publication = Records.Send(edit.Ids.SelectMany(Records.FindBySlot).Where(record => record.Audience == circle));
        }

        var confirmations = publication.WaitAsync(needed: 1);
        await ((Task)confirmations).WaitAsync(CatalogLimits.MaxConfirmationWait, _services.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!confirmations.IsCompleted)
        {
            return true;
        }

        var count = await confirmations.ConfigureAwait(false);
        return count == 0;
    }

    private async Task WithdrawObsoleteAsync()
    {
        if (!_view.Read(state => state.Obsolete.Count > 0))
        {
            return;
        }

        var saved = await SaveAsync(new PlaybookMessages.WithdrawObsolete(_taskType)).ConfigureAwait(false);
        if (saved.Refusal is { } refusal)
        {
            _log.Warning("Failed to retract outdated lessons of task type {0}. This is retried every minute. {1}", _taskType, refusal.Message);
        }
    }

    private List<LessonInfo> Find(IEnumerable<string> ids) =>
        _view.Read(state => ids.Distinct().Select(id => state.Find(id)?.Lesson).OfType<LessonInfo>().ToList());

    private sealed record SaveDue;

    private sealed record SaveFailed : IDeadLetterSuppression;

    private sealed record SavedEdit(LessonEdit Edit, Publication Publication);
}
