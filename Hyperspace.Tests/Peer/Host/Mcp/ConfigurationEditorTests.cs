using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.Host.Mcp;

public sealed class ConfigurationEditorTests
{
    [Theory]
    [InlineData("a.json", """{"s":{"x":1}}""", """{"s":{"x":1, "h": {"c":"v"}}}""")]
    [InlineData("a.json", "{\"s\":{\n  \"é😀\": \"//\" // one\n}}", "{\"s\":{\n  \"é😀\": \"//\", // one\n  \"h\": {\n    \"c\": \"v\"\n  }\n}}")]
    [InlineData("a.json", "\uFEFF{\r\n\t\"x\": 1,\r\n}", "\uFEFF{\r\n\t\"x\": 1,\r\n\t\"s\": {\r\n\t\t\"h\": {\r\n\t\t\t\"c\": \"v\"\r\n\t\t}\r\n\t},\r\n}")]
    [InlineData("a.json", """{"\ud83d":"\ud83d","s":1,"s":{"x":1.0e3}}""", """{"\ud83d":"\ud83d","s":1,"s":{"x":1.0e3, "h": {"c":"v"}}}""")]
    [InlineData("a.toml", "x = '😀' # one\n", "x = '😀' # one\n\n[s.h]\nc = \"v\"\n")]
    [InlineData("a.toml", "\uFEFF[s.x]\r\n# end\r\n", "\uFEFF[s.x]\r\n# end\r\n\r\n[s.h]\r\nc = \"v\"\r\n")]
    [InlineData("a.toml", "x = '''\n[s.h]\n'''\n", "x = '''\n[s.h]\n'''\n\n[s.h]\nc = \"v\"\n")]
    [InlineData("a.toml", "s = { x = 1979-05-27 } # one\n", "s = { x = 1979-05-27, h = { c = \"v\" } } # one\n")]
    [InlineData("a.toml", "s.x.c = inf\n", "s.x.c = inf\n\n[s.h]\nc = \"v\"\n")]
    public void Added_value_follows_the_layout_and_its_removal_restores_the_text(string file, string before, string after)
    {
        var editor = ConfigurationEditor.Create(file, before);
        editor.Set(["s", "h"], new JsonObject { ["c"] = "v" });
        Assert.Equal(after, editor.Text);
        editor.Remove("s", "h");
        Assert.Equal(before, editor.Text);
    }

    [Theory]
    [InlineData("a.json", """{"s":{"h":{"c":/*1*/"old"/*2*/,"k":1}}}""", """{"s":{"h":{"c":/*1*/"v"/*2*/,"k":1}}}""")]
    [InlineData("a.json", "// none", "// none\n{\n  \"s\": {\n    \"h\": {\n      \"c\": \"v\"\n    }\n  }\n}\n")]
    [InlineData("a.toml", "[ s . 'h' ] # 1\nc='''\nold''' # 2\nk=1", "[ s . 'h' ] # 1\nc=\"v\" # 2\nk=1")]
    [InlineData("a.toml", "[s]\nh.k = 1\nx = 2\n", "[s]\nh.k = 1\nh.c = \"v\"\nx = 2\n")]
    [InlineData("a.toml", "[s.h.env]\nK = '1'", "[s.h.env]\nK = '1'\n\n[s.h]\nc = \"v\"\n")]
    public void Object_is_merged_into_the_existing_text(string file, string before, string after)
    {
        var editor = ConfigurationEditor.Create(file, before);
        editor.Set(["s", "h"], new JsonObject { ["c"] = "v" });
        Assert.Equal(after, editor.Text);
    }

    [Theory]
    [InlineData("a.json", "{\"s\":{\n  // 1\n  \"h\": {},\n  \"x\": 1\n}}", "{\"s\":{\n  // 1\n  \"x\": 1\n}}")]
    [InlineData("a.json", "{\"s\":{\"x\":1, // 1\n\"h\":{}}}", "{\"s\":{\"x\":1 // 1\n}}")]
    [InlineData("a.json", """{"s":{/* 1 */"h":{}}}""", """{"s":{/* 1 */}}""")]
    [InlineData("a.toml", "[s.h]\nc = 1\n# about x\n[x]\n\n[s.h.env]\nK = [\n1,\n]\n", "# about x\n[x]\n")]
    public void Removal_preserves_the_comments_around_the_value(string file, string before, string after)
    {
        var editor = ConfigurationEditor.Create(file, before);
        editor.Remove("s", "h");
        Assert.Equal(after, editor.Text);
    }

    [Theory]
    [InlineData("a.json", """{"x":1}""")]
    [InlineData("a.json", "{\"s\":{\"h\":[\n  {\"c\":\"mine\"} // 1\n]}}")]
    [InlineData("a.toml", "x = 1\n")]
    [InlineData("a.toml", "s.h = [\n  { c = 'mine' }, # 1\n]\n")]
    [InlineData("a.toml", "[[s.h]]\nc = 'mine'\n\n[[s.h.inner]]\nk = 1\n")]
    public void Array_item_is_added_and_removed(string file, string text)
    {
        const string Value = "C:\\\"😀\"\n";
        var editor = ConfigurationEditor.Create(file, text);
        editor.AddItem(["s", "h"], new JsonObject { ["c"] = Value });
        Assert.Equal(Value, editor.Get("s", "h")!.AsArray()[^1]!["c"]!.ToString());
        editor.RemoveItems(["s", "h"], item => item!["c"]!.ToString() == Value);
        Assert.Equal(text, editor.Text);
    }

    [Theory]
    [InlineData("a.json", "{\n\"x\" 1}", "invalid JSON at line 2")]
    [InlineData("a.json", "[]", "not a JSON object")]
    [InlineData("a.json", """{"s":[]}""", "'s' is not an object")]
    [InlineData("a.toml", "x = 1\nx = 2\n", "invalid TOML at line 2")]
    public void Invalid_file_is_rejected_with_the_reason(string file, string text, string reason)
    {
        var error = Assert.Throws<CommandException>(() => ConfigurationEditor.Create(file, text).Set(["s", "h"], 1));
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }
}
