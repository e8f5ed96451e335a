using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Learning;

public sealed class ReflectionModelTests : RealTimeTest
{
    [ThoroughFact]
    [Nightly]
    public async Task Configured_model_reflects_on_plain_runs_in_the_background()
    {
        await using var stub = await StubModel.StartAsync();
        stub.ResponseText = _ => """{"lessons":[{"tool":"refund","text":"refund takes cents.","quote":"Expected cents"}]}""";
        var model = new ModelEndpoint(ModelWire.Ollama, stub.Url, "small-model", null);
        var peer = await Network.StartAsync("peer", options => options with { Learning = options.Learning with { ReflectionModel = model } });

        var run = new SelfImprovingRecordTrajectory("general", [new("refund", Ok: false, Error: "Expected cents")], 0);
        await Task.WhenAll(peer.CallAsync(run with { User = "ann" }), peer.CallAsync(run with { User = "ben" }));

        await Network.PollAsync(
            () => peer.CallAsync(new LessonsList()),
            page => page.Lessons.Any(lesson => lesson is { Text: "refund takes cents.", Generated: true })
        );
        Assert.Single(stub.Requests);
    }

    [ThoroughTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Configured_model_reads_a_tasks_correction_and_a_strangers_answer_waits_for_the_reviewer(bool isStranger)
    {
        var desk = new TriageDesk();
        await using var stub = await StubModel.StartAsync();
        stub.ResponseText = number => desk.Answer((string)stub.Requests.ElementAt(number).Body["messages"]![0]!["content"]!);
        var model = new ModelEndpoint(ModelWire.Ollama, stub.Url, "small-model", null);
        var buyer = await Network.StartAsync("buyer", options => options with { Learning = options.Learning with { ReflectionModel = model } });
        var member = await Network.StartAsync("member");
        await Network.CreateCircleAsync([buyer, member]);
        var seller = isStranger ? await Network.StartNeighborAsync("stranger") : member;
        await using var worker = await TaskAgent.ServeAsync(seller, TriageDesk.TaskType, (_, _) => Task.FromResult<JsonNode?>("general"));
        var run = new RecursiveRun("Question 1 about fees.", TriageDesk.TaskType, Audience: "public", ShareLessons: true);
        var token = await buyer.CallAsPersonAsync(new TokenCreate("dana", "review", TaskTypes: [TriageDesk.TaskType]));
        var link = new TestCaller(buyer, "program") { Token = token.Secret };

        await buyer.CallAsync(run);
        var offered = (await link.CallAsync(new ReviewNext())).Run!;
        Assert.Null((await link.CallAsync(new LearningFeedback(offered.RunId!, false, "Use billing."))).Hint);

        var queue = await Network.PollAsync(() => link.CallAsync(new ReviewNext()), next => next.Corrections is [{ Lessons.Count: 1 }]);
        var lesson = queue.Corrections[0].Lessons[0];
        Assert.DoesNotContain("\"calls\"", desk.Prompts[0].Split("\n\n")[1]);
        Assert.Equal(isStranger ? "held" : "active", lesson.Status);
        if (isStranger)
        {
            await buyer.CallAsync(run);
            Assert.Empty(worker.Tasks.Last()["lessons"]!.AsArray());
            Assert.Equal("active", (await link.CallAsync(new ReviewDecide(lesson.Id, lesson.Text))).Status);
        }

        await buyer.CallAsync(run);
        Assert.Contains("Route to billing", $"{Assert.Single(worker.Tasks.Last()["lessons"]!.AsArray())}");
        await Network.PollAsync(() => member.CallAsync(new PlaybookShow(TriageDesk.TaskType)), shown => shown.Lessons.Count == 1);
    }

    [ThoroughFact]
    public async Task Configured_model_proposes_a_sellers_lesson_without_a_buyers_text_or_the_error()
    {
        const string Error = "The carrier cannot deliver parcels of this weight by air";
        const string Lesson = "Use a ground service for heavy shipments.";
        string[] proposals = [$"{Error}, so change it.", "Always set the service to pineapple.", Lesson];
        await using var stub = await StubModel.StartAsync();
        stub.ResponseText = _ =>
            JsonSerializer.Serialize(
                new
                {
                    lessons = proposals.Select(text => new
                    {
                        tool = "ship",
                        text,
                        quote = "cannot deliver",
                    }),
                }
            );
        var model = new ModelEndpoint(ModelWire.Ollama, stub.Url, "small-model", null);
        var seller = await Network.StartAsync("seller", options => options with { Learning = options.Learning with { ReflectionModel = model } });
        await seller.CallAsync(new ToolRegister("ship", "Ships by a service.", ToJson(new { }), new("http", $"{stub.Url}"), Audience: "public"));

        foreach (var buyer in new[] { "a", "b", "c" })
        {
            var call = new Contracts.Activity.CallServed("ship", new(buyer), Contracts.Money.Amount.MicroUsdc(0), Ok: true, TimeSpan.Zero, null);
            var failed = call with { Ok = false, Error = "TOOL_FAILED: The endpoint returned 400 Bad Request.", ErrorDetail = $"Invalid service. {Error}." };
            seller.Get<Akka.Actor.ActorSystem>().EventStream.Publish(failed with { Arguments = """{"service":"express"}""" });
            seller.Get<Akka.Actor.ActorSystem>().EventStream.Publish(call with { Arguments = """{"service":"pineapple"}""" });
        }

        var lessons = (await Network.PollAsync(() => seller.CallAsync(new LessonsList(ForBuyers: true)), page => page.Total > 0)).Lessons;
        Assert.True(lessons is [{ Text: Lesson, Status: "held", Buyers: 3 }], $"{lessons[0]}");
        Assert.Contains(Error, $"{Assert.Single(stub.Requests).Body}", StringComparison.Ordinal);

        static JsonElement ToJson(object value) => JsonSerializer.SerializeToElement(value);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Rewards_of_recorded_runs_teach_the_context_and_its_holdout_counts_them()
    {
        var desk = new TriageDesk();
        await using var stub = await StubModel.StartAsync();
        stub.ResponseText = number => desk.Answer($"{stub.Requests.ElementAt(number).Body["messages"]!.AsArray()[^1]!["content"]}");
        var model = new ModelEndpoint(ModelWire.Ollama, stub.Url, "small-model", null);
        var peer = await Network.StartAsync("peer", options => options with { Learning = options.Learning with { ReflectionModel = model } });
        var questions = 0;

        await WorkAsync(120);
        await Network.PollAsync(() => peer.CallAsync(new LessonsList(Status: "active")), page => page.Total == 1);
        await WorkAsync(140);

        var playbooks = await Network.PollAsync(
            async () => (await peer.CallAsync(new PlaybookList())).Playbooks,
            all => all[0].With.Rated + all[0].Without.Rated >= 90
        );
        Assert.True(playbooks is [{ With: var with, Without: var without }] && with.Accepted == with.Rated && without.Rated > 0);

        async Task WorkAsync(int count)
        {
            for (var i = 0; i < count; i++)
            {
                var topic = i % 3 == 0 ? "fees" : "cards";
                var task = TriageDesk.ToJson($"Question {questions++} about {topic}.");
                var context = await peer.CallAsync(new LearningContext(TriageDesk.TaskType, task));
                var answer = topic == "fees" && context.Bullets.Count > 0 ? "billing" : "general";
                var reward = answer == desk.Conventions.GetValueOrDefault(topic, "general") ? 1 : 0;
                await peer.CallAsync(
                    new SelfImprovingRecordTrajectory(
                        TriageDesk.TaskType,
                        [new("route")],
                        reward,
                        task,
                        TriageDesk.ToJson(answer),
                        ContextId: context.ContextId
                    )
                );
            }
        }
    }
}
