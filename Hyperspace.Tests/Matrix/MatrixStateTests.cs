using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests which sums are stored across a restart, and when this peer's sums are published.</summary>
public sealed class MatrixStateTests : IDisposable
{
    private const string Self = "me";
    private static readonly OutcomeSums Good = OutcomeSums.Empty.With([7], good: true);
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("hyperspace-matrix-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void Database_with_envelopes_of_an_earlier_version_retains_its_sums_and_drops_the_envelopes()
    {
        using (var state = Open())
        {
            Assert.True(state.Merge("alice", "dora/weather", Good));
            state.Store.Write("INSERT INTO proofs VALUES ('alice', 'dora/weather', 1, 5)");
            state.Store.Write("INSERT INTO envelopes VALUES (5, 'alice', x'00')");
            state.Store.Commit();
        }

        using var again = Open();
        Assert.Equal(1UL, again.Model.Find("alice", "dora/weather").Outcomes);
        Assert.False(again.Merge("alice", "dora/weather", Good));
        using var rows = again.Store.Read("SELECT 1 FROM envelopes UNION SELECT 1 FROM proofs");
        Assert.False(rows.Read());
    }

    [Fact]
    public void Restart_publishes_unpublished_sums_and_only_the_most_recently_used_others()
    {
        var ids = Enumerable.Range(0, 20).Select(i => $"dora/{i:D2}").ToList();
        using (var state = Open())
        {
            foreach (var id in ids)
            {
                state.Index.Put(new Capability(id, "tool", id, "Weather.", [], "dora"), long.MaxValue);
                state.Learn(id, "rain", good: true, [], new OutcomeSharing(Audience.Public, PublishesCounts: true));
            }

            ids.Skip(1).ToList().ForEach(id => state.Store.PutPublished(Self, id, 1));
            state.Learn("dora/private", "rain", good: true, []);
            state.Store.Commit();
        }

        using var again = Open();
        Assert.Equal([ids[0], .. ids.TakeLast(MatrixExchangeLimits.RepublishedCapabilities)], again.GetCapabilitiesToRepublish().Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Capability_in_constant_use_is_published_about_hourly_and_does_not_delay_another()
    {
        var outbox = new SumsOutbox(new ExchangeBudget(MatrixExchangeLimits.PublishBytesPerDay), TimeSpan.FromHours(1));
        var published = new List<string>();
        for (var minute = 0; minute < 24 * 60; minute++)
        {
            outbox.Add("dora/busy");
            outbox.Flush(Now.AddMinutes(minute), Publish);
        }

        Assert.InRange(published.Count, 24, 40);
        outbox.Add("dora/new");
        outbox.Flush(Now.AddDays(1), Publish);
        Assert.Contains("dora/new", published);

        int Publish(string capability)
        {
            published.Add(capability);
            return ExchangeLimits.RequestBytes;
        }
    }

    [Fact]
    public void Sums_beyond_the_daily_budget_wait_until_it_refills()
    {
        var (outbox, count) = (new SumsOutbox(new ExchangeBudget(1000), TimeSpan.FromHours(1)), 0);
        Enumerable.Range(0, 15).ToList().ForEach(i => outbox.Add($"dora/{i}"));
        outbox.Flush(Now, Publish);
        Assert.Equal(10, count);
        outbox.Flush(Now.AddDays(1), Publish);
        Assert.Equal((15, true), (count, outbox.IsEmpty));

        int Publish(string capability)
        {
            count++;
            return 100;
        }
    }

    private MatrixState Open() => new(new MatrixStore(_folder.FullName), Self, trust: null);
}
