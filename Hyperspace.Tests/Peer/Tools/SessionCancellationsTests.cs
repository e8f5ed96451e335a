using Akka.Event;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts.State;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Tools;

public class SessionCancellationsTests
{
    [Fact]
    public void Cancellations_of_unknown_sessions_displace_only_each_other()
    {
        var cancellations = new SessionCancellations(new FakeTimeProvider(), NoLogger.Instance);
        var (real, madeUp) = (new SessionId("ses_real"), Enumerable.Range(0, 5_000).Select(i => new SessionId($"ses_work_{i}_1")).ToList());
        cancellations.Add(real);

        madeUp.ForEach(session => cancellations.Add(session, isStored: false));

        Assert.Equal([true, false, true], new[] { real, madeUp[0], madeUp[^1] }.Select(cancellations.Contains));
    }
}
