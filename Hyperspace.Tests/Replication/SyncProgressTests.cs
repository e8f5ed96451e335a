using Hyperspace.Actors.Common;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Reputation;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Replication;

public class SyncProgressTests
{
    private const string Method = "test.sync";

    [Fact]
    public async Task Progress_counts_missing_records_as_they_arrive_from_a_neighbor()
    {
        var (author, network) = (RatingsTests.CreateIdentity(3), new LoopbackNetwork());
        var (self, neighbour) = (network.Join(RatingsTests.CreateIdentity(1).PeerId), network.Join(RatingsTests.CreateIdentity(2).PeerId));
        var records = Enumerable
            .Range(0, 1500)
            .Select(i => SignedEnvelope.Seal(author.Keys, EnvelopeTypes.Rating, BitConverter.GetBytes(i), new HybridTime(1, 0)))
            .ToDictionary(record => record.Id);
        var ids = IdSet.Create(records.Keys.Select(Convert.FromHexString));
        var service = new SyncService<SetSyncRequest, SetSyncReply>(SetSyncRequest.Parser, SetReconciliation.IsValid, (request, _) =>
            Task.FromResult(
                SetReconciliation.CreateReply(request, ids, (wanted, _) => ([.. wanted.Select(id => records[Convert.ToHexStringLower(id)])], wanted.Count))
            )
        );
        neighbour.Handle(Method, service.Serve);
        self.Connect(neighbour);

        WorkItem? work = null;
        var seen = new List<(long Done, long Total)>();
        var client = new SyncClient(self, self, Method, (what, said) => work = new WorkItem(what, said, new FakeTimeProvider(), _ => { }, _ => { }));
        Task<bool> Take(IReadOnlyList<ReadOnlyMemory<byte>> envelopes, Func<string, bool> wasWanted)
        {
            seen.Add((work!.Progress.Done, work.Progress.Total));
            return Task.FromResult(true);
        }

        Assert.Null(await client.PullAsync(RatingsTests.CreateIdentity(2).PeerId, new SetReconciliation("test", IdSet.Empty), Take, default));
        Assert.Equal((1500, 1500), (work!.Progress.Done, work.Progress.Total));
        Assert.InRange(seen[^1].Done, 1, 1499);
    }

    [Fact]
    public void Concurrent_syncs_share_one_work_item_until_the_last_one_finishes()
    {
        var works = new List<(WorkItem Work, bool HasEnded)>();
        var missed = new SyncProgress(() =>
        {
            var at = works.Count;
            works.Add((new WorkItem("Fetching", null, new FakeTimeProvider(), _ => { }, work => works[at] = (work, true)), false));
            return works[at].Work;
        });

        using (missed.Begin())
        {
            // No records are missing.
        }

        Assert.Empty(works);
        var (one, other) = (missed.Begin(), missed.Begin());
        one.Report(0, 100);
        other.Report(20, 50);
        one.Report(100, 120);
        var (work, _) = Assert.Single(works);
        Assert.Equal((120, 170), (work.Progress.Done, work.Progress.Total));
        one.Dispose();
        Assert.False(works[0].HasEnded);
        other.Dispose();
        Assert.True(works[0].HasEnded);

        using var later = missed.Begin();
        later.Report(0, 1);
        Assert.Equal((0, 1), (works[1].Work.Progress.Done, works[1].Work.Progress.Total));
    }
}
