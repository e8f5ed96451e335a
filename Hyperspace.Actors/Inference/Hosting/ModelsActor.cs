using Akka.Actor;
using Hyperspace.Actors.Inference.Backends;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Hosting;

/// <summary>Handles <see cref="ModelCommands"/>. It asks the backends for their models, and the tool registry persists and announces them.</summary>
internal sealed class ModelsActor : HandlerActor
{
    private readonly TimeProvider _time;

    public ModelsActor(IActorRef registry, TimeProvider time)
    {
        _time = time;
        Receive<ModelCommands.Sell>(sell =>
            FindModelsAsync(sell)
                .PipeTo(Self, Sender, found => found.ToMessage(), e => new Refusal(ErrorCodes.Internal, $"Could not list the models: {e.Message}"))
        );
        Receive<Refusal>(refusal => Sender.Tell(refusal));
        Receive<AddModels>(registry.Forward);
        Receive<ModelCommands.Remove>(registry.Forward);
        Receive<ModelCommands.List>(registry.Forward);
    }

    private static Refusal? Validate(ModelCommands.Sell sell)
    {
        if (sell.Price is { IsValid: false })
        {
            return new(ErrorCodes.InvalidAmount, "Invalid price: the price of cached tokens must not exceed the input price.");
        }

        if (sell.Concurrency is < 1 or > ModelRequestLimits.MaxConcurrency)
        {
            return new(ErrorCodes.InvalidParams, $"Invalid concurrency {sell.Concurrency}: expected 1 to {ModelRequestLimits.MaxConcurrency}.");
        }

        if (sell is { Backend: null, ApiKey: not null })
        {
            return new(ErrorCodes.InvalidParams, "A backend key needs a backend. Pass --backend URL.");
        }

        return null;
    }

    // Ollama appends ":latest" to a name without a tag.
    private static bool Matches(SoldModel model, string name) => model.Offer.Name == name || model.Offer.Name == name + ":latest";

    private async Task<Reply<AddModels>> FindModelsAsync(ModelCommands.Sell sell)
    {
        if (Validate(sell) is { } invalid)
        {
            return invalid;
        }

        using var deadline = new CancellationTokenSource(BackendLimits.ListTimeout, _time);
        try
        {
            return await ListModelsAsync(sell, deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (deadline.IsCancellationRequested)
        {
            return new Refusal(
                ErrorCodes.Timeout,
                $"The model server did not list its models within {BackendLimits.ListTimeout.TotalSeconds} s. Nothing was changed. Try again later."
            );
        }
    }

    private async Task<Reply<AddModels>> ListModelsAsync(ModelCommands.Sell sell, CancellationToken cancellationToken)
    {
        var backends = await FindBackendsAsync(sell, cancellationToken).ConfigureAwait(false);
        if (backends.IsRefused)
        {
            return backends.Refusal;
        }

        var found = new List<SoldModel>();
        foreach (var address in backends.Value)
        {
            using var backend = ModelBackends.Create(address, _time);
            var listed = await backend.ListAsync(cancellationToken).ConfigureAwait(false);

            // Azure lists no deployments, and other providers list no aliases.
            var isProvider =
                sell.Backend is not null && address.Kind == BackendKind.OpenAiCompatible && (address.ApiKey is not null || listed.Value is null or []);
            var named = isProvider ? sell.Models : [];
            var defaultSlots = isProvider && address.ApiKey is not null ? ProviderLimits.DefaultConcurrency : ModelRequestLimits.DefaultConcurrency;
            if (listed.IsRefused && named.Count == 0)
            {
                return listed.Refusal;
            }

            found.AddRange(
                from model in (listed.Value ?? []).Concat(named.Select(ModelBackends.Assume))
                where ModelOffer.IsValidName(model.Name) && !found.Exists(other => other.Offer.Name == model.Name)
                let slots = model.Slots > 0 ? Math.Min(model.Slots, ModelRequestLimits.MaxConcurrency) : defaultSlots
                select new SoldModel(new ModelOffer(model.Name, default, model.Features, model.ContextTokens), address, slots)
            );
        }

        var servers = string.Join(" or ", backends.Value);
        if (found.Count == 0)
        {
            return new Refusal(ErrorCodes.NotFound, $"No model was found at {servers}. Load a model, for example with 'ollama pull', and try again.");
        }

        if (sell.Models.FirstOrDefault(name => !found.Exists(model => Matches(model, name))) is { } missing)
        {
            return new Refusal(
                ErrorCodes.NotFound,
                $"Model '{Truncation.ToLength(missing, ModelOffer.MaxNameLength)}' was not found at {servers}. Nothing was changed. "
                    + $"Use one of: {string.Join(", ", found.Take(20).Select(model => model.Offer.Name))}."
            );
        }

        return new AddModels(sell, found.FindAll(model => sell.Models.Count == 0 || sell.Models.Any(name => Matches(model, name))));
    }

    private async Task<Reply<BackendAddress[]>> FindBackendsAsync(ModelCommands.Sell sell, CancellationToken cancellationToken)
    {
        if (sell.Backend is { } url)
        {
            var identified = await ModelBackends.IdentifyAsync(url, sell.ApiKey, sell.Models.Count > 0, _time, cancellationToken).ConfigureAwait(false);
            return identified.IsRefused ? identified.Refusal : new[] { identified.Value };
        }

        var detected = await ModelBackends.DetectAsync(_time, cancellationToken).ConfigureAwait(false);
        if (detected is { Count: > 0 })
        {
            return detected.ToArray();
        }

        return new Refusal(
            ErrorCodes.NotFound,
            "No model server was found on this machine's default ports. Start Ollama, llama.cpp or vLLM, or pass --backend URL."
        );
    }
}
