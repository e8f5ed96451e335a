using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Event;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>
/// The entity that curates the playbook of one task type. It decides and signs this peer's edits one at a time.
/// It stores nothing: edits go to the record store, and reads to the <see cref="LessonView"/>.
/// </summary>
internal sealed class PlaybookCuratorActor : HandlerActor
{
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(30);
    private static readonly Refusal Unreadable = new(
        ErrorCodes.JournalFailed,
        "Failed to read the stored lessons. Check the disk or the database, then retry."
    );

    private readonly string _taskType;
    private readonly TrajectoryServices _services;
    private readonly LessonView _view;
    private readonly IActorRef _followed;
    private readonly ILoggingAdapter _log = Context.GetLogger();

    public PlaybookCuratorActor(string taskType, TrajectoryServices services, LessonView view, IActorRef followed)
    {
        _taskType = taskType;
        _services = services;
        _view = view;
        _followed = followed;
        Context.SetReceiveTimeout(IdleTimeout);
        Receive<ReceiveTimeout>(_ => Context.Parent.Tell(new Passivate(StopEntity.Instance)));
        ReceiveInTurn<ILessonCommand>(EditAsync);
        ReceiveInTurn<PlaybookMessages.WithdrawObsolete>((_, _) => WithdrawObsoleteAsync());
        Receive<StopEntity>(_ => Context.Stop(Self));
    }

    private LearningAccess Access => _services.Access;

    private RecordExchange Records => _services.Records;

    // The next message waits for the handler, so that each edit sees the previous one.
    private void ReceiveInTurn<T>(Func<T, IActorRef, Task> handler) => Receive<T>(message => RunTask(() => handler(message, Sender)));

    private async Task EditAsync(ILessonCommand command, IActorRef sender)
    {
        var text = (command as LessonCommands.Add)?.Text ?? string.Join(' ', (command as TrajectoryCommands.Reflect)?.Insights ?? []);
        var files = await Task.Run(() => LessonFiles.Find(text, command.Scope)).ConfigureAwait(false);
        var saved = await SaveAsync(command.Scope, editor => editor.Decide(command), files).ConfigureAwait(false);
        if (saved.IsRefused)
        {
            sender.Tell(saved.Refusal);
            return;
        }

        await WithdrawObsoleteAsync().ConfigureAwait(false);
        var (edit, publication) = saved.Value;
        var lessons = edit.Preview ?? Find(edit.Ids);
        var isReport = command is LessonCommands.Add or LessonCommands.Publish or LessonCommands.Approve or TrajectoryCommands.Reflect { IsPreview: false };
        if (isReport)
        {
            _followed.Tell(new TaskTypeUsed(_taskType, edit.Audiences.Contains(Audience.Public)));
        }

        var delivery = isReport ? IsWaitingAsync(edit, publication) : Task.FromResult<bool?>(null);
        _ = delivery.PipeTo(sender, success: isWaiting => command switch
            {
                LessonCommands.Delete or LessonCommands.Reject or TrajectoryCommands.Retract => new Retracted(edit.Audiences),
                TrajectoryCommands.Reflect or LessonCommands.Copy => new BulletsReflected(lessons, edit.Audiences[0], edit.Redacted) { IsWaiting = isWaiting },
                _ => lessons is [var lesson] ? lesson with { Redacted = edit.Redacted, IsWaiting = isWaiting } : (object)Unreadable,
            });
    }

    private async Task<Reply<SavedEdit>> SaveAsync(ProjectScope scope, Func<LessonEditor, Reply<LessonEdit>> decide, params IReadOnlyList<string> files)
    {
        if (!await _view.WaitAsync().ConfigureAwait(false))
        {
            return Unreadable;
        }

        var edit = _view.Read(state => decide(new LessonEditor(_taskType, state, Access, scope, _services.Time.GetUtcNow()) { Files = files }));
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

        await _view.WaitAsync().ConfigureAwait(false);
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
        var confirmations = edit.Written.Any(write => write.Audience == circle)
            ? publication.Confirmations
            : Records.SendToCircleAsync(circle.CircleId!, [.. edit.Ids.SelectMany(Records.FindBySlot).Where(record => record.Audience == circle)]);
        await ((Task)confirmations).WaitAsync(CatalogLimits.MaxConfirmationWait, _services.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return !confirmations.IsCompleted || await confirmations.ConfigureAwait(false) == 0;
    }

    private async Task WithdrawObsoleteAsync()
    {
        if (!_view.Read(state => state.Obsolete.Count > 0))
        {
            return;
        }

        var saved = await SaveAsync(ProjectScope.Unrestricted, editor => editor.WithdrawObsolete()).ConfigureAwait(false);
        if (saved.Refusal is { } refusal)
        {
            _log.Warning("Failed to retract outdated lessons of task type {0}. This is retried every minute. {1}", _taskType, refusal.Message);
        }
    }

    private List<BulletView> Find(IEnumerable<string> ids) =>
        _view.Read(state => ids.Distinct().Select(id => state.Find(id)?.Lesson).OfType<BulletView>().ToList());

    private sealed record SavedEdit(LessonEdit Edit, Publication Publication);
}
