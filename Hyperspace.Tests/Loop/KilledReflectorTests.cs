using System.Text.Json.Nodes;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

/// <summary>Kills a peer while a slow model reflects on the peer's runs. The first kill is a real <c>kill -9</c>.</summary>
public sealed class KilledReflectorTests() : RealTimeTest(usesTcp: true)
{
    private const string TaskType = "slow";
    private const string Sentence = "Use few words.";
    private const int Runs = ReflectionQueueActor.MaxQueueLength;
    private readonly SemaphoreSlim _turns = new(0);
    private StubModel _model = null!;
    private TestPeer _peer = null!;

    public override async Task InitializeAsync()
    {
        // The model words every answer differently, so a run that is analyzed twice gives two lessons.
        _model = await StubModel.StartAsync();
        (_model.ResponseGate, _model.ResponseText) = (_turns, _ =>
            $$"""{"tags":[],"insights":[{"section":"strategies","text":"Advice {{_model.Requests.Count}}."}]}"""
        );
        _peer = Network.Add("reflecting").Set("--share", "public").Set("--reflector", $"ollama={_model.Url},model=slow");
        await _peer.StartProcessAsync();
    }

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        await _model.DisposeAsync();
        _turns.Dispose();
    }

    [ThoroughFact]
    public async Task Each_run_gives_exactly_one_lesson_across_kills()
    {
        await _peer.Api.CallAsync(
            "learning.reflect",
            Of(
                new()
                {
                    ["execution"] = "before",
                    ["outcome"] = "success",
                    ["insights"] = new JsonArray(Sentence),
                }
            )
        );
        var contexts = new List<string>();
        for (var i = 0; i < Runs; i++)
        {
            var context = (await _peer.Api.CallAsync("learning.context", Of(new() { ["input"] = "words" })))!;
            Assert.Contains(context["bullets"]!.AsArray(), bullet => bullet!["text"]!.GetValue<string>() == Sentence);
            contexts.Add(context["contextId"]!.GetValue<string>());
        }

        foreach (var context in contexts)
        {
            await _peer.Api.CallAsync(
                "selfImproving.recordTrajectory",
                Of(
                    new()
                    {
                        ["steps"] = Steps(),
                        ["reward"] = 1,
                        ["contextId"] = context,
                    }
                )
            );
        }

        // The model is processing one run and the other runs are queued.
        await Eventually.TrueAsync(() => _model.Requests.Count > 0);
        await KillAsync();

        _turns.Release(5);
        await UntilCountedAsync(5);
        await KillAsync();

        _turns.Release(Runs);
        await UntilCountedAsync(Runs);

        // Runs that the model has already answered are not sent again.
        await KillAsync();
        var asked = _model.Requests.Count;
        await _peer.Api.CallAsync("selfImproving.recordTrajectory", Of(new() { ["steps"] = Steps(), ["reward"] = 1 }));
        await Eventually.TrueAsync(() => _model.Requests.Count > asked);
        await UntilCountedAsync(Runs + 1);
        Assert.Equal(asked + 1, _model.Requests.Count);
    }

    private static JsonArray Steps() => [new JsonObject { ["name"] = "look", ["ok"] = true }];

    private static JsonObject Of(JsonObject parameters)
    {
        parameters["taskType"] = TaskType;
        return parameters;
    }

    private async Task KillAsync()
    {
        await _peer.KillAsync();
        await _peer.StartAsync();
    }

    private async Task UntilCountedAsync(int count) => Assert.Equal(count, await Eventually.PollAsync(CountedAsync, counted => counted >= count));

    private Task<int> CountedAsync()
    {
        var sources = LearnerFiles.Lessons(_peer.DataDirectory).SelectMany(record => record.Lesson!.Sources).ToList();
        Assert.Distinct(sources);
        return Task.FromResult(sources.Count);
    }
}
