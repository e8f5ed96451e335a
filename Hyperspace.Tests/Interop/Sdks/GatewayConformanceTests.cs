using System.Net;
using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>Runs the adapters' conformance cases with plain OpenAI and Anthropic clients on the remote listener. HTTP reveals no denial.</summary>
public sealed class GatewayConformanceTests() : RealTimeTest(usesTcp: true)
{
    private const string Folder = "agent-clients";
    private const string Lesson = "Totals are in cents.";
    private static readonly string[] Tasks = ["refund 1", "total 3", "hello", "route 5"];

    public static IEnumerable<object[]> Clients =>
        from program in "node python".Split(' ')
        from api in "chat responses messages".Split(' ')
        from streams in (bool[])[false, true]
        select new object[] { program, api, streams };

    [ThoroughFact]
    [Partner("Anthropic's tool runner")]
    public async Task Tool_runner_keeps_its_task_in_later_rounds()
    {
        var model = new SupportModel();
        await using var server = await LoopbackSite.StartAsync(model.Map);
        var peer = await Network.StartAsync("peer");
        await peer.CallAsync(new ModelsSell(server.Urls.Single()));
        var token = await peer.CallAsync(new TokenCreate("editor", "models"));

        await RunAgentAsync("node", "messages", streams: true, peer.Process.Api, token.Secret, "refund 1");

        Assert.Equal(Enumerable.Repeat("refund 1", 3), model.Requests.Select(request => SupportModel.GetTexts(request, "user")[0]));
    }

    [ThoroughTheory]
    [Nightly]
    [MemberData(nameof(Clients))]
    public async Task Runs_have_their_lessons_true_results_and_feedback(string program, string api, bool streams)
    {
        var model = new SupportModel();
        await using var server = await LoopbackSite.StartAsync(model.Map);
        var peer = await Network.StartAsync("peer", options =>
            options with
            {
                RemoteListener = new(new IPEndPoint(IPAddress.Loopback, 0)) { IsBehindProxy = true },
            }
        );
        await peer.CallAsync(new ModelsSell(server.Urls.Single(), "operator-key", PriceIn: 1, Audience: "private"));
        var token = await peer.CallAsync(new TokenCreate("shop", "remote", TaskTypes: ["support"]));
        await peer.CallAsync(new LessonsAdd(Lesson, TaskType: "support"));

        // A lesson needs the same error from a second user. The first request for lessons is slow on a busy machine.
        using var http = peer.CreateHttpClient();
        using var client = new Hyperspace.Host.Api.ApiClient(http, peer.Api.Address.Url, token.Secret);
        await client.CallAsync(new AgentStep("support", "support", ["refund"], "Refund."));
        await client.CallAsync(new AgentStep("support", User: "another", Run: new([new("refund", "{}", SupportModel.Error, Ok: false)])));

        var ids = await RunAgentAsync(program, api, streams, peer.Get<RemoteListener>().Url!, token.Secret, Tasks);

        var runs = (await peer.CallAsync(new RunsList())).Where(run => $"{run.Input}".Length > 0).ToDictionary(run => $"{run.Input}");
        var named = await Task.WhenAll(ids.Select(id => peer.CallAsync(new RunsList(Id: id))));
        Assert.Equal(named.Select(found => Assert.Single(found).RunId), Tasks.Select(task => runs[task].RunId));
        AdapterConformanceTests.AssertTrueResults(runs, "refund 1", "total 3");
        Assert.Equal(8, model.Requests.Count);
        Assert.All(model.Requests, request => Assert.Matches($"(?s)^{ConformanceAgent.Instructions}.*{Lesson}", SupportModel.GetTexts(request, "system")[0]));
        await Eventually.PollAsync(() => peer.CallAsync(new LessonsList()), page => page.Lessons.Any(lesson => lesson.Text.Contains("takes a reason code")));
        Assert.DoesNotContain(model.Reflections, reflection => $"{reflection}".Contains(ConformanceAgent.User));
        Assert.All(model.Reflections, reflection => Assert.Equal((bool?)model.Requests.First()["store"], (bool?)reflection["store"]));
        Assert.Equal(Tasks.Length, (await peer.CallAsync(new RunsErase(ConformanceAgent.User))).Runs);
    }

    private static async Task<string[]> RunAgentAsync(string program, string api, bool streams, Uri url, string key, params string[] tasks)
    {
        var missing = await NpmFolder.InstallAsync(Folder);
        Skip.If(missing is not null, missing);
        var isNode = program == "node";
        var path = isNode ? program : FrameworkAgent.FindProgram(program, "plain-clients-1");
        var job = new
        {
            api,
            streams,
            url = url.GetLeftPart(UriPartial.Authority),
            key,
            tasks,
            ConformanceAgent.Instructions,
            ConformanceAgent.User,
            SupportModel.Error,
        };
        string[] arguments = [isNode ? "conformance.mjs" : "conformance.py", JsonSerializer.Serialize(job, FrameworkAgent.Json)];
        return TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(NpmFolder.PathOf(Folder), null, path, arguments)).Trim().Split('\n');
    }
}
