using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Learning.Skills;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Host.Cli.Practice;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Reads files as people save them, through every command that takes one.</summary>
public sealed class UserFileTests : RealTimeTest, IDisposable
{
    private const string Text = "Café Müller charges £20";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("user-files-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    [InlineData("utf-16BE")]
    [InlineData("utf-32")]
    public void Byte_order_mark_names_the_encoding(string name) =>
        Assert.Equal(Text, UserFile.ReadText(Write("a.txt", Text, Encoding.GetEncoding(name)), 1000, Encoding.Latin1));

    [Theory]
    [InlineData("410A43E9", "is not valid UTF-8. Line 2")]
    [InlineData("EFBBBF43E9", "is not valid UTF-8")]
    [InlineData("FFFE00D84100", "is not valid UTF-16")]
    [InlineData("41004200", "UTF-16 without a byte order mark")]
    public void Invalid_bytes_are_refused(string hex, string error)
    {
        var path = Write("a.txt", "");
        File.WriteAllBytes(path, Convert.FromHexString(hex));
        Assert.Contains(error, Assert.Throws<CommandException>(() => UserFile.ReadText(path, 1000)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Missing_locked_and_folder_paths_name_their_cause()
    {
        var path = Write("a.txt", Text);
        using var locked = new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.None);
        Assert.All([(path, "locked"), ($"{path}.old", "does not exist"), (_folder.FullName, "is a folder"), ("", "is empty")], file =>
            Assert.Contains(file.Item2, Assert.Throws<CommandException>(() => UserFile.ReadText(file.Item1, 1000)).Message, StringComparison.Ordinal)
        );
    }

    [SkippableFact]
    public void Endless_file_is_refused_at_the_limit()
    {
        Skip.If(OperatingSystem.IsWindows());
        Assert.Contains("limit of 1 MiB", Assert.Throws<IOException>(() => TextFile.Read("/dev/zero", 1 << 20)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Json_may_have_comments_and_trailing_commas() =>
        Assert.Equal("""{"steps":[1]}""", UserFile.ReadJson(Write("a.json", "// Plan\n{\"steps\": [1,],}"), 1000)!.ToJsonString());

    [Fact]
    public void Json_error_names_the_line_that_an_editor_shows()
    {
        var error = Assert.Throws<CommandException>(() => UserFile.ReadJson(Write("a.json", "{\n\"a\": 1,\n\"b\" 2\n}"), 1000)).Message;
        Assert.Contains("line 3 is not valid JSON", error, StringComparison.Ordinal);
        Assert.DoesNotContain("LineNumber", error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Commands_refuse_a_code_page_and_a_huge_file()
    {
        var peer = await Network.StartAsync("peer");
        var cases = Write("cases.csv", "task,expected\na,b\nc,d\n");
        var legacy = Write("legacy.json", $$"""{"content":"{{Text}}"}""", Encoding.Latin1);
        var huge = Write("huge.json", "{");
        using (var file = File.OpenWrite(huge))
        {
            file.SetLength(200_000_000);
        }

        string[][] commands =
        [
            ["task", "run", "a", "--plan"],
            ["notes", "import"],
            ["tools", "import", "--from"],
            ["practice", "--agent", "cat"],
            ["practice", cases, "--agent", "cat", "--prompt"],
            ["practice", cases, "--agent", "cat", "--lessons"],
        ];
        foreach (var command in commands)
        {
            foreach (var (path, error) in new[] { (legacy, "is not valid UTF-8"), (huge, "exceeds the limit of") })
            {
                var result = await Cli.RunAsync(null, [.. command, path, "--json", "--data", peer.DataDirectory]);
                Assert.Contains(error, result.Output, StringComparison.Ordinal);
                Assert.NotEqual(0, result.ExitCode);
            }
        }
    }

    [Theory]
    [InlineData("runs", "record", "-")]
    [InlineData("config", "set", "name", "-")]
    [InlineData("circle", "recover", "team")]
    public async Task Standard_input_in_a_code_page_is_refused(params string[] command)
    {
        var result = await RunWithInputAsync(Encoding.Latin1.GetBytes(Text), command);

        Assert.Contains("Standard input is not valid UTF-8", result.Errors, StringComparison.Ordinal);
        Assert.NotEqual(0, result.ExitCode);
    }

    [Fact]
    public async Task Setting_is_read_from_standard_input_in_the_encoding_of_its_byte_order_mark()
    {
        await RunWithInputAsync(Encoding.Unicode.GetBytes("\uFEFFCafé\r\n"), "config", "set", "name", "-");

        Assert.Equal("Café", $"{UserFile.ReadJson(Path.Combine(_folder.FullName, "config.json"), 1000)!["name"]}");
    }

    [Fact]
    public async Task Notes_import_accepts_a_date_with_a_space_and_names_an_ambiguous_one()
    {
        var peer = await Network.StartAsync("peer");
        const string Note = """{"content": "Deploys stop at two.", "at": "2026-01-02 10:00:00Z"}""";

        var refused = await ImportAsync($"{Note}\n{Note.Replace("2026-01-02", "01/02/2026", StringComparison.Ordinal)}");
        Assert.Contains("line 2: 'at' must be a time", refused.Output, StringComparison.Ordinal);

        Assert.Equal(0, (await ImportAsync($"[\n{Note},\n]")).ExitCode);
        var stored = Assert.Single((await peer.CallAsync("memory.list")).AsArray())!;
        Assert.Equal(new DateTimeOffset(2026, 1, 2, 10, 0, 0, TimeSpan.Zero), (DateTimeOffset)stored["at"]!);

        Task<CliResult> ImportAsync(string text) => Cli.RunAsync(null, "notes", "import", Write("notes.jsonl", text), "--json", "--data", peer.DataDirectory);
    }

    [Fact]
    public void Cases_in_a_code_page_need_its_name()
    {
        var russian = BoundedReader.FindEncoding("windows-1251");
        var path = Write("cases.csv", "task;expected\r\nКирпич;Материалы\r\n", russian);

        Assert.Contains("--encoding", Assert.Throws<CommandException>(() => CaseFile.Read(path, [], [], needsAnswers: true)).Message, StringComparison.Ordinal);
        Assert.Equal("Кирпич", Assert.Single(CaseFile.Read(path, [], [], needsAnswers: true, russian).Cases).Text);
    }

    [Fact]
    public async Task Document_search_names_a_file_in_a_code_page_until_it_is_converted()
    {
        using var folders = new DocumentIndexCache();
        var configuration = JsonSerializer.SerializeToElement(new { folder = _folder.FullName });
        Write("faq.txt", Text, Encoding.Latin1);
        Assert.Contains("faq.txt is not valid UTF-8", await SearchAsync(), StringComparison.Ordinal);

        Write("other.txt", "Nobody charges less.");
        Assert.Matches("Nobody charges less.*faq.txt is not valid UTF-8", await SearchAsync());
        Assert.DoesNotContain(_folder.Name, await SearchAsync(), StringComparison.Ordinal);

        Write("faq.txt", Text, Encoding.Unicode);
        Assert.Contains(Text, await SearchAsync(), StringComparison.Ordinal);

        async Task<string> SearchAsync()
        {
            var query = JsonSerializer.SerializeToElement(new { query = "charges" });
            return $"{await new DocsSearchTool(folders).RunAsync(configuration, query, default)}".ReplaceLineEndings(" ");
        }
    }

    [Fact]
    public void Skill_in_a_code_page_is_not_shared()
    {
        Write("SKILL.md", $"---\nname: a\ndescription: {Text}\n---\n", Encoding.Latin1);
        var error = Assert.Throws<SkillException>(() => SkillFormat.RequireReadableMainFile(SkillFolder.Read(_folder.FullName)));
        Assert.Contains("SKILL.md is not valid UTF-8", error.Message, StringComparison.Ordinal);
    }

    private async Task<CliResult> RunWithInputAsync(byte[] input, params string[] command)
    {
        using var process = Cli.Start(null, [.. command, "--data", _folder.FullName]);
        await process.StandardInput.BaseStream.WriteAsync(input);
        process.StandardInput.Close();
        return await Cli.WaitForExitAsync(process);
    }

    private string Write(string name, string text, Encoding? encoding = null)
    {
        var path = Path.Combine(_folder.FullName, name);
        File.WriteAllText(path, text, encoding ?? new UTF8Encoding(false));
        return path;
    }
}
