using System.IO.Compression;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Journal;
using Hyperspace.Actors.Recursive.Listing;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive;

/// <summary>Maps task events and snapshots to their journal messages (<c>tasks_journal.proto</c>).</summary>
internal static class TasksJournal
{
    // An input is over half of a task's disk space. Brotli's fastest levels halve prose, and gain little on short text.
    private const int MinCompressedLength = 2_048;
    private const int BrotliQuality = 1;
    private const int BrotliWindowBits = 18;

    private static readonly RecordMapper Mapper = new RecordMapper()
        .Convert<Refusal, string>(error => error.ToErrorText(), ErrorText.Parse)
        .Except<TaskRequest>(nameof(TaskRequest.Budget), nameof(TaskRequest.IsShared), nameof(TaskRequest.HasDeadline))
        .Except<TaskLineage>(nameof(TaskLineage.IsPrivate));

    /// <summary>The journal format for all task events and the task list snapshot.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat(Mapper)
            .Map<TaskEvents.Begun, TaskBegunV1>("task-begun:1", ToMessage, ToRecord)
            .Map<TaskEvents.Joined, TaskJoinedV1>("task-joined:1")
            .Map<TaskEvents.Interrupted, TaskInterruptedV1>("task-interrupted:1")
            .Map<TaskEvents.StepStarted, StepStartedV1>("task-step-started:1")
            .Map<TaskEvents.StepEnded, StepEndedV1>("task-step-ended:1")
            .Map<TaskEvents.StepInherited, StepInheritedV1>("task-step-inherited:1")
            .Map<TaskEvents.AnswerKept, AnswerKeptV1>("task-answer-kept:1")
            .Map<TaskEvents.BackupStarted, BackupStartedV1>("task-backup-started:1")
            .Map<TaskEvents.SubtaskAsked, SubtaskAskedV1>("task-subtask-asked:1")
            .Map<TaskEvents.Ended, TaskEndedV1>("task-ended:1")
            .Map<TaskEvents.Settled, TaskSettledV1>("task-settled:1")
            .Map<TaskEvents.Rated, TaskRatedV1>("task-rated:1")
            .Map<TaskListEvents.Listed, TaskListedV1>("task-listed:1")
            .Map<TaskListEvents.Closed, TaskClosedV1>("task-closed:1")
            .Map<TaskListEvents.Removed, TaskRemovedV1>("task-removed:1")
            .Map<TaskListState, TaskListSnapshotV1>("task-list:1", ToMessage, ToRecord);

    private static TaskBegunV1 ToMessage(TaskEvents.Begun begun)
    {
        var message = Mapper.Write(begun, new TaskBegunV1 { IsPrivate = !begun.Request.IsShared, MeasuresStandstill = !begun.Request.HasDeadline });
        if (message.Input.Length >= MinCompressedLength)
        {
            var input = Encoding.UTF8.GetBytes(message.Input);
            var compressed = new byte[input.Length];
            if (BrotliEncoder.TryCompress(input, compressed, out var length, BrotliQuality, BrotliWindowBits))
            {
                message.BrotliInput = UnsafeByteOperations.UnsafeWrap(compressed.AsMemory(0, length));
                message.Input = "";
            }
        }

        return message;
    }

    private static TaskEvents.Begun ToRecord(TaskBegunV1 m)
    {
        if (!m.BrotliInput.IsEmpty)
        {
            using var reader = new StreamReader(new BrotliStream(new MemoryStream(m.BrotliInput.ToByteArray()), CompressionMode.Decompress));
            m.Input = reader.ReadToEnd();
        }

        var begun = Mapper.Read<TaskEvents.Begun>(m);
        var lineage = begun.Request.Lineage with { IsPrivate = m.IsPrivate };
        return begun with
        {
            HasAccount = m.HasAccount,
            Request = begun.Request with { Budget = begun.Budget, IsShared = !m.IsPrivate, HasDeadline = !m.MeasuresStandstill, Lineage = lineage },
        };
    }

    private static TaskListSnapshotV1 ToMessage(TaskListState state)
    {
        var listed = state.Rows.Values.Select(row => row.ToEvent());
        var closed = state.Closed.Select(id => state.Rows[id].Task).Select(t => new TaskListEvents.Closed(t.Id, t.Status, t.EndedAt!.Value));
        return new()
        {
            Listed = { listed.Select(e => Mapper.Write(e, new TaskListedV1())) },
            Closed = { closed.Select(e => Mapper.Write(e, new TaskClosedV1())) },
        };
    }

    private static TaskListState ToRecord(TaskListSnapshotV1 m)
    {
        var listed = m.Listed.Select(Mapper.Read<TaskListEvents.Listed>).Aggregate(new TaskListState(), (state, e) => state.Apply(e));
        return m.Closed.Select(Mapper.Read<TaskListEvents.Closed>).Aggregate(listed, (state, e) => state.Apply(e));
    }
}
