using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text.Json;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Inference.Buying;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Reflection;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Client;
using Hyperspace.Client.Agents;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Forwarding;
using Hyperspace.Host.Endpoints.Inference.Translation;
using Microsoft.Extensions.AI;

namespace Hyperspace.Host.Endpoints.Inference;

/// <summary>The parts of the peer that an <see cref="AttachedAgent"/> uses.</summary>
internal sealed record GatewayServices(
    IHyperspaceApi Api,
    IInference Inference,
    ScopedTokens Tokens,
    OutsideText Outside,
    ModelProviders Providers,
    TimeProvider Time
);

/// <summary>
/// The middleware of one token and task type, which runs inside the peer. It calls the API as a remote agent with that token would, and shares no state with
/// other tokens. This type is thread-safe.
/// </summary>
internal sealed class AttachedAgent : IHyperspaceApi
{
    private const string RunHeader = "Hyperspace-Run";
    private const int MaxSettingsLength = 512;

    private readonly ConcurrentDictionary<string, string?> _settingsByModel = new();
    private readonly ConcurrentDictionary<string, (string Settings, ModelClient Client)> _reflectors = new();
    private readonly GatewayServices _services;
    private readonly ApiCaller _caller;
    private readonly PeerReporter _reporter;
    private readonly CancellationToken _stopping;

    public AttachedAgent(ScopedToken token, Audience audience, MiddlewareOptions options, GatewayServices services, CancellationToken stopping)
    {
        _services = services;
        _caller = ApiCaller.For(token) with
        {
            Scope = TokenScope.Remote,
            Audience = audience,
            Reader = LocalReader.ForToken(token.Id, isCodingAgent: false),
            IsGateway = true,
        };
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

        var caller = request is AgentStep step
            ? _caller with
            {
                GatewaySettings = _settingsByModel.GetValueOrDefault(step.Model),
                OnBehalfOf = RequestScope.ReadWorkCaller(step.OnBehalfOf),
            }
            : _caller;
        RequestScope.Begin(caller);

        // A method that blocks on a database must not block the model's request.
        return await Task.Run(() => _services.Api.CallAsync(request, cancellationToken), cancellationToken).WaitAsync(cancellationToken);
    }

    /// <summary>Starts or resumes a request's run, and adds its lessons to the body that the backend will receive.</summary>
    public async Task<TrackedRun> BeginAsync(GatewayRequest request, string model, string api, JsonElement body, JsonSplices edits, RequestOrigin origin)
    {
        var settings = ReflectionSettings.Read(api, body, request.Options.Seller);
        if (_settingsByModel.ContainsKey(model) || _settingsByModel.Count < ReflectionPoller.MaxModels)
        {
            _settingsByModel[model] = JsonSerializer.Serialize(settings) is { Length: <= MaxSettingsLength } json ? json : null;
        }

        var transcript = new RequestTranscript(api, body);
        var turn = transcript.ToTurn(model, request.ReadRunOptions(origin.User), CreateReflector(model, settings, request.Options.Scope));
        var onBehalfOf = RequestScope.ReadWorkCaller(request.Context.Request.Headers[RequestScope.OnBehalfOfHeader]);
        var run = await Runs.BeginAsync(turn with { OnBehalfOf = onBehalfOf?.ToString() }, transcript.Load);
        origin.AddRun(run.Id);
        request.Context.Response.Headers[RunHeader] = run.Id;
        transcript.AddLessons(edits, run);
        return run;
    }

    /// <summary>Returns the run of a translated request, and the model's answer to that request with its lessons.</summary>
    public async Task<(string RunId, IAsyncEnumerable<ChatEvent> Events)> ChatAsync(
        GatewayRequest request,
        ChatRequest chat,
        RequestOrigin origin,
        CancellationToken cancellationToken
    )
    {
        using var document = ModelJson.Parse(chat.Body);
        var edits = new JsonSplices(chat.Body);
        var run = await BeginAsync(request, chat.Model, ModelRoute.Chat, document.RootElement, edits, origin);
        return (run.Id, ObserveAsync(run, chat.WithAddedText(edits.ToSegments()), request.Options, origin, cancellationToken));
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
        async reflection =>
        {
            RequestScope.Begin(_caller);
            var options = new ModelRequestOptions
            {
                Timeout = ModelApiLimits.ProviderTimeout,
                MaxWait = ReflectionLimits.MaxWait,
                MaxOutputTokens = reflection.MaxTokens,
                Effort = settings.Effort,
                Routing = new()
                {
                    Scope = scope,
                    Seller = settings.Seller,
                    TokenId = _caller.TokenId,
                },
            };
            var answer = await GetClient(model, settings).CompleteAsync([new(ChatRole.User, reflection.Prompt)], options, _stopping);
            return ReflectionEnds.From(reflection.Id!, answer);
        };

    // A client remembers what its model refuses. The poller bounds the number of models.
    private ModelClient GetClient(string model, ReflectionSettings settings)
    {
        var key = JsonSerializer.Serialize(settings);
        if (_reflectors.GetValueOrDefault(model).Settings != key)
        {
            var mesh = new MeshTransport(model, () => _services.Inference, started => _services.Outside.Watch()(started));
            _reflectors[model] = (key, new(new GatewayTransport(model, settings, _services.Providers, mesh, _services.Time), _services.Time));
        }

        return _reflectors[model].Client;
    }
}
