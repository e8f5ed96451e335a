using System.Collections.Immutable;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Tools.Registry;

/// <summary>A model was registered. It replaces any model with the same name.</summary>
internal sealed record ModelAdded(SoldModel Model) : ToolRegistryEvent;

/// <summary>A model was removed.</summary>
internal sealed record ModelRemoved(string Name) : ToolRegistryEvent;

/// <summary>Registers the models that a command selected. Replies with <see cref="SoldModels"/> or a <see cref="Refusal"/>.</summary>
/// <param name="Command">The user's command.</param>
/// <param name="Models">The models as their backends describe them, without a price or an audience.</param>
internal sealed record AddModels(ModelCommands.Sell Command, IReadOnlyList<SoldModel> Models)
{
    public override string ToString() => nameof(AddModels);
}

/// <content>The models that this peer sells. All models of a backend have the same concurrency, because they share its slots.</content>
internal sealed partial record ToolRegistryState
{
    /// <summary>The models, keyed by name.</summary>
    public ImmutableSortedDictionary<string, SoldModel> Models { get; init; } =
        ImmutableSortedDictionary<string, SoldModel>.Empty.WithComparers(StringComparer.Ordinal);

    /// <summary>Registers or replaces models. Repeating an identical registration has no effect.</summary>
    public ToolDecision Decide(AddModels add)
    {
        var command = add.Command;
        var names = add.Models.Select(model => model.Offer.Name).ToList();
        if (Models.Keys.Union(names).Count() > ToolLimits.MaxModels)
        {
            return ToolDecision.Refused(
                ErrorCodes.TooLarge,
                $"A peer sells at most {ToolLimits.MaxModels} models. Nothing was changed. Select models with --model, or run 'hyperspace models remove'."
            );
        }

        if (command.Price is null && names.Find(name => Models.GetValueOrDefault(name) is { Offer.Price.IsZero: false }) is { } priced)
        {
            return ToolDecision.Refused(
                ErrorCodes.InvalidParams,
                $"'{priced}' is currently sold, and you passed no price. Nothing was changed. Pass --price-in and --price-out, or 0 for both to make it free."
            );
        }

        var added = add.Models.Select(Complete).ToList();
        var siblings = Models
            .Values.Where(model => !names.Contains(model.Offer.Name))
            .Select(model => model with { Concurrency = added.Find(other => other.Backend == model.Backend)?.Concurrency ?? model.Concurrency });
        var changed = added.Concat(siblings).Where(model => Models.GetValueOrDefault(model.Offer.Name) != model);
        return new ToolDecision([.. changed.Select(model => new ModelAdded(model))], names, null);

        SoldModel Complete(SoldModel model)
        {
            var price = command.Price ?? default;
            var audience = command.Audience.Resolve(Models.GetValueOrDefault(model.Offer.Name)?.Offer.Audience);
            var sibling = Models.Values.FirstOrDefault(other => other.Backend == model.Backend);
            return model with
            {
                Offer = model.Offer with { Price = price, Audience = audience },
                Concurrency = command.Concurrency ?? sibling?.Concurrency ?? model.Concurrency,
            };
        }
    }

    /// <summary>Removes a model.</summary>
    public ToolDecision Decide(ModelCommands.Remove command) =>
        Models.ContainsKey(command.Name)
            ? ToolDecision.Accepted(command.Name, new ModelRemoved(command.Name))
            : ToolDecision.Refused(
                ErrorCodes.NotFound,
                $"This peer does not sell a model '{Truncation.ToLength(command.Name, ModelOffer.MaxNameLength)}'. Run 'hyperspace models list'."
            );
}
