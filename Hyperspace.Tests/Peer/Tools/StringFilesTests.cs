using Hyperspace.Actors.Tools.Schemas;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests where a file can take the place of a string in a tool's parameters.</summary>
public sealed class StringFilesTests
{
    [Theory]
    [InlineData("text", """{"type":"string","minLength":5}""", "Contents")]
    [InlineData("data", """{"type":"string","format":"uri"}""", "DataUrl")]
    [InlineData("path", """{"type":"string","format":"Gradio File Input - a http or https url to a file"}""", "DataUrl")]
    [InlineData("page", """{"oneOf":[{"type":"null"},{"type":"string"}]}""", "Contents")]
    [InlineData("image_url", """{"type":["string","null"]}""", "DataUrl")]
    [InlineData("blob", """{"type":"string","contentEncoding":"base64"}""", "Base64")]
    [InlineData("page", """{"anyOf":[{"type":"null"},{"type":"string"}]}""", "Contents")]
    [InlineData("page", """{"anyOf":[{"type":"string"},{"type":"object"}]}""", "")]
    [InlineData("base64_content", """{"type":"string"}""", "Base64")]
    [InlineData("content_b64", """{"type":"string"}""", "Base64")]
    [InlineData("page", "{}", "")]
    public void Schema_chooses_the_form(string name, string schema, string form)
    {
        var files = new StringFiles();
        Assert.Null(new SchemaCache().Validate($"{{\"properties\":{{\"{name}\":{schema}}}}}", $"{{\"{name}\":{Reference(10)}}}", files));
        Assert.Equal(form, $"{files.Find($"/{name}")}");
    }

    [Theory]
    [InlineData("path", """{"type":"string"}""", 10, "Put a worker around the tool")]
    [InlineData("text", """{"type":"string"}""", 3_000_001, "at most 3000000 bytes")]
    [InlineData("mode", """{"type":"string","enum":["a"]}""", 10, "must be string")]
    public void File_that_cannot_be_the_string_is_refused_before_the_call(string name, string schema, int size, string error) =>
        Assert.Contains(
            error,
            new SchemaCache().Validate($"{{\"properties\":{{\"{name}\":{schema}}}}}", $"{{\"{name}\":{Reference(size)}}}")?.Message,
            StringComparison.Ordinal
        );

    private static string Reference(int size) => $$"""{"$file":"{{new string('a', 64)}}","size":{{size}}}""";
}
