using Hyperspace.Actors.Runtime.Cluster.Election;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Host.Process;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests the processes of one peer on machines with clock skew.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class SharedClockTests(PostgresServer server)
{
    [ThoroughTheory]
    [InlineData(4, true)]
    [InlineData(60, false)]
    public async Task New_leader_continues_from_a_fast_clock_unless_the_skew_was_too_large(int minutes, bool goesOn)
    {
        using var directories = new TemporaryDirectories();
        var (data, database) = (directories.Next(), new DatabaseOptions(PostgresServer.Parse(await server.CreateAsync()), "shop"));
        var ahead = new FakeTimeProvider(DateTimeOffset.UtcNow.AddMinutes(minutes));
        IdentityStore.LoadOrCreate(data, TimeProvider.System);
        foreach (var time in (TimeProvider[])[ahead, TimeProvider.System])
        {
            await using var lease = await LeaderElectionLease.AcquireAsync(database, data, time, _ => { }, default);
        }

        await using var third = await PeerProcess.StartAsync(new PeerOptions { DataDirectory = data, Database = database }, 0, default);
        Assert.Equal(goesOn, third.Services.GetRequiredService<HybridClock>().Next().CompareTo(new HybridClock(ahead).Next()) > 0);
    }
}
