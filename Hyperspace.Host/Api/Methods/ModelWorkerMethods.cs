using System.Security.Cryptography;
using System.Text.Json;
using Akka.Actor;
using Hyperspace.Actors.Inference.Buying;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Microsoft.Extensions.AI;
using Microsoft.Extensions.DependencyInjection;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the API methods with which a model that the caller names answers tasks and reads their corrections.</summary>
internal sealed class ModelWorkerMethods(
    PeerActors actors,
    ActorSystem system,
    IPeerDirectory directory,
    AgentBackend backend,
    ReflectionMethods reflections,
    IServiceProvider services
) : IApiMethods
{
    private const int HashBytes = 12;
    private static readonly TimeSpan RegistrationTimeout = TimeSpan.FromSeconds(30);

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create<Dto.RecursiveServeModel, Dto.ServedModel>(ServeAsync),
            ApiMethod.Create((Dto.LearningReadCorrections request, CancellationToken ct) => ReflectAsync(request, ct)),
        ];

    private async Task<Dto.ServedModel> ServeAsync(Dto.RecursiveServeModel request, INotificationSink? client, CancellationToken cancellationToken)
    {
        if (client is null)
        {
            throw JsonRpcException.BadParams("Serving requires a streaming connection. Call this method on the WebSocket at /ws.");
        }

        AnswerSchema? schema = null;
        if (request.Schema is { } given)
        {
            schema = AnswerSchema.Create(StrictJson.ParseNode(given.GetRawText()), out var error) ?? throw JsonRpcException.BadParams($"The 'schema' {error}");
        }

        var workers = await actors.GetAsync<ActorKeys.Workers>(cancellationToken);
        var model = await FindAsync(request.Model, request.AtOnce, cancellationToken);
        object?[] identity = [request.SessionId, model.Name, model.Url, request.Prompt, request.Schema];
        var queue = WorkerQueues.ForModel(Convert.ToHexStringLower(SHA256.HashData(JsonSerializer.SerializeToUtf8Bytes(identity)), 0, HashBytes));
        var serve = new WorkerCommands.Serve(queue, "Serves one session only.", Amount.Zero(Currency.Usdc), request.AtOnce)
        {
            Audience = Offers.ResolveAudience(directory, "private"),
        };
        var answers = new ModelAnswers(model, request, schema, actors.Scope, trouble => client.TryNotify(trouble));
        var served = new TaskCompletionSource<WorkerRegistered>(TaskCreationOptions.RunContinuationsAsynchronously);
        system.StartTemporaryChild(Component.Api, ActorProps.Create(() => new ModelWorker(workers, serve, answers, served, client.Closed)));
        var worker = await served.Task.WaitAsync(RegistrationTimeout, system.GetClock(), cancellationToken);
        return new(worker.ToolId.Value, model.Name, model.Url?.ToString());
    }

    private async Task<Dto.ReflectionStep> ReflectAsync(Dto.LearningReadCorrections request, CancellationToken cancellationToken)
    {
        using var model = await FindAsync(request.Model, atOnce: 1, cancellationToken);
        var begin = new ReflectionCommands.Begin(request.TaskType, model.Name)
        {
            Scope = backend.Scope,
            Job = request.SessionId,
            JobPrompt = request.Prompt,
            IsRetry = request.Retry,
        };
        var begun = await backend.BeginReflectionAsync(begin, cancellationToken);
        if (begun is not { Id: { } id, Prompt: { } prompt })
        {
            return new(begun.IsBusy ? "busy" : "done", [], Error: null);
        }

        var options = new ModelRequestOptions
        {
            Timeout = TimeSpan.FromMilliseconds(request.Model.TimeoutMs),
            MaxWait = ModelAnswers.MaxWait,
            MaxOutputTokens = begun.MaxTokens,
            Routing = new() { Scope = actors.Scope, SessionId = request.SessionId },
        };

        // The answer is paid for, so it is used even if the caller has left.
        var answer = await model.CompleteAsync([new(ChatRole.User, prompt)], options, CancellationToken.None);
        var ended = await reflections.EndAsync(ReflectionEnds.From(id, answer), CancellationToken.None);
        var fault = answer.Fault is null || ChosenModel.ConcernsPrompt(answer.Fault) ? null : ChosenModel.ToRefusal(answer.Fault);
        return new("asked", fault is null ? ended.Rejected : [], fault?.ToErrorText());
    }

    private async Task<ChosenModel> FindAsync(Dto.ModelChoice choice, int atOnce, CancellationToken cancellationToken)
    {
        var models = services.GetRequiredService<ChosenModels>();
        if (choice is { Url: null, Name: { } name, Key: null, PriceIn: null, PriceOut: null })
        {
            return ApiResults.Require(await models.FindAsync(name, actors.Scope, atOnce, cancellationToken));
        }

        var url = ModelEndpointOption.ParseUrl(choice.Url ?? "")
            ?? throw JsonRpcException.BadParams("Invalid 'model': expected a name alone, or a URL such as http://127.0.0.1:11434/v1 with any key and price.");
        var price = ModelMethods.ParsePrice(new(PriceIn: choice.PriceIn, PriceOut: choice.PriceOut));
        if (choice.Key is not null && price is null)
        {
            throw JsonRpcException.BadParams(
                "The model has a key but no price, so no budget can apply. Nothing was sent. Pass 'priceIn' and 'priceOut', which can be 0."
            );
        }

        return ApiResults.Require(
            await models.OpenAsync(url, choice.Name, ModelMethods.ParseKey(choice.Key), price ?? default(ModelPrice), atOnce, cancellationToken)
        );
    }
}
