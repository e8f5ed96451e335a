using System.Text.Json;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Tests.Host.Mcp;

public class McpSchemaSimplifierTests
{
    [Theory]
    [InlineData(null, """{"type":"object","properties":{}}""")]
    [InlineData(
        """{"type":["object","null"],"anyOf":[{"required":["a"]}],"properties":{"a":{"type":["null","string"]}}}""",
        """{"type":"object","properties":{"a":{"type":"string"}}}"""
    )]
    [InlineData(
        """{"type":"object","properties":{"list":{"type":"array","items":{"type":["integer","null"]}}}}""",
        """{"type":"object","properties":{"list":{"type":"array","items":{"type":"integer"}}}}"""
    )]
    [InlineData("""{"type":"object","properties":{"type":{"type":"string"}}}""", """{"type":"object","properties":{"type":{"type":"string"}}}""")]
    [InlineData("""{"type":"object","properties":{"any":true,"b":{"type":"string"}}}""", """{"type":"object","properties":{"any":{},"b":{"type":"string"}}}""")]
    [InlineData(
        """{"type":"object","properties":{"default":{"type":["object","null"],"default":{"type":[1]},"const":{"type":[1]},"enum":[{"type":[1]}]}}}""",
        """{"type":"object","properties":{"default":{"type":"object","default":{"type":[1]},"const":{"type":[1]},"enum":[{"type":[1]}]}}}"""
    )]
    public void Union_types_and_top_level_alternatives_are_removed(string? schema, string plain) =>
        Assert.Equal(plain, McpSchemaSimplifier.ToCompatibleSchema(schema is null ? null : JsonElement.Parse(schema)).ToJsonString());
}
