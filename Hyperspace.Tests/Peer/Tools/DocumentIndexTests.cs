using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Builtin;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Tools;

public sealed class DocumentIndexTests : IDisposable
{
    private const int Documents = 2000;
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("hyperspace-docs-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("# Using C#")]
    [InlineData("## Using C# ##")]
    public void Heading_keeps_a_hash_that_ends_a_word(string line) =>
        Assert.Equal("Using C#", Assert.Single(DocumentText.Split("a.md", $"{line}\nText.")).Heading);

    [Theory]
    [InlineData("The cat sat on the mat. ")]
    [InlineData("quokka,wombat,")]
    [InlineData("斑")]
    public void Long_line_is_split_without_losing_or_cutting_a_word(string part)
    {
        var line = string.Concat(Enumerable.Repeat(part, 2000)) + " okapi";

        var passages = DocumentText.Split("a.md", $"# Title\n{line}");

        Assert.Equal(line.Replace(" ", ""), string.Concat(passages.Select(passage => passage.Text)).Replace(" ", "").Replace("\n", ""));
        Assert.All(passages, passage => Assert.True(passage is { Line: 2, Text.Length: <= DocumentText.MaxPassageLength }));
        Assert.True(part.Length == 1 || DocumentText.Tokenize(string.Join(' ', passages.Select(p => p.Text))).SequenceEqual(DocumentText.Tokenize(line)));
        Assert.EndsWith("okapi", passages[^1].Text, StringComparison.Ordinal);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Canceled_indexing_resumes_where_it_stopped()
    {
        var text = string.Concat(Enumerable.Repeat("Quokkas live on islands.\n\n", 10));
        for (var i = 0; i < Documents; i++)
        {
            await File.WriteAllTextAsync(Path.Combine(_folder.FullName, $"{i}.md"), $"# Number{i}\n\n{text}");
        }

        var works = new List<WorkItem>();
        using var index = new DocumentIndex(_folder.FullName, (what, said) =>
        {
            works.Add(new WorkItem(what, said, new FakeTimeProvider(), _ => { }, _ => { }));
            return works[^1];
        });
        using var cancellation = new CancellationTokenSource();
        var search = Task.Run(() => index.SearchAsync(["quokkas"], requireAll: true, 1, cancellation.Token));
        await Eventually.TrueAsync(() => works.Count > 0 && works[0].Progress.Done > 0);
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => search);

        Assert.Single(await index.SearchAsync(["quokkas"], requireAll: true, 1, default));
        Assert.InRange(works[1].Progress.Total, 1, Documents - 1);
        for (var i = 0; i < Documents; i += 100)
        {
            Assert.Single(await index.SearchAsync([$"Number{i}"], requireAll: true, 1, default));
        }
    }

    [Fact]
    public async Task Index_is_built_when_the_tool_is_registered_not_on_the_first_call()
    {
        await File.WriteAllTextAsync(Path.Combine(_folder.FullName, "one.md"), "Quokkas live on islands.");
        var builtCount = 0;
        using var folders = new DocumentIndexCache(
            beginWork: (what, said) => new WorkItem(what, said, new FakeTimeProvider(), _ => { }, _ => Interlocked.Increment(ref builtCount))
        );
        new DocsSearchTool(folders).OnOffered(JsonSerializer.SerializeToElement(new { folder = _folder.FullName }));
        await Eventually.TrueAsync(() => Volatile.Read(ref builtCount) == 1);
    }

    [Fact]
    public async Task Unreadable_file_is_skipped_until_it_becomes_readable()
    {
        var file = Path.Combine(_folder.FullName, "one.md");
        await File.WriteAllTextAsync(file, "Quokkas live on islands.");
        await File.WriteAllTextAsync(Path.Combine(_folder.FullName, "other.md"), "Wombats live in burrows.");
        using var index = new DocumentIndex(_folder.FullName);
        await using (new FileStream(file, FileMode.Open, FileAccess.ReadWrite, FileShare.None))
        {
            Assert.Single(await index.SearchAsync(["live"], requireAll: true, 5, default));
            Assert.Equal(["Not searched, because they cannot be read: one.md"], (await index.DescribeOmissionsAsync(1, default)).Lines);
        }

        Assert.Equal(2, (await index.SearchAsync(["live"], requireAll: true, 5, default)).Count);
    }
}
