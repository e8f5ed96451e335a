using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Hyperspace.Client;

namespace Hyperspace.Tests.Host;

/// <summary>Validates API results against the records that document them.</summary>
internal static class ApiResultContract
{
    private static readonly JsonSerializerOptions Strict = new(ApiJson.Options)
    {
        UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
        RespectRequiredConstructorParameters = true,
        RespectNullableAnnotations = true,
    };

    /// <summary>Deserializes a result strictly into its documented type and asserts that it round-trips unchanged.</summary>
    /// <exception cref="JsonException">The result has an undocumented member or lacks a required member.</exception>
    public static void Check(Type documented, JsonNode result)
    {
        var again = JsonSerializer.SerializeToNode(result.Deserialize(documented, Strict), documented, Strict);
        Assert.True(JsonNode.DeepEquals(result, again), $"{documented.Name} does not round-trip: {result.ToJsonString()} became {again?.ToJsonString()}");
    }
}
