using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Handles a request to create a run. The request starts a task, or answers the question of the thread's live task.</summary>
/// <param name="store">The thread store.</param>
/// <param name="threads">The thread operations, which provide a thread's runs.</param>
/// <param name="tasks">The peer's tasks.</param>
/// <param name="actors">The peer's actors.</param>
/// <param name="files">The clients' files.</param>
internal sealed class RunStarter(ThreadStore store, ProtocolThreads threads, A2aTaskService tasks, PeerActors actors, BridgeFiles files)
{
    private const int MaxStoredFieldsLength = ThreadLimits.MaxThreadBytes / 8;

    private readonly StripedLock _threadLocks = new();

    /// <summary>Starts or resumes a run. A thread has one active run, so by default the request waits for an earlier one.</summary>
    /// <param name="threadId">The thread id, or null to use the id in the request body. If neither is set, the run has no thread.</param>
    /// <param name="body">The request body.</param>
    /// <param name="cancellationToken">
    /// Cancels only the preparation of the run. The start itself is always awaited, so that the run can still be canceled if the client has disconnected.
    /// </param>
    public async Task<TaskView> StartAsync(string? threadId, JsonElement body, CancellationToken cancellationToken)
    {
        var run = RunRequest.Parse(body);
        threadId = ResolveThreadId(threadId, body);
        if (body.FindString("on_completion") == "delete" && threadId is not null)
        {
            throw AgentProtocolException.Invalid(
                "\"on_completion\":\"delete\" is not supported for a run in a thread. "
                    + "Delete the thread yourself after you read the result, or create the run without a thread."
            );
        }

        if (run.Resume is not null && threadId is null)
        {
            throw AgentProtocolException.Invalid("'command.resume' requires a thread. Answer a run that has no thread with recursive.answer.");
        }

        if (threadId is null && body.FindString("on_completion") == "keep")
        {
            threadId = store.Create(null, [], ThreadState.Empty).Id;
        }

        if (threadId is null)
        {
            return await tasks.RunAsync(run.ToTask(threadId: null, ThreadState.Empty), CancellationToken.None);
        }

        for (var hasWaited = false; ; hasWaited = true)
        {
            var (task, isAhead) = await _threadLocks.RunAsync(
                threadId,
                () => StartInThreadAsync(threadId, run, body, hasWaited, cancellationToken),
                cancellationToken
            );
            if (!isAhead)
            {
                return task;
            }

            await tasks.WaitAsync(task.Id, cancellationToken);
        }
    }

    private static string? ResolveThreadId(string? threadId, JsonElement body)
    {
        string?[] named = [threadId, body.FindString("thread_id"), body.FindMember("config")?.FindMember("configurable")?.FindString("thread_id")];
        return named.OfType<string>().Distinct().ToList() switch
        {
            [] => null,
            [var only] => only,
            _ => throw AgentProtocolException.Invalid("The request names more than one thread. Remove 'thread_id' from the body."),
        };
    }

    // Returns the request's run, or the run that it must wait for.
    private async Task<(TaskView Run, bool IsAhead)> StartInThreadAsync(
        string threadId,
        RunRequest run,
        JsonElement body,
        bool hasWaited,
        CancellationToken cancellationToken
    )
    {
        var thread = store.Find(threadId);
        if (thread is null)
        {
            if (body.FindString("if_not_exists") != "create")
            {
                throw ThreadStore.CreateNotFoundError(threadId);
            }

            thread = store.Create(threadId, [], ThreadState.Empty);
        }

        var earlier = await threads.GetRunsAsync(thread, cancellationToken);
        var active = earlier.Where(r => r.EndedAt is null).ToList();
        var state = earlier
            .Where(r => r.EndedAt is not null)
            .Aggregate(await threads.GetEarlierStateAsync(thread, cancellationToken), (state, r) => state.After(r));
        var strategy = body.FindString("multitask_strategy") ?? "enqueue";
        var keepsActive = strategy is "enqueue" or "reject";

        // An input that was sent before a question cannot be its answer.
        if (active.LastOrDefault(r => r.Questions.Count > 0) is { } asking && !hasWaited && (run.Resume is not null || keepsActive))
        {
            return (await AnswerAsync(thread.Id, asking, run, state.WithInput(asking)), false);
        }

        if (run.Resume is not null)
        {
            throw AgentProtocolException.Conflict($"Thread '{thread.Id}' has no interrupt to resume. Start a run with 'input' instead.");
        }

        if (active is [var busy, ..] && keepsActive)
        {
            return strategy == "enqueue" && busy.Questions.Count == 0
                ? (busy, true)
                : throw AgentProtocolException.Conflict(
                    $"Thread '{thread.Id}' is busy with run {ProtocolRunMapper.ToRunId(busy.Id)}. "
                        + $"Wait for that run to end, or cancel it by passing \"multitask_strategy\":\"interrupt\"."
                );
        }

        // Validate the new run before the active run is canceled for it.
        var submission = run.ToTask(
            thread.Id,
            state,
            strategy == "interrupt" ? active.Aggregate(state with { Messages = [] }, (kept, r) => kept.WithInput(r)).Messages : []
        );
        foreach (var replaced in active)
        {
            await tasks.CancelIfRunningAsync(replaced.Id, cancellationToken);
            if (strategy == "rollback")
            {
                store.HideRun(ProtocolRunMapper.ToRunId(replaced.Id));
            }
        }

        LabelThread(thread.Id, run.AgentId);
        return (await tasks.RunAsync(submission, CancellationToken.None), false);
    }

    private void LabelThread(string threadId, string agentId) => store.Update(threadId, (changed, _) =>
        {
            // Chat interfaces list an agent's threads by these labels.
            var metadata = (JsonObject)changed.Metadata.DeepClone();
            metadata["graph_id"] = agentId;
            metadata["assistant_id"] = agentId;
            return changed with { Metadata = metadata };
        });

    private async Task<TaskView> AnswerAsync(string threadId, TaskView task, RunRequest run, ThreadState state)
    {
        var runId = ProtocolRunMapper.ToRunId(task.Id);
        var agentId = ProtocolRunMapper.GetAgentId(task);
        if (run.AgentId != RunRequest.DefaultAgentId && run.AgentId != agentId)
        {
            throw AgentProtocolException.Conflict(
                $"Run {runId} of agent '{agentId}' is waiting for an answer. Answer it, or cancel it by passing \"multitask_strategy\":\"interrupt\"."
            );
        }

        if (run.Metadata["budget"] is { } budget && !JsonNode.DeepEquals(budget, ProtocolRunMapper.ToJson(task)["metadata"]!["budget"]))
        {
            throw AgentProtocolException.Invalid($"An answer cannot change the budget of run {runId}. Remove 'metadata.budget'.");
        }

        // A parent graph repeats its input when it is resumed. That input is not an answer, so the run stays interrupted.
        var uploads = new Uploads();
        if ((run.Resume ?? run.ToAnswer(state, uploads)) is not { } resume)
        {
            return task;
        }

        // A run in a thread has a single step, and therefore a single question.
        var interrupt = RunInterrupt.GetAll(task)[0];
        var answer = interrupt.ReadAnswer(resume);
        var json = answer?.ToJsonString(JsonText.Plain) ?? "null";
        var labels = run.Metadata.Count == 0 ? null : new JsonObject { ["metadata"] = run.Metadata.DeepClone() }.ToJsonString(JsonText.Plain);
        var answerText = answer is JsonValue ? answer.ToString() : json;
        var messages = run.GetNewMessages(state) is { Count: > 0 } typed ? typed : [new ChatMessage($"{interrupt.Id}-answer", "user", answerText, labels)];

        await files.StoreAsync(uploads);
        messages = [.. messages.Select(message => message.Fields?.Length > MaxStoredFieldsLength ? message with { Fields = null } : message)];

        // Store the answer first, so that it precedes the reply in every view of the thread.
        var stored = new ThreadAnswer(task.Id.Value, [new(interrupt.Id, "assistant", interrupt.Question.Text), .. messages]);
        store.Update(threadId, (thread, _) => thread with { Answers = [.. thread.Answers ?? [], stored] });
        try
        {
            var command = new TaskCommands.Answer(task.Id, interrupt.Question.StepId, json);
            return await files.LoadContextAsync(await actors.AskTasksAsync<TaskView>(command, cancellationToken: CancellationToken.None));
        }
        catch
        {
            store.Update(threadId, (thread, _) => thread with { Answers = [.. thread.Answers!.Where(a => a != stored)] });
            throw;
        }
    }
}
