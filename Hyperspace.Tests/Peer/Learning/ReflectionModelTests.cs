using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

public sealed class ReflectionModelTests : RealTimeTest
{
    [ThoroughFact]
    public async Task Configured_model_reflects_on_plain_runs_in_the_background()
    {
        await using var stub = await StubModel.StartAsync();
        stub.ResponseText = _ => """{"lessons":[{"tool":"refund","text":"refund takes cents.","quote":"Expected cents"}]}""";
        var model = new ModelEndpoint(ModelWire.Ollama, stub.Url, "small-model", null);
        var peer = await Network.StartAsync("peer", options => options with { Learning = options.Learning with { ReflectionModel = model } });

        await peer.CallAsync(new SelfImprovingRecordTrajectory("general", [new("refund", Ok: false, Error: "Expected cents")], 0));

        await Network.PollAsync(() => peer.CallAsync(new LessonsList()), page => page.Lessons is [{ Text: "refund takes cents.", Generated: true }]);
        Assert.Single(stub.Requests);
    }
}
