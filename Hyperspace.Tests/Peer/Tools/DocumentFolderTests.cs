using System.Text.Json;
using Hyperspace.Actors.Tools.Builtin;

namespace Hyperspace.Tests.Tools;

public sealed class DocumentFolderTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("hyperspace-docs-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("build/", "a/build/", "build")]
    [InlineData("/build", "build/", "a/build/")]
    [InlineData("a/b", "a/b/", "x/a/b/")]
    [InlineData("log", "a/log/", "catalog/")]
    [InlineData("/*", "a.md", "d/a.md")]
    [InlineData("d/*", "d/a.md", "d/")]
    [InlineData("d/**", "d/e/a.md", "d/")]
    [InlineData("a/**/b.md", "a/b.md", "a/xb.md")]
    [InlineData("**/x", "p/q/x/", "px/")]
    [InlineData("*/", "d/", "d/a.md")]
    [InlineData("[Bb]in/", "x/bin/", "x/tin/")]
    [InlineData("[!a].md", "b.md", "a.md")]
    [InlineData("c++", "c++/", "cc/")]
    [InlineData("a?.md  \r\n", "ab.md", "a.md")]
    [InlineData("#b.md\n\\#a.md", "#a.md", "#b.md")]
    [InlineData("*.md\n!keep.md", "a.md", "keep.md")]
    [InlineData("[z-a]\nTODO.md", "TODO.md", "todo.md")]
    [InlineData("*a*a*a*a*b", "aaaab", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa")]
    public void Rule_matches_as_in_Git(string rules, string ignored, string kept) =>
        Assert.Equal((true, false), (new IgnoreFile(rules).Ignores(ignored), new IgnoreFile(rules).Ignores(kept) == true));

    [Fact]
    public async Task Search_names_what_it_leaves_out_and_follows_a_changed_gitignore()
    {
        var deep = string.Concat(Enumerable.Repeat("d/", 20)) + "deep.md";
        Array.ForEach(["a.md", deep, "node_modules/x/a.md", "out/a.md", "sub/draft.md", "sub/keep.txt", "b.txt", ".hidden/a.md"], name => Write(name));
        Write("huge.md", new string('x', DocumentLimits.MaxFileBytes + 1));
        Write(".gitignore", "out/\n*.txt");
        Write("sub/.gitignore", "/draft.md\n!keep.txt");
        using var folders = new DocumentIndexCache();

        var (files, text) = await SearchAsync();

        Assert.Equal(["a.md", deep, "sub/keep.txt"], files);
        Assert.Contains("a .gitignore file lists them: b.txt, out/, sub/draft.md\n", text);
        Assert.Contains("installed packages: node_modules/\n", text);
        Assert.Contains("2 MiB for one file: huge.md\n", text);
        Assert.DoesNotContain(".hidden", text);

        Write(".gitignore", "d");
        Assert.Equal(["a.md", "b.txt", "out/a.md", "sub/keep.txt"], (await SearchAsync()).Files);

        async Task<(string[] Files, string Text)> SearchAsync()
        {
            var configuration = JsonSerializer.SerializeToElement(new { folder = _folder.FullName });
            var run = await new DocsSearchTool(folders).RunAsync(configuration, JsonSerializer.SerializeToElement(new { query = "quokkas" }), default);
            var passages = JsonElement.Parse(run.Structured!).GetProperty("passages").EnumerateArray();
            return ([.. passages.Select(passage => passage.GetProperty("file").GetString()!).Order(StringComparer.Ordinal)], run.Content);
        }
    }

    [Theory]
    [InlineData("/docs/old.md", "new.md")]
    [InlineData("docs/\nold.md", "new.md")]
    [InlineData("docs/*", "new.md old.md")]
    public void Repositorys_rules_apply_to_a_subfolder_unless_they_ignore_all_its_pages(string rules, string expected)
    {
        Array.ForEach([".git/HEAD", "docs/new.md", "docs/old.md"], name => Write(name));
        Write(".gitignore", rules);

        Assert.Equal(expected, string.Join(' ', new DocumentFolder(Path.Combine(_folder.FullName, "docs")).List().Files.Keys));
    }

    [ThoroughFact]
    public void All_of_8000_pages_are_listed()
    {
        for (var i = 0; i < 8000; i++)
        {
            File.Create(Path.Combine(_folder.FullName, $"{i}.md")).Dispose();
        }

        Assert.Equal(8000, new DocumentFolder(_folder.FullName).List().Files.Count);
    }

    [Fact]
    public void Omissions_beyond_the_named_ones_are_counted() =>
        Assert.Equal(["Not searched, because x: a and 2 more"], Omission.Describe([new("a", "x"), new("b", "x"), new("c", "x")], maxNames: 1));

    private void Write(string name, string text = "Quokkas live on islands.")
    {
        var file = new FileInfo(Path.Combine(_folder.FullName, name));
        file.Directory!.Create();
        File.WriteAllText(file.FullName, text);
    }
}
