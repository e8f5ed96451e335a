using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Redacts runs and adds them to the <see cref="RunLog"/>. This type is thread-safe.</summary>
public sealed class RunRecorder
{
    private readonly RunLog _log;
    private readonly FeedbackExchange _feedback;
    private readonly LearningAccess _access;
    private readonly Func<PlaybookKey, long> _getResumedMs;
    private readonly Action<RunRecorded> _publish;
    private readonly TimeProvider _time;

    internal RunRecorder(
        RunLog log,
        FeedbackExchange feedback,
        LearningAccess access,
        Func<PlaybookKey, long> getResumedMs,
        Action<RunRecorded> publish,
        TimeProvider time
    )
    {
        _log = log;
        _feedback = feedback;
        _access = access;
        _getResumedMs = getResumedMs;
        _publish = publish;
        _time = time;
    }

    /// <summary>Stores an adapter's run under its ID, and returns that ID. Recording an ID again changes nothing.</summary>
    public async Task<Reply<string>> RecordAsync(string id, TrajectoryCommands.Record command)
    {
        var added = await AddAsync(id, command).ConfigureAwait(false);
        if (added.Value is { } locator)
        {
            _publish(new RunRecorded(locator, command));
        }

        return added.Refusal is { Code: not ErrorCodes.Conflict } refusal ? refusal : id;
    }

    /// <summary>Stores a run that came with its reward, and returns its locator.</summary>
    internal async Task<Reply<string>> AddRatedAsync(string id, TrajectoryCommands.Record command)
    {
        var added = await AddAsync(id, command).ConfigureAwait(false);
        if (added.Value is { } locator)
        {
            var reward = new Feedback { IsReviewer = command.IsReviewed, Reward = command.Reward };
            await _log.RateAsync(locator, [reward]).ConfigureAwait(false);
        }

        return added;
    }

    private async Task<Reply<string>> AddAsync(string id, TrajectoryCommands.Record command)
    {
        var now = _time.GetUtcNow();
        var redacted = TrajectoryMapper.FromRecord(command, new Redactor(Audience.Private), now);
        if (redacted.IsRefused)
        {
            return redacted.Refusal;
        }

        try
        {
            var run = Describe(id, command, redacted.Value, now);
            if (!await _log.AddAsync(run).ConfigureAwait(false))
            {
                return new Refusal(ErrorCodes.Conflict, "The run is already recorded.");
            }

            await _feedback.CollectAsync(run.Run.Locator).ConfigureAwait(false);
            return run.Run.Locator;
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            return FeedbackExchange.ToRefusal(e);
        }
    }

    private NewRun Describe(string id, TrajectoryCommands.Record command, Trajectory redacted, DateTimeOffset now)
    {
        var playbook = new PlaybookKey(command.TaskType, _access.GetReflectionAudience(command));
        var conversation = new Conversation(command.Adapter?.User, command.Adapter?.Conversation ?? command.Input ?? id);
        var run = new LoggedRun(RunKeys.GetLocator(id), playbook, now)
        {
            Model = command.Adapter?.Model,
            TokenId = command.Scope.TokenId,
            Source = conversation.Source,
            HasOutsideText = command.Steps.Any(step => _access.IsOutside(step.Name, command)),

            // Each distinct share has its own counts, which outlast the runs.
            Share = Math.Round(command.Exposure?.Share ?? 0, 3),
            IsHeldOut = command.Exposure?.IsHeldOut ?? false,
        };
        var content = new RunContent
        {
            Id = id,
            Run = redacted,
            Lessons = { command.Exposure?.Lessons ?? [] },
            Project = LearningAccess.GetProject(command.Scope, playbook.Audience) ?? "",
            PublishesCounts = _access.PublishesCounts(command),
        };
        var user = conversation.User is null ? null : RunKeys.HashUser(conversation.User);
        return new NewRun(run, content, user, conversation.GetNumber(playbook, now), _getResumedMs(playbook));
    }
}
