using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Workers;

/// <summary>
/// Turns an answer into the task that asked, so that a handler needs no state. A task's step sends that task with its answer. A direct tool call sends only
/// the answer, so the newest questions are cached.
/// </summary>
internal sealed class AskedTasks
{
    private const int EntryOverhead = 256;

    private static readonly Refusal Unknown = new(
        ErrorCodes.InvalidParams,
        "The worker's peer no longer has the task that this call answers. Send the task again without 'taskId'. "
            + "A task from recursive.run keeps its questions, also across a restart."
    );

    private readonly Dictionary<Key, AskedTask> _tasks = [];
    private readonly Queue<(Key Key, int Length)> _order = new();
    private long _length;

    /// <summary>Caches a task if its output is a question.</summary>
    public void Add(string workId, WorkerCommands.Assign work, string? output)
    {
        // The work ID is secret. An ID of the handler's choice could give one tenant the task of another.
        if (WorkerQuestion.Parse(output) is not { } question || question.TaskId != workId)
        {
            return;
        }

        var key = GetKey(work, workId);
        var task = new AskedTask(work.Message.ToValue(), work.Answers, (question.Text, question.Data));
        var length = EntryOverhead + task.Input.Length + output!.Length + task.Answers.Sum(a => a.Question.Length + (a.Data?.Length ?? 0) + a.Answer.Length);
        _tasks[key] = task;
        _order.Enqueue((key, length));
        _length += length;
        while (_length > TaskLimits.MaxAskedLength)
        {
            var oldest = _order.Dequeue();
            _tasks.Remove(oldest.Key);
            _length -= oldest.Length;
        }
    }

    /// <summary>Returns work with the input and the answers of its whole task. Work that answers no question is unchanged.</summary>
    public Reply<WorkerCommands.Assign> Restore(WorkerCommands.Assign work)
    {
        if (work.Message.ReplyTo is not { } id)
        {
            return work;
        }

        if ((WorkerInput.ParseAskedTask(work.Origin) ?? _tasks.GetValueOrDefault(GetKey(work, id))) is not { } task)
        {
            return Unknown;
        }

        return work with
        {
            Message = TaskMessage.FromValue(task.Input) with { ConversationId = work.Message.ConversationId, ReplyTo = id },
            Answers = [.. task.Answers, new(task.Question.Text, task.Question.Data, work.Message.ToValue())],
        };
    }

    // The work ID of a step can follow from an idempotency key that another tenant could guess. Its tree's ID also depends on its start time.
    private static Key GetKey(WorkerCommands.Assign work, string workId) =>
        new(work.Peer, work.TaskType, workId, WorkerInput.ParseOrigin(work.Origin)?.Lineage?.Tree);

    private readonly record struct Key(string Peer, string TaskType, string WorkId, long? Tree);
}
