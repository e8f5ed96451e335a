using System.Collections;
using System.Collections.Frozen;
using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>Maps the requests in <c>Remote/remote.proto</c> to local API methods, and converts between protobuf messages and the API's JSON.</summary>
internal static class RemoteMessages
{
    private const string JsonSuffix = "Json";
    private const string MicroSuffix = "Micro";
    private const decimal MicroUnitsPerUnit = 1_000_000;

    /// <summary>All remote requests, each with its API method and response type.</summary>
    public static IReadOnlyList<(MessageDescriptor Request, string Method, MessageDescriptor Answer)> All { get; } =
    [
        (BeginSession.Descriptor, "state.begin", SessionInfo.Descriptor),
        (GetSession.Descriptor, "state.get", SessionInfo.Descriptor),
        (EndSession.Descriptor, "state.end", SessionInfo.Descriptor),
        (DiscoverTools.Descriptor, "tool.discover", FoundTools.Descriptor),
        (InvokeTool.Descriptor, "tool.invoke", ToolAnswer.Descriptor),
        (StoreNote.Descriptor, "memory.store", StoredNote.Descriptor),
        (RecallNotes.Descriptor, "memory.recall", RecalledNotes.Descriptor),
        (RunTask.Descriptor, "recursive.run", TaskInfo.Descriptor),
        (GetTask.Descriptor, "recursive.get", TaskInfo.Descriptor),
    ];

    /// <summary>The parsers for the messages that remote clients can send, keyed by their Akka manifest.</summary>
    public static FrozenDictionary<string, MessageParser> Requests { get; } =
        All.ToFrozenDictionary(message => GetName(message.Request.ClrType), message => message.Request.Parser, StringComparer.Ordinal);

    /// <summary>Returns the manifest that Akka's protobuf serializer uses for a type.</summary>
    public static string GetName(Type type) => $"{type.FullName}, {type.Assembly.GetName().Name}";

    /// <summary>Returns the API name of a protobuf field.</summary>
    public static string GetName(FieldDescriptor field)
    {
        var name = field.JsonName;
        if (name.EndsWith(JsonSuffix, StringComparison.Ordinal))
        {
            return name[..^JsonSuffix.Length];
        }

        if (name.EndsWith(MicroSuffix, StringComparison.Ordinal))
        {
            return name[..^MicroSuffix.Length];
        }

        return name;
    }

    /// <summary>Converts a protobuf request to the API's JSON parameters.</summary>
    /// <exception cref="JsonException">A JSON field contains invalid JSON.</exception>
    public static JsonObject ToJson(IMessage message)
    {
        var json = new JsonObject();
        foreach (var field in message.Descriptor.Fields.InDeclarationOrder())
        {
            var value = field.Accessor.GetValue(message);
            if (field.IsRepeated)
            {
                if (((IList)value).Count > 0)
                {
                    json[GetName(field)] = new JsonArray([.. ((IList)value).Cast<object>().Select(item => ToJson(field, item))]);
                }
            }
            else if (field.HasPresence ? field.Accessor.HasValue(message) : value is not ("" or false or 0 or 0L or 0.0))
            {
                json[GetName(field)] = ToJson(field, value);
            }
        }

        return json;
    }

    /// <summary>Converts an API result to a protobuf message. Properties without a matching field are dropped.</summary>
    public static IMessage FromJson(MessageDescriptor type, JsonNode json)
    {
        var message = type.Parser.ParseFrom(ByteString.Empty);
        foreach (var field in type.Fields.InDeclarationOrder())
        {
            // A result that is an array has no property name.
            if ((json is JsonArray ? json : json[GetName(field)]) is not { } value)
            {
                continue;
            }

            if (field.IsRepeated)
            {
                var list = (IList)field.Accessor.GetValue(message);
                foreach (var item in value.AsArray())
                {
                    list.Add(FromJson(field, item!));
                }
            }
            else
            {
                field.Accessor.SetValue(message, FromJson(field, value));
            }
        }

        return message;
    }

    private static JsonNode? ToJson(FieldDescriptor field, object value) =>
        value switch
        {
            IMessage message => ToJson(message),
            string text when field.JsonName.EndsWith(JsonSuffix, StringComparison.Ordinal) => StrictJson.ParseNode(text),
            long micro when field.JsonName.EndsWith(MicroSuffix, StringComparison.Ordinal) => JsonValue.Create(micro / MicroUnitsPerUnit),
            string text => JsonValue.Create(text),
            int number => JsonValue.Create(number),
            double number => JsonValue.Create(number),
            bool flag => JsonValue.Create(flag),
            _ => throw new ArgumentException($"Field {field.FullName} has a type that is not supported in remote messages."),
        };

    private static object FromJson(FieldDescriptor field, JsonNode value) =>
        field.FieldType switch
        {
            FieldType.Message => FromJson(field.MessageType, value),
            FieldType.String when field.JsonName.EndsWith(JsonSuffix, StringComparison.Ordinal) => value.ToJsonString(JsonText.Plain),
            FieldType.String => value.GetValue<string>(),
            FieldType.Int64 => (long)(ParseNumber(value) * MicroUnitsPerUnit),
            FieldType.Int32 => (int)ParseNumber(value),
            FieldType.Double => (double)ParseNumber(value),
            FieldType.Bool => value.GetValue<bool>(),
            _ => throw new ArgumentException($"Field {field.FullName} has a type that is not supported in remote messages."),
        };

    // Parse the text, because a JsonValue returns only the CLR type that it was created from.
    private static decimal ParseNumber(JsonNode value) =>
        decimal.Parse(value.ToJsonString(), System.Globalization.NumberStyles.Float, System.Globalization.CultureInfo.InvariantCulture);
}
