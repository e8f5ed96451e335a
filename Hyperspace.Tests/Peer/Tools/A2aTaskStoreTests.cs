using Akka.Event;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Tests.Clusters;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Tools;

public sealed class A2aTaskStoreTests
{
    [Fact]
    public async Task Interrupted_task_is_followed_once_or_else_abandoned()
    {
        using var folders = new TemporaryDirectories();
        var (options, time) = (new PeerOptions { DataDirectory = folders.Next() }, new FakeTimeProvider());
        using (var earlier = new A2aTaskStore(options, time, NoLogger.Instance))
        {
            Assert.Null(earlier.TakeInterrupted("repeated"));
            await earlier.AddAsync("repeated", new("agent", "1"));
            await earlier.AddAsync("canceled", new("agent", "2"));
            Assert.Null(earlier.TakeInterrupted("repeated"));
        }

        using var store = new A2aTaskStore(options, time, NoLogger.Instance);
        var abandoned = new TaskCompletionSource<AgentTask>();
        store.ExpireInterrupted(task => Task.FromResult(abandoned.TrySetResult(task)));

        Assert.Equal(("1", null), (store.TakeInterrupted("repeated")?.Id, store.TakeInterrupted("repeated")?.Id));
        time.Advance(TimeSpan.FromMinutes(15));
        Assert.Equal("2", (await abandoned.Task.WaitAsync(HangGuard.Timeout)).Id);
        Assert.Null(store.TakeInterrupted("canceled"));
    }
}
