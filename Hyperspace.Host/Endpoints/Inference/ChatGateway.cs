using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client;
using Hyperspace.Client.Agents;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Endpoints.Inference;

/// <summary>Serves the three chat APIs. If the caller's token names a task type, its requests pass through an <see cref="AttachedAgent"/>.</summary>
internal sealed class ChatGateway
{
    private const string TaskTypeHeader = "Hyperspace-Task-Type";
    private const string ConversationHeader = "Hyperspace-Conversation";
    private const string LessonsHeader = "Hyperspace-Lessons";
    private const int MaxIdLength = 256;

    private readonly ResponseStore _responses;
    private readonly ConcurrentDictionary<RequestOrigin, bool> _inFlight;
    private readonly GatewayServices _services;
    private readonly AttachedAgents _agents;
    private readonly IPeerDirectory _directory;
    private readonly TimeProvider _time;

    public ChatGateway(GatewayServices services, AttachedAgents agents, GatewayMemory memory, IPeerDirectory directory, TimeProvider time)
    {
        _services = services;
        _agents = agents;
        _directory = directory;
        _time = time;
        _responses = memory.Responses;
        _inFlight = memory.InFlight;
    }

    /// <exception cref="ModelRequestException">The request is invalid.</exception>
    public async Task ChatAsync(HttpContext context, string path, JsonElement body, InferenceOptions options, CancellationToken cancellationToken)
    {
        var taskType = ReadTaskType(context);
        var origin = new RequestOrigin(options.Scope.Audience, taskType, ReadUser(body));
        _inFlight[origin] = true;
        try
        {
            var (request, createEncoder) = Translate(context, path, body, options.TokenId, origin);
            var agent = FindToken() is { } token ? _agents.Get(token, options.Scope, taskType, request.Body.Length) : null;
            var (runId, events) = agent is null
                ? (default(string), _services.Inference.ChatAsync(request, options, cancellationToken))
                : await agent.ChatAsync(request, options, ReadRunOptions(context, origin.User), origin, cancellationToken);
            var watch = _services.Outside.Watch();
            var responder = new ChatResponder(context, createEncoder(ResponseIds.Create(runId)), _time, started =>
            {
                ModelFields.Report(context, _directory.GetRelation(started.Seller) == PeerRelation.Self ? [] : request.AccountFields.Keys);
                ModelFields.Report(context, started.IgnoresToolChoice && request.ForcesToolChoice ? ["tool_choice"] : []);
                return watch(started);
            });
            await (body.IsTrue("stream") ? responder.StreamAsync(events, cancellationToken) : responder.SendWholeAsync(events, cancellationToken));
        }
        finally
        {
            _inFlight.TryRemove(origin, out _);
        }
    }

    /// <summary>Rates a response's run, and returns the receipt. A run that waits for tool results ends first.</summary>
    /// <exception cref="ModelRequestException">The feedback was not stored.</exception>
    public async Task<JsonObject> RateAsync(HttpContext context, JsonElement body, ProjectScope scope, CancellationToken cancellationToken)
    {
        const string Remedy = "Create a token with 'hyperspace token create NAME --scope models --task-type TYPE'.";
        var token = FindToken() ?? throw new ModelRequestException(new(403, "operation_denied", $"The token names no task type, so it has no runs. {Remedy}"));
        var feedback = ReadFeedback(context, body);
        var tenant = _agents.Find((audience, taskType) => scope.Includes(audience) && scope.Allows(taskType));
        await Task.WhenAll(tenant.Select(agent => agent.RecordAsync(run => run.Id == feedback.RunId)));
        try
        {
            var receipt = await _agents.Get(token, scope, ReadTaskType(context), requestBytes: 0).CallAsync(feedback, cancellationToken);
            tenant.ForEach(agent => agent.Runs.Reflection.Poll());
            return JsonSerializer.SerializeToNode(receipt, ApiJson.Options)!.AsObject();
        }
        catch (HyperspaceException e)
        {
            throw new ModelRequestException(ModelError.From(new(e.Code ?? ErrorCodes.InvalidParams, e.Message)));
        }
    }

    private static LearningFeedback ReadFeedback(HttpContext context, JsonElement body)
    {
        ModelFields.Feedback.Check(context, body);
        var id = ChatRequestBuilder.RequireString(body, "id");
        var runId = ResponseIds.ToRunId(id);
        if (runId == id)
        {
            throw ModelRequestException.Invalid("Invalid id: expected the id of a response to a token that names a task type.");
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

    private static string? ReadUser(JsonElement body) =>
        ReadId(body, "user") ?? ReadId(body, "safety_identifier") ?? ReadId(body.FindMember("metadata") ?? default, "user_id");

    // Programs also pass IDs as numbers.
    private static string? ReadId(JsonElement parent, string name) => ValidateId($"{parent.FindMember(name)}", name);

    private static string? ValidateId(string id, string name) =>
        id.Length switch
        {
            0 => null,
            <= MaxIdLength => id,
            _ => throw ModelRequestException.Invalid($"Invalid {name}: expected at most {MaxIdLength} characters."),
        };

    private static RunOptions ReadRunOptions(HttpContext context, string? user)
    {
        var headers = context.Request.Headers;
        bool? lessons = headers[LessonsHeader].ToString() switch
        {
            "" => null,
            var text when bool.TryParse(text, out var value) => value,
            _ => throw ModelRequestException.Invalid($"Invalid {LessonsHeader}: expected true or false."),
        };
        return new(user, ValidateId(headers[ConversationHeader].ToString(), ConversationHeader), lessons);
    }

    private static ChatRequest WithAccountFields(ChatRequest request, JsonElement body, params string[] omitted)
    {
        var names = ModelFields.ListAccountFields(body).Except(omitted);
        return request with { AccountFields = names.ToDictionary(name => name, name => body.GetProperty(name).Clone()) };
    }

    private ScopedToken? FindToken() => RequestScope.Caller.TokenId is { } id && _services.Tokens.Find(id) is { Grant: not null } token ? token : null;

    private (ChatRequest Request, Func<string, ChatEncoder> CreateEncoder) Translate(
        HttpContext context,
        string path,
        JsonElement body,
        string? owner,
        RequestOrigin origin
    )
    {
        var now = _time.GetUtcNow();
        switch (path)
        {
            case "/v1/messages":
                var message = MessagesTranslator.Translate(body);
                ModelFields.Messages.Check(context, body);
                return (message, id => new MessagesEncoder(message.Model, id));
            case "/v1/responses":
                var response = ResponsesTranslator.Translate(body, id => _responses.Find(owner, id, origin));
                ModelFields.Responses.Check(context, body);

                // The peer stores a response and returns its metadata itself.
                ModelFields.Report(context, ModelFields.ListAccountFields(body).Intersect(["metadata"]));
                var request = WithAccountFields(response.Chat, body, response.IsStored ? ["metadata", "store"] : ["metadata"]);
                return (request, id => new ResponsesEncoder(response, id, now, (key, items) => _responses.Add(owner, key, items, origin)));
            default:
                var chat = WithAccountFields(ChatRequestBuilder.Validate(JsonObject.Create(body)!), body);
                ModelFields.Chat.Check(context, body);
                return (chat, id => new ChatCompletionsEncoder(chat.Model, id, now, ChatCompletionsEncoder.IncludesUsage(body)));
        }
    }
}
