using System.Text;
using Hyperspace.Client;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Host;

/// <summary>Runs the caller's samples of docs/guides/dotnet.md.</summary>
public sealed class DotnetGuideTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    [Theory]
    [InlineData("## Run a plan")]
    [InlineData("## Record a run")]
    public void Sample_is_the_code_of_a_test(string heading)
    {
        var sample = File.ReadAllText(Repository.PathOf("docs/guides/dotnet.md")).Split(heading)[1].Split("```csharp")[1].Split("```")[0];
        Assert.Contains(RemoveSpace(sample), RemoveSpace(File.ReadAllText(Repository.PathOf("Hyperspace.Tests/Peer/Host/DotnetGuideTests.cs"))));

        static string RemoveSpace(string code) => string.Concat(code.Where(c => !char.IsWhiteSpace(c)));
    }

    [Fact]
    public async Task Plan_passes_a_file_and_is_approved_and_rated()
    {
        await using var hyperspace = new HyperspaceClient(new() { Url = peer.Api, Token = peer.Token });
        await hyperspace.ServeAsync("render", (Document given) => new Scan(given.File, null));
        await hyperspace.ServeAsync("ocr", async (Scan scan) =>
            new Page($"{scan.Language}: {Encoding.UTF8.GetString(await hyperspace.DownloadAsync(scan.Image))}")
        );
        var path = Path.Combine(peer.DataDirectory, "letter.pdf");
        await File.WriteAllTextAsync(path, "Hello");

        var plan = new TaskPlan([
            new("render", "render"),
            new("ocr", "ocr", Input: new { Image = TaskStep.From("render.image"), Language = "en" }),
            new("review", Approval: "Publish this text?", Input: TaskStep.From("ocr")),
        ]);
        var document = new Document(await hyperspace.UploadAsync(path));
        var task = await hyperspace.CallAsync(new RecursiveRun(document, Plan: plan, Budget: 0.01m));

        var image = await hyperspace.DownloadAsync(task.GetOutput<Scan>("render").Image);
        var isLegible = task.Questions[0].GetData<Page>() is { Text.Length: > 0 };
        task = await hyperspace.CallAsync(new RecursiveAnswer(task.TaskId, isLegible));
        await hyperspace.CallAsync(new RecursiveRate(task.TaskId, 0.9, StepId: "ocr"));

        Assert.Equal("Hello"u8.ToArray(), image);
        Assert.Equal(new Page("en: Hello"), task.GetOutput<Page>());
        Assert.Throws<ArgumentException>(() => task.GetOutput<Page>("orc"));
    }

    [Fact]
    public async Task Plan_nests_a_written_plan_and_a_workers_plan_and_reports_a_failed_step()
    {
        await using var hyperspace = new HyperspaceClient(new() { Url = peer.Api, Token = peer.Token });
        var inner = new TaskPlan([new("shout", "shout", Input: "hi", Budget: 0.001m)]);
        await hyperspace.ServeAsync("shout", (string text) => text is "hi" ? "HI" : throw new HyperspaceException("Say hi."));
        await hyperspace.ServeAsync("split", () => new { Plan = inner });

        var plan = new TaskPlan([new("written", Plan: inner), new("split", "split"), new("map", Plan: TaskStep.From("split.plan")), new("rude", "shout")]);
        var task = await hyperspace.CallAsync(new RecursiveRun("bye", Plan: plan, Budget: 0.01m, Metadata: new { Batch = 1 }));
        Assert.Equal(("HI", "HI"), (task.GetOutput<string>("written"), task.GetOutput<string>("map")));
        Assert.Contains("Say hi.", Assert.Throws<HyperspaceException>(() => task.GetOutput<string>("rude")).Message);
    }

    [Fact]
    public async Task Loop_records_the_sessions_trace()
    {
        await using var hyperspace = new HyperspaceClient(new() { Url = peer.Api, Token = peer.Token });
        await hyperspace.OfferAsync("web-research", "Researches the web.", (string query) => $"Found {query}");

        var tools = await hyperspace.CallAsync(new ToolDiscover("web-research"));
        var session = await hyperspace.CallAsync(new StateBegin(Budget: 5m));
        var result = await hyperspace.CallAsync(new ToolInvoke(tools.List![0].Id, session.Id, new { Query = "AI market trends 2026" }));
        await hyperspace.CallAsync(new SelfImprovingRecordTrajectory("web-research", session.Trace, Reward: 0.95));
        await hyperspace.CallAsync(new StateEnd(session.Id));

        var step = Assert.Single(Assert.Single(await hyperspace.CallAsync(new RunsList("web-research"))).Steps);
        Assert.Equal((tools.List[0].Id, result.Content), (step.Name, $"{step.Output}"));
    }

    private sealed record Document(StoredFile File);

    private sealed record Scan(StoredFile Image, string? Language);

    private sealed record Page(string Text);
}
