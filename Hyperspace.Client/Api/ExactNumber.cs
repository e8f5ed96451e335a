using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Hyperspace.Client.Api;

/// <summary>
/// A positive or negative amount that may exceed the range of a decimal. The amount is serialized as a JSON number, or as a string if a number could lose
/// precision. A string always contains a whole number of the currency's smallest unit: wei, or millionths of a unit.
/// </summary>
/// <param name="Text">The digits of the amount.</param>
/// <param name="IsText">Whether the amount is serialized as a JSON string instead of a number.</param>
[JsonConverter(typeof(ExactNumberConverter))]
public readonly record struct ExactNumber(string Text, bool IsText)
{
    /// <summary>Creates an amount that is serialized as a JSON number.</summary>
    public ExactNumber(decimal value)
        : this(value.ToString(CultureInfo.InvariantCulture), false) { }

    /// <inheritdoc/>
    public override string ToString() => Text;
}

/// <summary>Reads and writes an <see cref="ExactNumber"/> without changing its digits.</summary>
internal sealed class ExactNumberConverter : JsonConverter<ExactNumber>
{
    public override ExactNumber Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        reader.TokenType == JsonTokenType.String ? new ExactNumber(reader.GetString()!, true) : new ExactNumber(reader.GetDecimal());

    public override void Write(Utf8JsonWriter writer, ExactNumber value, JsonSerializerOptions options)
    {
        if (value.IsText)
        {
            writer.WriteStringValue(value.Text);
        }
        else
        {
            writer.WriteRawValue(value.Text);
        }
    }
}
