using Google.Protobuf;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

[ThoroughClass]
public class RecallDeduplicationTests : VirtualTimeTest
{
    [Fact]
    public async Task Replica_searches_a_vnode_only_if_its_fingerprint_differs_from_the_callers()
    {
        var peers = await Network.StartCircleAsync(2);
        var vnode = NoteId.Parse(await peers[0].PublishNoteAsync("The ferry leaves at noon."))!.Value.Vnode;
        var (caller, replica) = (peers[0].Rpc, peers[1].PeerId);
        var digests = await new ReplicaClient(caller).GetDigestsAsync(replica, peers[0].PeerId, CancellationToken.None);
        var fingerprint = digests![vnode].Published;
        Assert.Equal(0, await FoundAsync(fingerprint));
        Assert.Equal(1, await FoundAsync(fingerprint + 1));

        // A peer that stores no notes sends no fingerprints.
        Assert.Equal(1, await FoundAsync());

        async Task<int> FoundAsync(params ulong[] searched)
        {
            var request = new MemoryRecallRequest
            {
                Terms = { SearchTokenizer.GetQueryTerms("ferry") },
                Uncounted = { (uint)vnode },
                Searched = { searched },
                Limit = 10,
            };
            var answer = await caller.CallUnaryAsync(replica, RpcMethods.MemoryRecall, request.ToByteArray(), HangGuard.Timeout);
            return MemoryRecallReply.Parser.ParseFrom(answer.Span).Candidates.Count;
        }
    }
}
