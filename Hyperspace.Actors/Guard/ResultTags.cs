using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Guard;

/// <summary>Asks the call history's actor to delete the stored results with these <see cref="ResultTags"/>. Replies with <see cref="Akka.Done"/>.</summary>
internal sealed record EraseResults(IReadOnlyList<ByteString> Tags);

/// <summary>Links the stored result of a call to the runs that list that call, so that a seller can erase it without knowing any end user.</summary>
internal static class ResultTags
{
    /// <summary>Returns a hash of a tool's ID and its redacted arguments. Their order and formatting do not matter.</summary>
    public static ByteString Compute(string toolId, string arguments)
    {
        var values = Flatten(StrictJson.TryParseObject(Encoding.UTF8.GetBytes(Redactor.Apply(arguments, Audience.Private)))).Order(StringComparer.Ordinal);
        return ByteString.CopyFrom(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\0', values.Prepend(toolId)))), 0, PaidOutcomes.TagBytes);
    }

    private static IEnumerable<string> Flatten(JsonNode? node) =>
        node switch
        {
            null => [],
            JsonObject fields => fields.SelectMany(field => Flatten(field.Value)),
            JsonArray items => items.SelectMany(Flatten),
            _ => [node.ToString()],
        };
}
