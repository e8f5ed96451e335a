using System.Text.Json;
using System.Text.Json.Serialization;

namespace Hyperspace.Client.Api;

/// <summary>A result that is either a list or a record. It is a list by default, and a record if the request asked for more detail.</summary>
/// <typeparam name="TList">The list type.</typeparam>
/// <typeparam name="TRecord">The record type.</typeparam>
[JsonConverter(typeof(EitherConverter))]
public sealed record Either<TList, TRecord>
    where TList : class
    where TRecord : class
{
    /// <summary>Creates a result that contains a list.</summary>
    public Either(TList list) => List = list;

    /// <summary>Creates a result that contains a record.</summary>
    public Either(TRecord record) => Record = record;

    /// <summary>The list, or null if the result is a record.</summary>
    public TList? List { get; }

    /// <summary>The record, or null if the result is a list.</summary>
    public TRecord? Record { get; }
}

/// <summary>
/// Serializes an <see cref="Either{TList, TRecord}"/> as the value that it contains. Deserializes a JSON array as the list, and any other value as the record.
/// </summary>
internal sealed class EitherConverter : JsonConverterFactory
{
    public override bool CanConvert(Type typeToConvert) => typeToConvert.IsGenericType && typeToConvert.GetGenericTypeDefinition() == typeof(Either<,>);

    public override JsonConverter CreateConverter(Type typeToConvert, JsonSerializerOptions options) =>
        (JsonConverter)Activator.CreateInstance(typeof(Converter<,>).MakeGenericType(typeToConvert.GetGenericArguments()))!;

    private sealed class Converter<TList, TRecord> : JsonConverter<Either<TList, TRecord>>
        where TList : class
        where TRecord : class
    {
        public override Either<TList, TRecord>? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            reader.TokenType == JsonTokenType.StartArray
                ? new Either<TList, TRecord>(JsonSerializer.Deserialize<TList>(ref reader, options)!)
                : new Either<TList, TRecord>(JsonSerializer.Deserialize<TRecord>(ref reader, options)!);

        public override void Write(Utf8JsonWriter writer, Either<TList, TRecord> value, JsonSerializerOptions options)
        {
            if (value.List is not null)
            {
                JsonSerializer.Serialize(writer, value.List, options);
            }
            else
            {
                JsonSerializer.Serialize(writer, value.Record, options);
            }
        }
    }
}
