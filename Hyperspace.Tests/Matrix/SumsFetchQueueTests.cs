using Hyperspace.Actors.Matrix;

namespace Hyperspace.Tests.Matrix;

public class SumsFetchQueueTests
{
    [Fact]
    public void Capabilities_beyond_the_concurrency_limit_wait_and_share_a_read()
    {
        var queue = new SumsFetchQueue();
        for (var i = 0; i < MatrixExchangeLimits.MaxConcurrentReads; i++)
        {
            Assert.Null(queue.BeginRead(_ => true));
            queue.Add([$"first-{i}"]);
            Assert.NotNull(queue.BeginRead(_ => true));
        }

        queue.Add(["a", "recent"]);
        queue.Add(["a", "b"]);
        Assert.Null(queue.BeginRead(_ => true));
        queue.EndRead();
        Assert.Equal(["a", "b"], queue.BeginRead(capability => capability != "recent"));
    }

    [Fact]
    public void Queue_and_reads_are_bounded()
    {
        var (queue, total) = (new SumsFetchQueue(), 0);
        queue.Add(Enumerable.Range(0, 1000).Select(i => $"tool-{i}"));
        while (queue.BeginRead(_ => true) is { } batch)
        {
            Assert.Equal(MatrixExchangeLimits.MaxCapabilitiesPerRead, batch.Count);
            total += batch.Count;
            queue.EndRead();
        }

        Assert.Equal(MatrixExchangeLimits.MaxQueuedCapabilities, total);
    }
}
