using Hyperspace.Actors.Network.Access;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests how a seller's slots are shared between callers.</summary>
public class FairQueueTests
{
    private const int MaxQueued = 64;

    [Fact]
    public async Task Callers_take_turns_and_members_go_before_strangers()
    {
        var (queue, order) = (new FairQueue(used => used.Total == 0, MaxQueued), "");
        var waiting = "aaaasbbc".Select(async id => (Id: id, Slot: await queue.EnterAsync($"{id}", id == 's', default))).ToList();
        await foreach (var entered in Task.WhenEach(waiting))
        {
            order += (await entered).Id;
            (await entered).Slot!.Dispose();
        }

        Assert.Equal(("abcabaas", true), (order, queue.IsIdle));
    }

    [Fact]
    public async Task Full_queue_rejects_the_caller_that_filled_it_and_skips_canceled_requests()
    {
        var queue = new FairQueue(used => used.Total == 0, MaxQueued);
        using var cancel = new CancellationTokenSource();
        var flood = Enumerable.Range(0, MaxQueued + 1).Select(_ => queue.EnterAsync("a", false, cancel.Token).AsTask()).ToList();
        var other = queue.EnterAsync("b", false, default);
        Assert.Null(await flood[^1]);

        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => flood[1]);
        (await flood[0])!.Dispose();
        (await other)!.Dispose();
        Assert.True(queue.IsIdle);
    }

    [Fact]
    public void No_caller_takes_all_slots()
    {
        var slots = FairQueue.WithHeadroom(100);
        Assert.Equal([40, 48, 10], "sab".Select(id => Enumerable.Range(0, 100).Count(_ => slots.TryEnter($"{id}", id == 's') is not null)));
    }
}
