using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Converts tool definitions to and from their wire format.</summary>
internal static class ToolDescriptors
{
    public static ToolDescriptor ToWire(ToolDefinition definition) =>
        new()
        {
            Name = definition.Name,
            Description = definition.Description,
            Capabilities = { definition.Capabilities },
            InputSchema = definition.InputSchema,
            PriceMicro = definition.Price.MicroUnits,
            Currency = definition.Price.Currency.Code,
            PerTokens = (uint)definition.PerTokens,
            Hints = definition.Hints?.ToWire(),
            Unavailable = definition.IsUnavailable,
            Lessons = definition.Lessons,
            NoRefunds = definition.HasNoRefunds,
            FromToken = definition.IsFromToken,
            AgentCard = definition.Card is not { } card
                ? null
                : new AgentCardDescriptor { Sha256 = ByteString.CopyFrom(Convert.FromHexString(card.Sha256)), Json = card.Json ?? "" },
        };

    public static AgreedPrice ToWire(ToolPrice price) =>
        new()
        {
            PriceMicro = price.Amount.MicroUnits,
            Currency = price.Amount.Currency.Code,
            PerTokens = (uint)price.PerTokens,
            ExpectsRefunds = !price.HasNoRefunds,
        };

    /// <summary>
    /// Returns whether a tool's price equals the price that the caller agreed to. Also returns true if the caller sent no price or the tool is now free.
    /// Otherwise, even a lower price is a mismatch, because the caller would record the wrong cost.
    /// </summary>
    public static bool MatchesAgreedPrice(ToolDefinition tool, AgreedPrice? wire) =>
        wire is null
        || tool.Price.IsZero
        || (
            Currency.TryParse(wire.Currency, out var currency)
            && wire.PriceMicro <= Amount.MaxMicroUnits
            && wire.PerTokens <= ToolDefinition.MaxPerTokens
            && ToolPrice.From(tool) == new ToolPrice(new Amount(wire.PriceMicro, currency.Value), (int)wire.PerTokens, tool.HasNoRefunds)
        );

    /// <summary>
    /// Converts a wire descriptor to a tool definition, or returns null if the descriptor is invalid. The schema is not compiled until it is used.
    /// </summary>
    public static ToolDefinition? FromWire(ToolDescriptor wire)
    {
        var valid =
            ToolDefinitionValidation.IsValidName(wire.Name)
            && wire.Description.Length <= ToolDefinitionValidation.MaxDescriptionBytes
            && wire.Capabilities.Count <= ToolDefinitionValidation.MaxCapabilities
            && wire.Capabilities.All(ToolDefinitionValidation.IsValidCapability)
            && wire.InputSchema.Length <= Schemas.JsonSchema.MaxBytes
            && wire.PriceMicro <= Amount.MaxMicroUnits
            && wire.PerTokens <= ToolDefinition.MaxPerTokens;
        if (valid && Currency.TryParse(wire.Currency, out var currency))
        {
            return new ToolDefinition(
                wire.Name,
                wire.Description,
                [.. wire.Capabilities],
                wire.InputSchema,
                new Amount(wire.PriceMicro, currency.Value),
                (int)wire.PerTokens
            )
            {
                Card = wire.AgentCard is { Sha256.Length: SHA256.HashSizeInBytes } card ? ToCard(card) : null,
                Hints = wire.Hints?.ToHints(),
                IsUnavailable = wire.Unavailable,
                HasNoRefunds = wire.NoRefunds,
                IsFromToken = wire.FromToken,
                IsAbridged = wire.Abridged,
                Lessons = UntrustedText.ToLine(wire.Lessons, SellerLessonLimits.MaxTotalLength),
            };
        }

        return null;
    }

    // The hash is verified later, when the card is requested.
    private static AnnouncedCard ToCard(AgentCardDescriptor card) =>
        new(Convert.ToHexStringLower(card.Sha256.Span), card.Json.Length is > 0 and <= ToolLimits.MaxCardBytes ? card.Json : null);
}
