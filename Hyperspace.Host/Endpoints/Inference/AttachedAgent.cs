using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Client;
using Hyperspace.Client.Agents;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Inference;

/// <summary>The parts of the peer that an <see cref="AttachedAgent"/> uses.</summary>
internal sealed record GatewayServices(IHyperspaceApi Api, IInference Inference, ScopedTokens Tokens, OutsideText Outside);

/// <summary>
/// The middleware of one token and task type, which runs inside the peer. It calls the API as a remote agent with that token would, and shares no state with
/// other tokens. This type is thread-safe.
/// </summary>
internal sealed class AttachedAgent : IHyperspaceApi
{
    // Translation nests a schema deeper than the client did.
    private const int MaxTranslatedDepth = 128;
    private const int MaxSettingsLength = 512;

    private readonly ConcurrentDictionary<string, string?> _settingsByModel = new();
    private readonly GatewayServices _services;
    private readonly ApiCaller _caller;
    private readonly PeerReporter _reporter;
    private readonly CancellationToken _stopping;

    public AttachedAgent(ScopedToken token, Audience audience, MiddlewareOptions options, GatewayServices services, CancellationToken stopping)
    {
        _services = services;
        _caller = ApiCaller.For(token) with { Scope = TokenScope.Remote, Audience = audience, Reader = LocalReader.ForToken(token.Id, isCodingAgent: false) };
        _reporter = new(this, options);
        _stopping = stopping;
        Runs = new(_reporter, options);
    }

    public RunTracker Runs { get; }

    public bool IsRevoked => _services.Tokens.Find(_caller.TokenId!) is null;

    public async Task<TResult> CallAsync<TResult>(IRequest<TResult> request, CancellationToken cancellationToken = default)
    {
        if (IsRevoked)
        {
            throw new HyperspaceException("The token has expired or was revoked.", ErrorCodes.OperationDenied);
        }

        // A method that blocks on a database must not block the model's request.
        RequestScope.Begin(request is AgentStep step ? _caller with { GatewaySettings = _settingsByModel.GetValueOrDefault(step.Model) } : _caller);
        return await Task.Run(() => _services.Api.CallAsync(request, cancellationToken), cancellationToken).WaitAsync(cancellationToken);
    }

    /// <summary>Starts or resumes a request's run. Returns the run's ID, and the model's answer to the request with its lessons.</summary>
    public async Task<(string RunId, IAsyncEnumerable<ChatEvent> Events)> ChatAsync(
        ChatRequest request,
        InferenceOptions options,
        RunOptions runOptions,
        RequestOrigin origin,
        CancellationToken cancellationToken
    )
    {
        using var document = StrictJson.Parse(request.Body, new() { MaxDepth = MaxTranslatedDepth });
        var body = document.RootElement;
        var retention = request.AccountFields.Where(field => field.Key is "store" or "prompt_cache_retention").ToDictionary();
        var settings = new ReflectionSettings(body.FindString("reasoning_effort"), options.Seller, retention);
        if (_settingsByModel.ContainsKey(request.Model) || _settingsByModel.Count < ReflectionPoller.MaxModels)
        {
            _settingsByModel[request.Model] = JsonSerializer.Serialize(settings) is { Length: <= MaxSettingsLength } json ? json : null;
        }

        var reflect = CreateReflector(request.Model, settings, options.Scope);
        var run = await Runs.BeginAsync(ChatTurns.Read(request.Model, body, runOptions, reflect));
        origin.AddRun(run.Id);
        return (run.Id, ObserveAsync(run, ChatTurns.AddInstructions(request, body, run.Instructions), options, origin, cancellationToken));
    }

    /// <summary>Lets a model reflect that served its runs before this agent existed.</summary>
    public void Resume(GatewayModel model, ProjectScope scope)
    {
        if (!Runs.Reflection.Remembers(model.Name))
        {
            Runs.Reflection.Remember(model.Name, CreateReflector(model.Name, JsonSerializer.Deserialize<ReflectionSettings>(model.Settings)!, scope));
            Runs.Reflection.Poll(model.Name);
        }
    }

    /// <summary>Ends some of the runs that wait for tool results, and waits until all ended runs are recorded.</summary>
    public Task RecordAsync(Predicate<TrackedRun> shouldEnd)
    {
        Runs.EndSuspended((run, _) => shouldEnd(run));
        return _reporter.FlushAsync();
    }

    private async IAsyncEnumerable<ChatEvent> ObserveAsync(
        TrackedRun run,
        ChatRequest request,
        InferenceOptions options,
        RequestOrigin origin,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var answer = new ChatAnswer();
        ChatEvent? last = null;
        try
        {
            await using var events = await OpenAsync(request, options, cancellationToken);
            do
            {
                last = events.Current;
                if (last is ChatEvent.Output output && answer.Size < ModelApiLimits.MaxAnswerCharacters)
                {
                    answer.Add(output);
                }

                yield return last;
            } while (await events.MoveNextAsync());
        }
        finally
        {
            // The responder disposes the events before it ends the response, so the client's next request finds the run.
            if (!origin.IsErased)
            {
                End(run, answer, last);
            }
        }
    }

    private void End(TrackedRun run, ChatAnswer answer, ChatEvent? last)
    {
        if (last is ChatEvent.Finished)
        {
            Runs.Finish(run, ChatTurns.ReadText(answer), ChatTurns.ReadCalls(answer), storedId: null);
        }
        else
        {
            // As in the middleware, a spent budget is no crash of the agent.
            Runs.Fail(run, isCanceled: last is not ChatEvent.Failed { Error.Status: not 402 });
        }
    }

    /// <summary>Returns the answer at its first event. The request is repeated if a reflection made it fail.</summary>
    private async Task<IAsyncEnumerator<ChatEvent>> OpenAsync(ChatRequest request, InferenceOptions options, CancellationToken cancellationToken)
    {
        try
        {
            return await Runs.Reflection.ProtectAsync(SendAsync, cancellationToken);
        }
        catch (ModelRequestException e)
        {
            var failure = AsyncEnumerable.Repeat<ChatEvent>(new ChatEvent.Failed(e.Error), 1).GetAsyncEnumerator(cancellationToken);
            await failure.MoveNextAsync();
            return failure;
        }

        async Task<IAsyncEnumerator<ChatEvent>> SendAsync()
        {
            var events = _services.Inference.ChatAsync(request, options, cancellationToken).GetAsyncEnumerator(cancellationToken);
            if (await events.MoveNextAsync() && events.Current is ChatEvent.Failed failed)
            {
                await events.DisposeAsync();
                throw new ModelRequestException(failed.Error);
            }

            return events;
        }
    }

    // The function outlives the request, so it must capture none of its text.
    private Func<ReflectionRequest, Task<LearningEndReflection>> CreateReflector(string model, ReflectionSettings settings, ProjectScope scope) =>
        reflection =>
        {
            var json = new JsonObject
            {
                ["model"] = model,
                ["max_tokens"] = reflection.MaxTokens,
                ["reasoning_effort"] = settings.Effort,
                ["messages"] = new JsonArray(new JsonObject { ["role"] = "user", ["content"] = reflection.Prompt }),
            };
            var options = new InferenceOptions
            {
                Scope = scope,
                Seller = settings.Seller,
                TokenId = _caller.TokenId,
            };
            return ReflectAsync(reflection.Id!, ChatRequestBuilder.Validate(json) with { AccountFields = settings.Retention }, options);
        };

    private async Task<LearningEndReflection> ReflectAsync(string id, ChatRequest request, InferenceOptions options)
    {
        RequestScope.Begin(_caller);
        var answer = new ChatAnswer();
        var usage = default(TokenUsage);
        await foreach (var chatEvent in _services.Inference.ChatAsync(request, options, _stopping))
        {
            switch (chatEvent)
            {
                case ChatEvent.Started:
                    await _services.Outside.Watch()(chatEvent);
                    break;
                case ChatEvent.Text text:
                    answer.Add(text);
                    break;
                case ChatEvent.Finished finished:
                    usage = finished.Usage;
                    break;
                case ChatEvent.Failed { Error: var error }:
                    throw new ModelRequestException(error with { Message = $"Status {error.Status}: {error.Message}" });
            }
        }

        return new(id, ChatTurns.ReadText(answer), int.CreateSaturating(usage.Input + usage.Output), int.CreateSaturating(usage.Input));
    }

    /// <summary>The choices of a request that its reflections keep. Runs store them as JSON.</summary>
    private sealed record ReflectionSettings(string? Effort, string? Seller, Dictionary<string, JsonElement> Retention);
}
