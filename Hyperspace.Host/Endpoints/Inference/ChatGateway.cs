using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client;
using Hyperspace.Client.Agents;
using Hyperspace.Client.Api;
using Hyperspace.Client.Remoting;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Translation;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Endpoints.Inference;

/// <summary>Serves model requests. If the caller's token names a task type, its requests pass through an <see cref="AttachedAgent"/>.</summary>
internal sealed class ChatGateway(
    GatewayServices services,
    AttachedAgents agents,
    GatewayMemory memory,
    ProviderGateway provider,
    ProviderIdStore ids,
    TimeProvider time
)
{
    private const string TaskTypeHeader = "Hyperspace-Task-Type";

    /// <summary>Forwards a request to an own model's provider, or translates it if that model is null. Returns false if it must fail over.</summary>
    /// <exception cref="ModelRequestException">The request is invalid.</exception>
    public async Task<bool> ServeAsync(GatewayRequest request, SoldModel? model, CancellationToken cancellationToken)
    {
        var scope = request.Options.Scope;
        var origin = new RequestOrigin(scope.Audience, ReadTaskType(request.Context), request.ReadUser());
        var agent = request.IsRecorded && FindToken() is { } token ? agents.Get(token, scope, origin.TaskType, request.Buffer.Bytes.Length) : null;
        memory.InFlight[origin] = true;
        try
        {
            if (model is not null)
            {
                return await provider.ForwardAsync(request, model, agent, origin, cancellationToken);
            }

            await TranslateAsync(request, agent, origin, cancellationToken);
            return true;
        }
        finally
        {
            memory.InFlight.TryRemove(origin, out _);
        }
    }

    /// <summary>Rates a response's run, and returns the receipt. A run that waits for tool results ends first.</summary>
    /// <exception cref="ModelRequestException">The feedback was not stored.</exception>
    public async Task<JsonObject> RateAsync(HttpContext context, JsonElement body, ProjectScope scope, CancellationToken cancellationToken)
    {
        const string Remedy = "Create a token with 'hyperspace token create NAME --scope models --task-type TYPE'.";
        var token = FindToken() ?? throw new ModelRequestException(new(403, "operation_denied", $"The token names no task type, so it has no runs. {Remedy}"));
        var feedback = ReadFeedback(context, body, scope);
        var tenant = agents.Find((audience, taskType) => scope.Includes(audience) && scope.Allows(taskType));
        await Task.WhenAll(tenant.Select(agent => agent.RecordAsync(run => run.Id == feedback.RunId)));
        try
        {
            var receipt = await agents.Get(token, scope, ReadTaskType(context), requestBytes: 0).CallAsync(feedback, cancellationToken);
            tenant.ForEach(agent => agent.Runs.Reflection.Poll());
            return JsonSerializer.SerializeToNode(receipt, ApiJson.Options)!.AsObject();
        }
        catch (HyperspaceException e)
        {
            throw new ModelRequestException(ModelError.From(new(e.Code ?? ErrorCodes.InvalidParams, e.Message)));
        }
    }

    private LearningFeedback ReadFeedback(HttpContext context, JsonElement body, ProjectScope scope)
    {
        ModelFields.Feedback.Check(context, body);
        var id = ChatRequestBuilder.RequireString(body, "id");
        var runId = ids.FindRun(id, scope) ?? ResponseIds.ToRunId(id);
        if (!ResponseIds.IsRunId(runId))
        {
            throw ModelRequestException.Invalid("Invalid id: expected the id or the Hyperspace-Run header of a response to this token's task types.");
        }

        var reward = body.FindMember("reward") ?? throw ModelRequestException.Invalid("Invalid reward: expected true, false or a number from 0 to 1.");
        return new(runId, reward.Clone(), body.FindMember("correction")?.Clone(), ReadId(body, "by") ?? "user", ReadId(body, "rater"));
    }

    private static string ReadTaskType(HttpContext context)
    {
        var granted = RequestScope.Caller.Grant?.TaskTypes ?? [TaskTypes.Default];
        var taskType = context.Request.Headers[TaskTypeHeader].FirstOrDefault() ?? granted[0];
        return granted.Contains(taskType)
            ? taskType
            : throw new ModelRequestException(
                new(403, "operation_denied", $"The token does not allow this task type. Use one of: {string.Join(", ", granted)}.")
            );
    }

    // Programs also pass IDs as numbers.
    private static string? ReadId(JsonElement parent, string name) => GatewayRequest.ValidateId($"{parent.FindMember(name)}", name);

    private ScopedToken? FindToken() => RequestScope.Caller.TokenId is { } id && services.Tokens.Find(id) is { Grant: not null } token ? token : null;

    private async Task TranslateAsync(GatewayRequest request, AttachedAgent? agent, RequestOrigin origin, CancellationToken cancellationToken)
    {
        var (context, route, _, _, options) = request;
        var (chat, createEncoder) = Translate(context, route.Api, request.Json, options.TokenId, origin);
        var state = new StateRelay(memory.States, options.TokenId, origin);
        chat = state.Restore(chat);
        var (runId, events) = agent is null
            ? (default(string), services.Inference.ChatAsync(chat, options, cancellationToken))
            : await agent.ChatAsync(request, chat, origin, cancellationToken);
        events = events.Select(state.Observe);
        var watch = services.Outside.Watch();
        var responder = new ChatResponder(context, createEncoder(ResponseIds.Create(runId)), time, started =>
        {
            ModelFields.Report(context, started.IgnoresToolChoice && chat.ForcesToolChoice ? ["tool_choice"] : []);
            ModelFields.Report(context, started.OmittedFields);
            return watch(started);
        });
        await (request.Json.IsTrue("stream") ? responder.StreamAsync(events, cancellationToken) : responder.SendWholeAsync(events, cancellationToken));
    }

    private (ChatRequest Request, Func<string, ChatEncoder> CreateEncoder) Translate(
        HttpContext context,
        string api,
        JsonElement body,
        string? owner,
        RequestOrigin origin
    )
    {
        var now = time.GetUtcNow();
        switch (api)
        {
            case ModelRoute.Messages:
                var message = MessagesTranslator.Translate(body);
                ModelFields.Messages.Check(context, body);
                return (message, id => new MessagesEncoder(message.Model, id));
            case ModelRoute.Responses:
                var response = ResponsesTranslator.Translate(body, id => memory.Responses.Find(owner, id, origin));
                ModelFields.Responses.Check(context, body);

                return (response.Chat, id => new ResponsesEncoder(response, id, now, (key, items) => memory.Responses.Add(owner, key, items, origin)));
            default:
                var chat = ChatRequestBuilder.Validate(JsonObject.Create(body)!);
                ModelFields.Chat.Check(context, body);
                return (chat, id => new ChatCompletionsEncoder(chat.Model, id, now, ChatCompletionsEncoder.IncludesUsage(body)));
        }
    }
}
