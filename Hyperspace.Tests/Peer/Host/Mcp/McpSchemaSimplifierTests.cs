using System.Text.Json;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Tests.Host.Mcp;

public class McpSchemaSimplifierTests
{
    [Theory]
    [InlineData(null, """{"type":"object","additionalProperties":true,"properties":{}}""")]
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
        """{"type":"object","properties":{"default":{"type":"object","default":{"type":[1]},"const":{"type":[1]},"enum":[{"type":[1]}],"""
            + "\"additionalProperties\":true}}}"
    )]
    public void Union_types_and_top_level_alternatives_are_removed(string? schema, string plain) =>
        Assert.Equal(plain, McpSchemaSimplifier.ToCompatibleSchema(schema is null ? null : JsonElement.Parse(schema)).ToJsonString());

    [Theory]
    [InlineData("""{"type":"object"}""", "true")]
    [InlineData("""{"type":"object","additionalProperties":false}""", "false")]
    [InlineData("""{"type":"object","properties":{"b":{}}}""", null)]
    public void Object_without_properties_is_declared_open(string property, string? expected)
    {
        var schema = McpSchemaSimplifier.ToCompatibleSchema(JsonElement.Parse($$$"""{"properties":{"a":{{{property}}}}}"""));
        Assert.Equal(expected, schema["properties"]!["a"]!["additionalProperties"]?.ToJsonString());
    }

    [Fact]
    public void Free_form_arguments_of_the_built_in_tools_are_declared_open() =>
        Assert.All([(CallTool.Definition, "arguments"), (DelegateTool.Definition, "data")], argument =>
            Assert.True(argument.Item1.InputSchema.GetProperty("properties").GetProperty(argument.Item2).GetProperty("additionalProperties").GetBoolean())
        );
}
