using System.Buffers;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>Writes server-sent events whose data is JSON. The caller flushes the output.</summary>
internal sealed class EventStreamWriter(IBufferWriter<byte> output) : IDisposable
{
    /// <summary>The writer of the current event's data.</summary>
    public Utf8JsonWriter Json { get; } = new(output, new JsonWriterOptions { Encoder = JsonText.Plain.Encoder, SkipValidation = true });

    /// <summary>Starts an event and its JSON object. Write the object's properties, then call <see cref="End"/>.</summary>
    /// <param name="type">The event's name, which is also written as the <c>type</c> property, or null for an unnamed event.</param>
    public Utf8JsonWriter Begin(string? type = null)
    {
        if (type is not null)
        {
            output.Write("event: "u8);
            Encoding.UTF8.GetBytes(type, output);
            output.Write("\n"u8);
        }

        output.Write("data: "u8);
        Json.WriteStartObject();
        if (type is not null)
        {
            Json.WriteString("type"u8, type);
        }

        return Json;
    }

    /// <summary>Ends the current event, after adding the properties of <paramref name="rest"/> to it.</summary>
    public void End(JsonObject? rest = null)
    {
        foreach (var (name, value) in rest ?? Enumerable.Empty<KeyValuePair<string, JsonNode?>>())
        {
            Json.WritePropertyName(name);
            JsonSerializer.Serialize(Json, value, JsonText.Plain);
        }

        Json.WriteEndObject();
        Json.Flush();
        Json.Reset();
        output.Write("\n\n"u8);
    }

    /// <summary>Writes a whole event.</summary>
    public void Write(string? type, JsonObject? data = null)
    {
        Begin(type);
        End(data);
    }

    /// <summary>Writes bytes that are already framed, such as a comment.</summary>
    public void WriteRaw(ReadOnlySpan<byte> bytes) => output.Write(bytes);

    public void Dispose() => Json.Dispose();
}
