using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Inference;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.CommandLine;

/// <summary>The base class for tests of <c>hyperspace batch</c>, with a peer, a table, and a model that follows its lessons.</summary>
public abstract class BatchTest() : RealTimeTest(usesTcp: true)
{
    private protected BatchFolder Folder { get; } = new("fees", "cards", "fees", "apps");

    private protected ContractProvider Provider { get; } = new(TimeProvider.System) { Override = Route };

    private protected TestPeer Peer { get; private set; } = null!;

    private protected string Url { get; private set; } = "";

    private protected string[] Options => ["--prompt", "triage.txt", "--model", Url, "--input", "task"];

    /// <summary>The texts of the rows that the model has received.</summary>
    private protected List<string> Asked => [.. Provider.Requests.Select(GetRow).OfType<string>()];

    public override async Task InitializeAsync()
    {
        Peer = await Network.StartAsync("user");
        Url = (await Network.StartSiteAsync(Provider.Map)).Urls.First();
    }

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        Folder.Dispose();
    }

    private protected static string? GetRow(JsonNode body) => body["messages"]!.AsArray() is [_, var user, ..] ? $"{user!["content"]}" : null;

    private protected static ContractProvider.Reply? Route(ContractProvider.Request request)
    {
        if (GetRow(request.Body) is not { } row)
        {
            return null;
        }

        var lesson = Regex.Match(request.Prompt, $@"about {Regex.Match(row, @"about (\w+)").Groups[1]}: Route to (\w+)");
        return new($"Use {(lesson.Success ? lesson.Groups[1].Value : "general")}.");
    }

    private protected Task<JsonNode> RunAsync(int exitCode = 0, params string[] options) => Folder.ReportAsync(Peer, exitCode, [.. Options, .. options]);

    /// <summary>Checks that the cost column and the reflections add up to the session's spending, and returns the session.</summary>
    private protected async Task<Session> AssertCostsAddUpAsync(JsonNode report)
    {
        var session = await Peer.CallAsync(new StateGet($"{report["sessionId"]}"));
        Assert.Equal(session.Budget.Spent, Folder.Column("cost").Sum(decimal.Parse) + (decimal)report["reflectionCost"]!);
        return session;
    }
}
