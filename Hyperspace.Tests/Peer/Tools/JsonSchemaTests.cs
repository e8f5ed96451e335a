using System.Text.Json;
using Hyperspace.Actors.Tools.Schemas;

namespace Hyperspace.Tests.Tools;

public class JsonSchemaTests
{
    [Theory]
    [InlineData("""{"properties":{"a":{"const":"x"}}}""", """{"a":"x"}""", """{"a":"y"}""")]
    [InlineData("""{"properties":{"a":{"$ref":"#/$defs/p"}},"$defs":{"p":{"type":"integer","minimum":1}}}""", """{"a":2}""", """{"a":0}""")]
    [InlineData("""{"properties":{"a":{"$ref":"#/definitions/p~1q"}},"definitions":{"p/q":{"type":"integer"}}}""", """{"a":2}""", """{"a":"0"}""")]
    [InlineData("""{"properties":{"a":{"$ref":"#here"}},"$defs":{"p":{"$anchor":"here","type":"string"}}}""", """{"a":"s"}""", """{"a":0}""")]
    [InlineData("""{"properties":{"a":{"type":"number","exclusiveMinimum":0}}}""", """{"a":1}""", """{"a":0}""")]
    [InlineData("""{"properties":{"a":{"minimum":0,"exclusiveMinimum":true}}}""", """{"a":1}""", """{"a":0}""")]
    [InlineData("""{"properties":{"a":{}},"additionalProperties":false}""", """{"a":1}""", """{"b":0}""")]
    [InlineData("""{"additionalProperties":{"type":"string"}}""", """{"a":"1"}""", """{"b":0}""")]
    [InlineData("""{"patternProperties":{"^x-":{"type":"number"}},"additionalProperties":false}""", """{"x-a":1}""", """{"y":1}""")]
    [InlineData("""{"properties":{"a":{"anyOf":[{"type":"string"},{"type":"null"}]}}}""", """{"a":null}""", """{"a":0}""")]
    [InlineData("""{"properties":{"a":{"oneOf":[{"type":"number"},{"minimum":5}]}}}""", """{"a":1}""", """{"a":6}""")]
    [InlineData("""{"properties":{"a":{"type":["string","null"]}}}""", """{"a":null}""", """{"a":0}""")]
    [InlineData("""{"properties":{"a":{"prefixItems":[{"type":"string"}],"items":false}}}""", """{"a":["x"]}""", """{"a":["x",1]}""")]
    [InlineData("""{"properties":{"a":{"items":[{"type":"string"}],"additionalItems":false}}}""", """{"a":["x"]}""", """{"a":["x",1]}""")]
    [InlineData("""{"if":{"required":["a"]},"then":{"required":["b"]},"else":{"required":["c"]}}""", """{"a":1,"b":1}""", """{"b":1}""")]
    [InlineData("""{"dependentRequired":{"a":["b"]}}""", """{"a":1,"b":1}""", """{"a":1}""")]
    [InlineData("""{"properties":{"a":{"contains":{"const":1},"maxContains":1}}}""", """{"a":[1,2]}""", """{"a":[1,1]}""")]
    [InlineData("""{"propertyNames":{"maxLength":2}}""", """{"a":1}""", """{"aaa":1}""")]
    [InlineData("""{"properties":{"a":{"type":"string","format":"date-time"}}}""", """{"a":"2027-03-01T10:00:00"}""", """{"a":7}""")]
    [InlineData("""{"properties":{"a":{"oneOf":[{"type":"string","format":"ipv4"},{"type":"string","format":"ipv6"}]}}}""", """{"a":"::1"}""", """{"a":7}""")]
    [InlineData("""{"properties":{"a":{"type":"string","not":{"format":"email"}}}}""", """{"a":"ann"}""", """{"a":7}""")]
    [InlineData("""{"properties":{"a":{"type":"string","enum":["x"],"nullable":true}}}""", """{"a":null}""", """{"a":"y"}""")]
    [InlineData("""{"properties":{"a":{"type":"string","nullable":false}}}""", """{"a":"x"}""", """{"a":null}""")]
    [InlineData("""{"properties":{"a":{"oneOf":[{"type":"string","nullable":true},{"type":"null"}]}}}""", """{"a":null}""", """{"a":7}""")]
    [InlineData("""{"properties":{"a":{"type":"integer"}}}""", """{"a":1.0}""", """{"a":1.5}""")]
    [InlineData("""{"properties":{"a":false}}""", """{}""", """{"a":1}""")]
    [InlineData("""{"properties":{"a":{"enum":["x",{"k":[1]}]}}}""", """{"a":{"k":[1]}}""", """{"a":{"k":[2]}}""")]
    [InlineData("""{"properties":{"a":{"uniqueItems":true}}}""", """{"a":[1,2]}""", """{"a":[{"x":1},{"x":1}]}""")]
    [InlineData("""{"properties":{"a":{"multipleOf":0.1}}}""", """{"a":0.3}""", """{"a":0.35}""")]
    [InlineData("""{"properties":{"a":{"minLength":2,"maxLength":3}}}""", """{"a":"😀😀"}""", """{"a":"😀"}""")]
    [InlineData("""{"properties":{"a":{"pattern":"^(?=x)x+$"}}}""", """{"a":"xx"}""", """{"a":"y"}""")]
    [InlineData("""{"properties":{"a":{"pattern":"^https\\:\\/\\/"}}}""", """{"a":"https://a"}""", """{"a":"http://a"}""")]
    [InlineData("""{"properties":{"a":{"pattern":"^[\\p{L}\\p{N}_]+$"}}}""", """{"a":"𠮷田"}""", """{"a":"😀田"}""")]
    [InlineData("""{"properties":{"a":{"pattern":"^.{1,2}$"}}}""", """{"a":"😀😀"}""", """{"a":"😀😀😀"}""")]
    [InlineData("""{"properties":{"a":{"pattern":"^([a-z]|😀)+$"}}}""", """{"a":"a😀"}""", """{"a":"a𠮷"}""")]
    [InlineData("""{"not":{"required":["a"]}}""", """{"b":1}""", """{"a":1}""")]
    public void Each_keyword_accepts_the_valid_value_and_rejects_the_invalid_one(string schema, string good, string bad)
    {
        Assert.True(JsonSchema.TryCompile(schema, out var compiled, out var error), error);
        Assert.Empty(compiled.Validate(JsonDocument.Parse(good).RootElement));
        Assert.NotEmpty(compiled.Validate(JsonDocument.Parse(bad).RootElement));
    }

    [Theory]
    [InlineData("""{"properties":[]}""", "must be an object")]
    [InlineData("""[]""", "must be an object")]
    [InlineData("""{"type":5}""", "must be a type name")]
    [InlineData("nonsense", "could not be compiled")]
    [InlineData("5", "must be an object or a boolean")]
    [InlineData("""{"type":"objekt"}""", "Invalid type 'objekt' at '/type'")]
    [InlineData("""{"properties":{"a":{"type":["string","strin"]}}}""", "Invalid type 'strin' at '/properties/a/type'")]
    [InlineData("""{"type":[]}""", "'/type' must be a type name")]
    [InlineData("""{"type":"object","type":"array"}""", "could not be compiled")]
    [InlineData("""{"required":["a",1]}""", "'/required' must be an array of property names")]
    [InlineData("""{"properties":{"a":{"minLength":-1}}}""", "'/properties/a/minLength' must be a non-negative integer")]
    [InlineData("""{"maxProperties":"3"}""", "'/maxProperties' must be a non-negative integer")]
    [InlineData("""{"items":{"minItems":1.5}}""", "'/items/minItems' must be a non-negative integer")]
    [InlineData("""{"minimum":"0"}""", "'/minimum' must be a number")]
    [InlineData("""{"exclusiveMaximum":null}""", "'/exclusiveMaximum' must be a number")]
    [InlineData("""{"multipleOf":0}""", "'/multipleOf' must be a number greater than zero")]
    [InlineData("""{"uniqueItems":"yes"}""", "'/uniqueItems' must be true or false")]
    [InlineData("""{"format":7}""", "'/format' must be a string")]
    [InlineData("""{"enum":"a"}""", "'/enum' must be an array")]
    [InlineData("""{"dependentRequired":{"a":"b"}}""", "'/dependentRequired/a' must be an array of property names")]
    [InlineData("""{"dependencies":{"a":[1]}}""", "'/dependencies/a' must be an array of property names")]
    public void Invalid_schema_is_rejected_with_the_reason(string schema, string reason)
    {
        Assert.False(JsonSchema.TryCompile(schema, out _, out var error));
        Assert.Contains(reason, error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""{"$ref":"http://127.0.0.1:9/x.json"}""", "Cannot resolve '$ref'")]
    [InlineData("""{"$ref":"#/$defs/none"}""", "Cannot resolve '$ref'")]
    [InlineData("""{"$defs":{"a":{"$id":"https://x.example/a","type":"string"}},"properties":{"a":{"$ref":"https://x.example/a"}}}""", "Cannot resolve '$ref'")]
    [InlineData(
        """{"$defs":{"a":{"$id":"https://x.example/a","$ref":"#/$defs/b","$defs":{"b":{}}},"b":false},"properties":{"a":{"$ref":"#/$defs/a"}}}""",
        "Cannot resolve '$ref'"
    )]
    [InlineData("""{"properties":{"a":{"pattern":"("}}}""", "not a valid .NET regular expression")]
    [InlineData("""{"properties":{"a":{"pattern":"^[\\p{Script=Latin}.]+$"}}}""", "not a valid .NET regular expression")]
    [InlineData("""{"patternProperties":{"[\\p{Script=Latin}]":{"type":"null"}},"additionalProperties":false}""", "not a valid .NET regular expression")]
    [InlineData("""{"not":{"properties":{"a":{"pattern":"[\\p{Script=Latin}]"}}}}""", "not a valid .NET regular expression")]
    [InlineData("""{"if":{"properties":{"a":{"pattern":"[\\p{Script=Latin}]"}}},"then":false,"else":false}""", "not a valid .NET regular expression")]
    [InlineData("""{"oneOf":[{"properties":{"a":{"pattern":"[\\p{Script=Latin}]"}}},{"type":"object"}]}""", "not a valid .NET regular expression")]
    [InlineData("""{"properties":{"b":{"contains":{"pattern":"[\\p{Script=Latin}]"},"maxContains":0}}}""", "not a valid .NET regular expression")]
    public void Unsupported_reference_or_pattern_is_reported_and_rejects_no_value(string schema, string reason)
    {
        Assert.True(JsonSchema.TryCompile(schema, out var compiled, out var error), error);
        Assert.Contains(reason, compiled.UnenforcedRules.First(), StringComparison.Ordinal);
        Assert.Empty(compiled.Validate(JsonDocument.Parse("""{"a":"x.y","b":["x.y"]}""").RootElement));
    }

    [Theory]
    [InlineData("oneOf", """{"kind":"card","last4":"12","holder":"Ann"}""", "/last4 does not match the pattern ^[0-9]{4}$")]
    [InlineData("oneOf", """{"kind":"card","last4":"12"}""", "/last4 does not match the pattern ^[0-9]{4}$")]
    [InlineData("anyOf", """{"kind":"card","last4":"12"}""", "/last4 does not match the pattern ^[0-9]{4}$")]
    [InlineData("oneOf", """{"kind":"card","brand":"other"}""", """/brand must be one of ["visa"]""")]
    [InlineData("anyOf", """{"kind":"gift"}""", "/kind must be \"cash\"")]
    public void Union_names_the_failing_member_of_the_intended_alternative(string keyword, string value, string reason)
    {
        var union = $$$$"""
            {"{{{{keyword}}}}":[{"type":"null"},{"properties":{"kind":{"const":"cash"}}},
            {"properties":{"kind":{"const":"card"},"last4":{"pattern":"^[0-9]{4}$"},"brand":{"enum":["visa"]}},"required":["holder"]}]}
            """;
        Assert.True(JsonSchema.TryCompile(union, out var schema, out var error), error);
        Assert.Equal($"matches none of 3 alternatives (closest: {reason})", Assert.Single(schema.Validate(JsonElement.Parse(value))).Reason);
    }

    [Fact]
    public void Validation_against_a_recursive_schema_terminates()
    {
        Assert.True(JsonSchema.TryCompile("""{"$ref":"#"}""", out var loop, out _));
        Assert.NotEmpty(loop.Validate(JsonDocument.Parse("{}").RootElement));
        Assert.True(JsonSchema.TryCompile("""{"properties":{"next":{"$ref":"#"}},"additionalProperties":false}""", out var list, out _));
        Assert.Empty(list.Validate(JsonDocument.Parse("""{"next":{"next":{}}}""").RootElement));
        Assert.NotEmpty(list.Validate(JsonDocument.Parse("""{"next":{"next":{"x":1}}}""").RootElement));
    }

    [Fact]
    public void Validation_against_an_exponential_schema_is_aborted()
    {
        var levels = string.Join(
            ',',
            Enumerable.Range(0, 40).Select(i => $$"""  "l{{i}}":{"anyOf":[{"$ref":"#/$defs/l{{i + 1}}"},{"$ref":"#/$defs/l{{i + 1}}"}]} """)
        );
        Assert.True(JsonSchema.TryCompile("""{"$ref":"#/$defs/l0","$defs":{""" + levels + """,  "l40":false}}""", out var schema, out var error), error);
        Assert.NotEmpty(schema.Validate(JsonDocument.Parse("{}").RootElement));
    }

    [Fact]
    public void Errors_include_the_path_and_are_limited_in_number()
    {
        Assert.True(JsonSchema.TryCompile("""{"properties":{"list":{"items":{"type":"integer"}}}}""", out var schema, out _));
        var errors = schema.Validate(JsonDocument.Parse($$"""{"list":[{{string.Join(',', Enumerable.Repeat("\"x\"", 100))}}]}""").RootElement);
        Assert.Equal(JsonSchema.MaxErrors, errors.Count);
        Assert.Equal("/list/0 must be integer, not string", errors[0].ToString());
    }
}
