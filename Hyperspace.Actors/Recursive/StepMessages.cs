using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive;

/// <summary>Turns a step's input into its worker's parameters, and the worker's result into one value, however the worker was selected.</summary>
internal sealed class StepMessages(InvocationServices services, FileStore files, ConversationStore conversations, ITaskPlaybooks playbooks)
{
    /// <summary>Returns the only worker that may continue the task's conversation, or null.</summary>
    public ToolId? FindWorker(TaskState state, StepState step) => conversations.FindWorker(state.Begun.Request, step.Step.Work);

    /// <inheritdoc cref="ConversationStore.GetResumeDelay"/>
    public TimeSpan GetResumeDelay(TaskState state) => conversations.GetResumeDelay(state.Begun.Request);

    /// <inheritdoc cref="ConversationStore.TryClaim"/>
    public Task? TryClaim(TaskState state, StepState step, ToolId worker, CancellationToken attempt) =>
        conversations.TryClaim(state.Begun.Request, step.Step.Work, worker, lost: step.Status == WorkStatus.Working ? step.Worker : null, attempt);

    /// <summary>Returns the definition of the tool that a step names by its ID, or null if the step names none or its provider does not list it.</summary>
    public ValueTask<ToolDefinition?> FindNamedAsync(TaskState state, StepState step, CancellationToken cancellationToken) =>
        step.Step.NamesWorker ? FindAsync(state, step, new(step.Step.Work), cancellationToken) : default;

    /// <summary>Returns the caller's lessons for a step's worker, or null. A plain tool receives none.</summary>
    /// <param name="state">The state of the task.</param>
    /// <param name="step">The step.</param>
    /// <param name="worker">The worker.</param>
    /// <param name="selected">The worker's definition, or null if no search has returned it.</param>
    public async Task<CarriedLessons?> SelectLessonsAsync(TaskState state, StepState step, ToolId worker, ToolDefinition? selected)
    {
        if (TaskRuns.FindTaskType(state, step) is not { } taskType)
        {
            return null;
        }

        if (selected is null)
        {
            selected = await FindAsync(state, step, worker, CancellationToken.None).ConfigureAwait(false);
        }

        var isAgent =
            selected is not null
            && (selected.Name.StartsWith(WorkerTags.TypePrefix, StringComparison.Ordinal) || selected.Capabilities.Contains(WorkerTags.A2a));
        if (!isAgent)
        {
            return null;
        }

        var request = state.Begun.Request.ForStep(step.Step);
        var delivery = new StepDelivery(taskType, TaskRuns.GetInput(state, step), LessonRules.GetReaders(state.Begun.Request, step.Step), worker.GetProvider())
        {
            ShareLessons = LessonRules.SharesLessons(request, step.Step, taskType),
            ConversationId = request.ConversationId,
        };
        var carried = await playbooks.SelectAsync(delivery).ConfigureAwait(false);
        return carried is null ? null : carried with { Lessons = carried.Lessons with { IsReviewable = TaskRuns.IsReviewable(state) } };
    }

    /// <summary>Returns the party that receives a step's output.</summary>
    public WorkCaller GetCaller(TaskState state, StepState step) =>
        WorkCaller.Of(LessonRules.GetReaders(state.Begun.Request, step.Step), services.Catalog.Self.ToString());

    /// <summary>Returns the parameters of a step's call. A worker receives a message, and any other tool receives the input's data.</summary>
    public string CreateParameters(TaskState state, StepState step, ToolDefinition? tool, string input, WorkOrigin origin)
    {
        if (
            tool is not null
            && (step.Step.Kind != StepKind.Tool || (tool.Capabilities.Contains(WorkerTags.Agent) && WorkerInput.IsSupportedBy(tool.InputSchema)))
        )
        {
            return WorkerInput.CreateParameters(tool.InputSchema, input, origin, conversations.GetId(state.Begun.Request));
        }

        // Tools take objects, so text becomes the parameter "message". Files beside the data stay in the input, so that the tool's schema can refuse them.
        input = TaskMessage.WithoutHistory(input);
        var data = TaskMessage.Unwrap(input);
        data = FileRef.FindAll(data).Count == FileRef.FindAll(input).Count ? data : input;
        return data.StartsWith('"') ? WorkerInput.CreateParameters("{}", data, origin) : data;
    }

    /// <summary>Stores the files and the conversation of a worker's result. After a refusal, the step requests the same result again.</summary>
    public async ValueTask<Reply<InvocationResult>> ReceiveAsync(TaskState state, StepState step, ToolId worker, Reply<InvocationResult> reply)
    {
        if (reply.Value is not { Ok: true } result)
        {
            return reply;
        }

        try
        {
            await conversations.BindAsync(state.Begun.Request, step.Step.Work, worker).ConfigureAwait(false);
        }
        catch (Exception e) when (FileStore.IsStorageFailure(e))
        {
            return new Refusal(ErrorCodes.JournalFailed, $"The conversation's worker could not be stored: {e.Message}");
        }

        if (result.Blocks.Count > 0 && WorkerQuestion.Parse(result.Structured) is null)
        {
            reply = await FileBlocks.StoreAsync(files, result, TaskFiles.GetHolder(state.Begun.Id)).ConfigureAwait(false);
        }

        if (reply.IsRefused)
        {
            return reply.Refusal with { Code = ErrorCodes.JournalFailed };
        }

        var unheld = await HoldAsync(state, reply.Value.Structured).ConfigureAwait(false);
        return unheld is null ? reply : unheld with { Code = ErrorCodes.JournalFailed };
    }

    /// <summary>Keeps the files of an output as long as the task. Returns a refusal if the storage fails.</summary>
    public ValueTask<Refusal?> HoldAsync(TaskState state, string? output) => files.HoldAsync(state.Begun.Id, state.Begun.Request, FileRef.FindAll(output));

    private async ValueTask<ToolDefinition?> FindAsync(TaskState state, StepState step, ToolId tool, CancellationToken cancellationToken)
    {
        if (ToolDefinitionValidation.ParseId(tool) is not var (provider, name))
        {
            return null;
        }

        if (!WorkerQueues.HoldsCalls(WorkerQueues.ForTool(name)))
        {
            return new ToolDefinition(name, "", [WorkerTags.Agent], WorkerInput.Schema, step.Cost);
        }

        var scope = state.Begun.Request.ForStep(step.Step).Scope;
        if (provider == services.Catalog.Self)
        {
            return services.Catalog.FindForLocalCall(name)?.Definition;
        }

        var record = await services.GetCapabilityRecordAsync(provider, name, scope, cancellationToken).ConfigureAwait(false);
        return record?.Find(name);
    }
}
