using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Common;

public sealed class BackgroundWorkTests : IDisposable
{
    private readonly ActorSystem _peer = ActorSystem.Create("long-work");
    private readonly FakeTimeProvider _time = new();
    private readonly List<string> _log = [];

    public void Dispose() => _peer.Dispose();

    [Fact]
    public void Work_is_listed_after_two_seconds_and_logged_with_its_progress_after_ten()
    {
        var lastOutput = "";
        using (var work = BackgroundWork.For(_peer).Begin("Indexing the documents of /docs", () => lastOutput, _time, _log.Add))
        {
            _time.Advance(TimeSpan.FromSeconds(1.9));
            Assert.Empty(BackgroundWork.For(_peer).InProgress);
            work.Report(3, 10);
            _time.Advance(TimeSpan.FromSeconds(0.1));
            Assert.Equal("Indexing the documents of /docs: 3 of 10, 2 s elapsed", Assert.Single(BackgroundWork.For(_peer).InProgress).ToString());
            Assert.Empty(_log);
            lastOutput = "fetching";
            _time.Advance(TimeSpan.FromSeconds(8));
            Assert.Equal(["Indexing the documents of /docs: 3 of 10, 10 s elapsed. Last output: fetching"], _log);
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.Empty(BackgroundWork.For(_peer).InProgress);
        Assert.Equal("Indexing the documents of /docs: finished after 11 s", _log[^1]);
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal(2, _log.Count);
    }

    [Fact]
    public void Short_work_is_not_logged()
    {
        using (BackgroundWork.For(_peer).Begin("Indexing the documents of /docs", null, _time, _log.Add))
        {
            _time.Advance(TimeSpan.FromSeconds(9));
        }

        Assert.Empty(_log);
    }
}
