using System.Text.Json;
using System.Text.Json.Serialization;

namespace Hyperspace.Client.Api;

/// <summary>Reads a step's budget from an amount or an object. Writes a plain amount if possible, because stored and generated plans use that form.</summary>
internal sealed class StepBudgetConverter : JsonConverter<BudgetTerms>
{
    public override BudgetTerms? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        reader.TokenType == JsonTokenType.StartObject
            ? JsonSerializer.Deserialize<BudgetTerms>(ref reader, options)
            : new BudgetTerms(JsonSerializer.Deserialize<decimal>(ref reader, options));

    public override void Write(Utf8JsonWriter writer, BudgetTerms value, JsonSerializerOptions options) =>
        JsonSerializer.Serialize<object>(writer, value.Currency is null ? value.Max : value, options);
}
