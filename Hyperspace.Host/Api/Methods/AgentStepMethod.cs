using System.Collections.Concurrent;
using System.Text.Json;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements <c>agent.step</c>. Budget and learning fail independently, as warnings, so that neither hides the other's result.</summary>
internal sealed class AgentStepMethod(AgentBackend backend)
{
    private const string Unpriced = "A budget cannot limit a model that has no price. Set the middleware's 'price', which is 0 for a free model.";
    private const int MaxCachedLength = 250_000;

    private readonly ConcurrentDictionary<string, string> _signatures = [];
    private readonly DuplicateRuns _duplicates = new();
    private int _cachedLength;

    public ApiMethod Create() => ApiMethod.Create((Dto.AgentStep request, CancellationToken ct) => StepAsync(request, ct));

    private static TrajectoryStepView ToStep(Dto.AgentCall call)
    {
        var error = ReturnedError.Find(call.Output, call.Ok);
        var output = error is null ? call.Output : null;
        return new TrajectoryStepView(
            Kind: StepKinds.Tool,
            Name: call.Name,
            Thought: null,
            Input: call.Input,
            Output: output,
            Cost: Amount.MicroUsdc(0),
            Duration: TimeSpan.Zero,
            Ok: error is null,
            Error: error
        );
    }

    private Dictionary<string, string>? GetSignatures(Dto.AgentStep request) =>
        request.Parameters?.ToDictionary(tool => tool.Key, tool => GetSignature(tool.Value));

    // An agent repeats its tools with every request.
    private string GetSignature(string parameters)
    {
        if (_signatures.TryGetValue(parameters, out var known))
        {
            return known;
        }

        if (Interlocked.Add(ref _cachedLength, parameters.Length) > MaxCachedLength)
        {
            _signatures.Clear();
            _cachedLength = 0;
        }

        return _signatures[parameters] = ToolSignature.Create(parameters.Split(',', StringSplitOptions.RemoveEmptyEntries));
    }

    private static string? GetConversationId(Dto.AgentStep request) =>
        request.Conversation ?? (request.SystemPrompt is null ? request.Task : $"{request.SystemPrompt}\n{request.Task}");

    private static bool? IsOpening(Dto.AgentStep request) => request.Conversation is null ? true : request.Opening;

    private static AssignedLessons ToAssignment(Dto.WorkerAssignment task)
    {
        CallerRelation? relation = task.Caller is { } caller ? Enum.Parse<CallerRelation>(caller.Relation, ignoreCase: true) : null;
        return new(task.TaskType, task.Lessons ?? [], relation, task.Caller is { HeldOut: true });
    }

    private static bool ViolatesSchema(Dto.StructuredAnswer answer)
    {
        try
        {
            return JsonSchema.TryCompile(answer.Schema.GetRawText(), out var schema, out _)
                && schema.Validate(JsonElement.Parse(answer.Json)) is [{ IsLimit: false }, ..];
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            // The answer is not JSON, or has an unpaired surrogate.
            return true;
        }
    }

    private static Dto.AgentGuidance Deny(string reason) => new(Instructions: "", Allowed: false, Warnings: [reason], MaxCost: 0, MaxTokens: 0);

    private static Dto.AgentGuidance Warn(Dto.AgentGuidance guidance, string? warning) =>
        warning is null ? guidance : guidance with { Warnings = [.. guidance.Warnings, warning] };

    private async Task<Dto.AgentGuidance> StepAsync(Dto.AgentStep request, CancellationToken cancellationToken)
    {
        var guidance = await CheckBudgetAsync(request.Usage, cancellationToken);
        if (request.Run is { } run)
        {
            return await RecordAsync(request, run, guidance);
        }

        if (guidance.Allowed && request is { Tools: { } tools, Lessons: not false })
        {
            return await AdviseAsync(request, tools, guidance, cancellationToken);
        }

        return guidance;
    }

    private async Task<Dto.AgentGuidance> CheckBudgetAsync(Dto.AgentUsage? usage, CancellationToken cancellationToken)
    {
        var allowed = new Dto.AgentGuidance(Instructions: "", Allowed: true, Warnings: []);
        if (usage is null)
        {
            return allowed;
        }

        var hasLimits = usage.Budget is not null || usage.MaxTokens is not null;
        if (usage.SessionId is not null && hasLimits)
        {
            throw JsonRpcException.BadParams("A session has its own limits. Pass 'usage.sessionId', or 'usage.budget' and 'usage.maxTokens'.");
        }

        try
        {
            return await CountAsync(usage, cancellationToken);
        }
        catch (JsonRpcException e) when (e.StableCode is ErrorCodes.SessionNotFound or ErrorCodes.SessionEnded)
        {
            // A mistyped or ended session must not mean an unlimited budget.
            return Deny(e.Message);
        }
        catch (JsonRpcException e)
        {
            return Warn(allowed, $"The usage was not counted. {e.Message}");
        }
    }

    private async Task<Dto.AgentGuidance> CountAsync(Dto.AgentUsage usage, CancellationToken cancellationToken)
    {
        var hasBudget = usage.Budget is not null || usage.SessionId is not null;
        var cost = hasBudget ? usage.Cost : null;
        var session = new SessionId(usage.SessionId ?? DeriveSessionId(usage));
        var report = new SessionCommands.ReportUsage(session, usage.MeterId, (cost ?? 0).ToAmount(Currency.Usdc.Code), usage.Tokens ?? 0)
        {
            Scope = backend.Scope,
            ServesEndUsers = true,
        };
        var allowance = await ReportAsync(report, usage, cancellationToken);
        decimal? maxCost = hasBudget ? allowance.MaxCost.ToDecimal() : null;
        var isSpent = cost >= maxCost || report.Tokens >= allowance.MaxTokens;

        // Every session has a budget, which may be meant only for tools if the session also limits tokens.
        if (hasBudget && cost is null && (usage.Budget is not null || allowance.MaxTokens is null))
        {
            return Deny(Unpriced);
        }

        return new Dto.AgentGuidance(
            Instructions: "",
            Allowed: !isSpent,
            Warnings: [],
            MaxCost: maxCost,
            MaxTokens: allowance.MaxTokens,
            SessionId: session.Value
        );
    }

    // A tenant's replicas share the session of their limits. A budget for each process would renew itself at every cold start.
    private string DeriveSessionId(Dto.AgentUsage usage)
    {
        var isShared = backend.Scope.Tenant is not null && (usage.Budget is not null || usage.MaxTokens is not null);
        var key = isShared ? $"limits/{usage.Budget?.ToAmount(Currency.Usdc.Code).MicroUnits}/{usage.MaxTokens}" : $"meter/{usage.MeterId}";

        // After a rollback, a narrower token could not use the session of a wider one, and would have no budget.
        return StateMethods.DeriveSessionId((backend.Scope with { KeySpace = null }).Partition + key);
    }

    private async Task<MeterAllowance> ReportAsync(SessionCommands.ReportUsage report, Dto.AgentUsage usage, CancellationToken cancellationToken)
    {
        try
        {
            return await backend.AskSessionAsync<MeterAllowance>(report, cancellationToken);
        }
        catch (JsonRpcException e) when (e.StableCode == ErrorCodes.SessionNotFound && usage.SessionId is null)
        {
            var begin = new SessionCommands.Begin(report.SessionId, "middleware", (usage.Budget ?? 0).ToAmount(Currency.Usdc.Code), null)
            {
                Scope = backend.Scope,
                MaxTokens = usage.MaxTokens,
            };
            await backend.AskSessionAsync<SessionView>(begin, cancellationToken);
            return await backend.AskSessionAsync<MeterAllowance>(report, cancellationToken);
        }
    }

    private async Task<Dto.AgentGuidance> AdviseAsync(
        Dto.AgentStep request,
        IReadOnlyList<string> tools,
        Dto.AgentGuidance guidance,
        CancellationToken cancellationToken
    )
    {
        // Without a conversation or a task, nothing tells runs apart, so each is assigned by itself.
        var conversation = request.Lessons is null
            ? new Conversation(request.User, GetConversationId(request) ?? Guid.NewGuid().ToString(), IsOpening(request))
            : null;
        var run = new Occasion.Run(request.TaskType, request.Task, tools, GetSignatures(request))
        {
            SystemPrompt = request.SystemPrompt,
            Messages = request.Messages,
            Assignment = request.Assignment is { } task ? ToAssignment(task) : null,
        };
        var built = await backend.AdviseAsync(run, conversation, cancellationToken);
        return guidance with
        {
            Instructions = built.Format(),
            Matches = built.FormatMatches(),
            Exposure = new(built.Exposure.Lessons, built.Exposure.IsHeldOut, built.Exposure.Share),
        };
    }

    private async Task<Dto.AgentGuidance> RecordAsync(Dto.AgentStep request, Dto.EndedRun run, Dto.AgentGuidance guidance)
    {
        var record = new TrajectoryCommands.Record(request.TaskType, request.Task, ApiResults.MapAll(run.Calls, ToStep), run.Answer, 0, null)
        {
            Scope = backend.Scope,
            User = request.User,
            Adapter = new AdapterRun(request.Model, request.Tools ?? [])
            {
                HasCrashed = run.Crashed || (run.Structured is { } answer && ViolatesSchema(answer)),
                HasOutsideLessons = request.Assignment is { } task && ToAssignment(task).Caller == CallerRelation.Outside,
                IsReviewedAsTask = request.Assignment is { Caller.Reviews: true } && request.Assignment.TaskType == request.TaskType,
                IsOpening = IsOpening(request),
                RunId = run.Id,
                GatewaySettings = RequestScope.Caller.GatewaySettings,
                StartedAt = run.StartedAt,
                CallKeys = run.CallKeys ?? [],
                Conversation = GetConversationId(request),
                Signatures = GetSignatures(request),
                SystemPrompt = request.SystemPrompt,
                Turns = [.. (run.Turns ?? []).Select(turn => $"{turn.Role}: {turn.Text}")],
            },
            Exposure = run.Exposure is { } seen ? new(seen.Lessons, seen.HeldOut, seen.Share) : null,
        };

        try
        {
            var (reply, warning) = await RunShortener.SendAsync(record, backend.RecordAsync);
            var recorded = ApiResults.Require(reply);
            var isFromGateway = RequestScope.Caller.GatewaySettings is not null;
            var duplicate = _duplicates.Check(record.Scope.Audience, request.TaskType, request.Task, run.Answer, isFromGateway);
            return Warn(Warn(guidance with { RunId = recorded.TrajectoryId }, warning), duplicate);
        }
        catch (JsonRpcException e)
        {
            var isFinal =
                e.StableCode is ErrorCodes.InvalidParams or ErrorCodes.TooLarge or ErrorCodes.OperationDenied or ErrorCodes.NotFound or ErrorCodes.Conflict;
            return Warn(guidance with { Retry = !isFinal }, $"Recording the run failed. {e.Message}");
        }
    }
}
