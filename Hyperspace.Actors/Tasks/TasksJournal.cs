using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Tasks.Execution;
using Hyperspace.Actors.Tasks.Journal;
using Hyperspace.Actors.Tasks.Listing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tasks;

/// <summary>Maps task events and snapshots to their journal messages (<c>tasks_journal.proto</c>).</summary>
internal static class TasksJournal
{
    /// <summary>The journal format for all task events and the task list snapshot.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<TaskEvents.Begun, TaskBegunV1>("task-begun:1", ToMessage, ToRecord)
            .Map<TaskEvents.StepStarted, StepStartedV1>("task-step-started:1", ToMessage, m => new TaskEvents.StepStarted(
                m.StepId,
                m.Attempt,
                m.HasWorker ? new ToolId(m.Worker) : null,
                m.Input,
                FromTicks(m.AtTicks)
            )
            {
                PriceMicro = m.HasPriceMicro ? m.PriceMicro : null,
            })
            .Map<TaskEvents.StepEnded, StepEndedV1>("task-step-ended:1", ToMessage, m => new TaskEvents.StepEnded(
                m.StepId,
                m.Attempt,
                (StepOutcome)m.End,
                m.HasOutput ? m.Output : null,
                m.HasError ? ErrorText.Parse(m.Error) : null,
                new Amount(m.CostMicro, Currency.Parse(m.Currency)),
                FromTicks(m.AtTicks)
            )
            {
                Text = m.HasText ? m.Text : null,
                Blocks = [.. m.Blocks],
            })
            .Map<TaskEvents.SubtaskAsked, SubtaskAskedV1>("task-subtask-asked:1", ToMessage, m => new TaskEvents.SubtaskAsked(
                m.StepId,
                m.Version,
                [.. m.Questions.Select(q => new TaskQuestion(q.StepId, q.Text, q.HasData ? q.Data : null, q.IsApproval, q.Round))],
                FromTicks(m.AtTicks)
            ))
            .Map<TaskEvents.Ended, TaskEndedV1>("task-ended:1", ToMessage, m => new TaskEvents.Ended(
                (WorkStatus)m.Status,
                m.HasError ? ErrorText.Parse(m.Error) : null,
                FromTicks(m.AtTicks)
            ))
            .Map<TaskEvents.Settled, TaskSettledV1>(
                "task-settled:1",
                r => new TaskSettledV1
                {
                    SpentMicro = r.Spent.MicroUnits,
                    Currency = r.Spent.Currency.ToString(),
                    MayBeRefunded = r.MayBeRefunded,
                },
                m => new TaskEvents.Settled(new Amount(m.SpentMicro, Currency.Parse(m.Currency)), m.MayBeRefunded)
            )
            .Map<TaskListEvents.Listed, TaskListedV1>("task-listed:1", ToMessage, ToRecord)
            .Map<TaskListEvents.Closed, TaskClosedV1>("task-closed:1", ToMessage, ToRecord)
            .Map<TaskListEvents.Removed, TaskRemovedV1>("task-removed:1", e => new() { Id = e.Id.Value }, m => new(new TaskId(m.Id)))
            .Map<TaskListState, TaskListSnapshotV1>("task-list:1", ToMessage, ToRecord);

    private static TaskBegunV1 ToMessage(TaskEvents.Begun record)
    {
        var request = record.Request;
        var message = new TaskBegunV1
        {
            Id = record.Id.Value,
            Input = request.Input,
            BudgetMicro = record.Budget.MicroUnits,
            Currency = record.Budget.Currency.ToString(),
            TimeoutTicks = request.Timeout.Ticks,
            IsPrivate = !request.IsShared,
            Path = { request.Lineage.Path },
            MaxTasks = request.Lineage.MaxTasks,
            AtTicks = record.At.UtcTicks,
            IncludesResults = request.Sharing.IncludesResults,
        };
        SetIfNotNull(request.TaskType, value => message.TaskType = value);
        SetIfNotNull(request.Plan, value => message.Plan = value);
        SetIfNotNull(request.SessionId?.Value, value => message.SessionId = value);
        SetIfNotNull(request.Context, value => message.Context = value);
        SetIfNotNull(request.Traceparent, value => message.Traceparent = value);
        SetIfNotNull(request.Audience?.Value, value => message.Audience = value);
        SetIfNotNull(request.Sharing.Audience?.Value, value => message.RunAudience = value);
        SetIfNotNull(ToOwner(request.Owner), value => message.Owner = value);
        SetIfNotNull(request.ResumedFrom?.Value, value => message.ResumedFrom = value);
        if (request.Sharing.Reward is { } reward)
        {
            message.Reward = reward;
        }

        return message;
    }

    private static TaskEvents.Begun ToRecord(TaskBegunV1 m)
    {
        var budget = new Amount(m.BudgetMicro, Currency.Parse(m.Currency));
        var request = new TaskRequest(
            m.Input,
            m.HasTaskType ? m.TaskType : null,
            m.HasPlan ? m.Plan : null,
            m.HasSessionId ? new SessionId(m.SessionId) : null,
            budget,
            TimeSpan.FromTicks(m.TimeoutTicks)
        )
        {
            Context = m.HasContext ? m.Context : null,
            IsShared = !m.IsPrivate,
            Owner = m.HasOwner ? new Audience(m.Owner) : Audience.Private,
            Audience = m.HasAudience ? new Audience(m.Audience) : null,
            Sharing = new TaskSharing(m.HasRunAudience ? new Audience(m.RunAudience) : null, m.IncludesResults, m.HasReward ? m.Reward : null),
            Lineage = new TaskLineage([.. m.Path], m.MaxTasks, m.IsPrivate),
            Traceparent = m.HasTraceparent ? m.Traceparent : null,
            ResumedFrom = m.HasResumedFrom ? new TaskId(m.ResumedFrom) : null,
        };
        return new TaskEvents.Begun(new TaskId(m.Id), request, budget, FromTicks(m.AtTicks));
    }

    private static StepStartedV1 ToMessage(TaskEvents.StepStarted record)
    {
        var message = new StepStartedV1
        {
            StepId = record.StepId,
            Attempt = record.Attempt,
            Input = record.Input,
            AtTicks = record.At.UtcTicks,
        };
        SetIfNotNull(record.Worker?.Value, value => message.Worker = value);
        if (record.PriceMicro is { } price)
        {
            message.PriceMicro = price;
        }

        return message;
    }

    private static StepEndedV1 ToMessage(TaskEvents.StepEnded record)
    {
        var message = new StepEndedV1
        {
            StepId = record.StepId,
            Attempt = record.Attempt,
            End = (int)record.End,
            CostMicro = record.Cost.MicroUnits,
            Currency = record.Cost.Currency.ToString(),
            AtTicks = record.At.UtcTicks,
            Blocks = { record.Blocks },
        };
        SetIfNotNull(record.Output, value => message.Output = value);
        SetIfNotNull(record.Text, value => message.Text = value);
        SetIfNotNull(record.Error?.ToErrorText(), value => message.Error = value);
        return message;
    }

    private static SubtaskAskedV1 ToMessage(TaskEvents.SubtaskAsked record) =>
        new()
        {
            StepId = record.StepId,
            Version = record.Version,
            Questions = { record.Questions.Select(ToMessage) },
            AtTicks = record.At.UtcTicks,
        };

    private static SubtaskAskedV1.Types.Question ToMessage(TaskQuestion question)
    {
        var message = new SubtaskAskedV1.Types.Question
        {
            StepId = question.StepId,
            Text = question.Text,
            IsApproval = question.IsApproval,
            Round = question.Round,
        };
        SetIfNotNull(question.Data, value => message.Data = value);
        return message;
    }

    private static TaskEndedV1 ToMessage(TaskEvents.Ended record)
    {
        var message = new TaskEndedV1 { Status = (int)record.Status, AtTicks = record.At.UtcTicks };
        SetIfNotNull(record.Error?.ToErrorText(), value => message.Error = value);
        return message;
    }

    private static TaskListedV1 ToMessage(TaskListEvents.Listed record)
    {
        var message = new TaskListedV1 { Id = record.Id.Value, AtTicks = record.At.UtcTicks };
        SetIfNotNull(record.TaskType, value => message.TaskType = value);
        SetIfNotNull(record.SessionId?.Value, value => message.SessionId = value);
        SetIfNotNull(ToOwner(record.Owner), value => message.Owner = value);
        return message;
    }

    private static TaskListEvents.Listed ToRecord(TaskListedV1 m) =>
        new(
            new TaskId(m.Id),
            m.HasTaskType ? m.TaskType : null,
            m.HasSessionId ? new SessionId(m.SessionId) : null,
            FromTicks(m.AtTicks),
            m.HasOwner ? new(m.Owner) : null
        );

    private static string? ToOwner(Audience? owner) => owner == Audience.Private ? null : owner?.Value;

    private static TaskClosedV1 ToMessage(TaskListEvents.Closed record) =>
        new()
        {
            Id = record.Id.Value,
            Status = (int)record.Status,
            AtTicks = record.At.UtcTicks,
        };

    private static TaskListEvents.Closed ToRecord(TaskClosedV1 m) => new(new TaskId(m.Id), (WorkStatus)m.Status, FromTicks(m.AtTicks));

    private static TaskListSnapshotV1 ToMessage(TaskListState state) =>
        new()
        {
            Listed = { state.Tasks.Values.Select(t => ToMessage(new TaskListEvents.Listed(t.Id, t.TaskType, t.SessionId, t.StartedAt, t.Owner))) },
            Closed =
            {
                state.Tasks.Values.Where(t => t.EndedAt is not null).Select(t => ToMessage(new TaskListEvents.Closed(t.Id, t.Status, t.EndedAt!.Value))),
            },
        };

    private static TaskListState ToRecord(TaskListSnapshotV1 m)
    {
        var listed = m.Listed.Select(ToRecord).Aggregate(new TaskListState(), (state, e) => state.Apply(e));
        return m.Closed.Select(ToRecord).Aggregate(listed, (state, e) => state.Apply(e));
    }

    private static void SetIfNotNull(string? value, Action<string> set)
    {
        if (value is not null)
        {
            set(value);
        }
    }

    private static DateTimeOffset FromTicks(long ticks) => new(ticks, TimeSpan.Zero);
}
