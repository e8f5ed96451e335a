using Hyperspace.Actors.Learning.Trajectories;

namespace Hyperspace.Tests.Learning.Trajectories;

public class SharedEnvelopesTests
{
    [Fact]
    public void Passivated_envelopes_are_listed_by_id_and_new_envelopes_are_deferred()
    {
        var (a, b) = (Runs.Delta(1, "a", 1, 0), Runs.Delta(2, "b", 1, 0));
        var passivated = SharedEnvelopes.Unknown.WithActive([a]).Passivate().Defer(b).Defer(b).Defer(a);
        Assert.Equal(new[] { a.Id, b.Id }.Order(), passivated.Ids.Order());
        Assert.Equal((true, false), (passivated.IsPassivated(a.Id), passivated.IsPassivated(b.Id)));
        Assert.Null(passivated.Find(a.Id));
        Assert.Same(b, passivated.Find(b.Id));
        Assert.Equal([b], passivated.Deferred);

        var active = passivated.WithoutDeferred().WithActive([a, b]);
        Assert.Same(a, active.Find(a.Id));
        Assert.Equal((true, 2, 0), (active.IsKnown, active.Ids.Count(), active.Deferred.Count));
    }

    [Fact]
    public void Envelopes_are_unknown_until_the_task_type_has_been_active()
    {
        Assert.False(SharedEnvelopes.Unknown.IsKnown);
        Assert.False(SharedEnvelopes.Unknown.Defer(Runs.Delta(1, "a", 1, 0)).Passivate().IsKnown);
        Assert.True(SharedEnvelopes.Unknown.WithActive([]).IsKnown);
    }

    [Fact]
    public void Deferred_envelopes_are_limited()
    {
        var full = Enumerable.Range(0, 100).Aggregate(SharedEnvelopes.Unknown, (state, i) => state.Defer(Runs.Delta(1, $"text {i}", 1, 0, i)));
        Assert.Equal(SharedEnvelopes.MaxDeferred, full.Deferred.Count);
    }
}
