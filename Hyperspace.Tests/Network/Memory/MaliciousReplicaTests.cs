using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

[ThoroughClass]
public class MaliciousReplicaTests : VirtualTimeTest
{
    [Fact]
    public async Task Replica_that_fabricates_results_cannot_hide_a_note()
    {
        var peers = await Network.StartCircleAsync(4);
        await peers[1].PublishNoteAsync("The ferry leaves at noon.");
        peers[0].Rpc.Replace(RpcMethods.MemoryRecall, RespondWithFakeCandidates);
        Assert.Equal(["The ferry leaves at noon."], await peers[2].RecallAllAsync("ferry"));
    }

    /// <summary>
    /// Each replica claims to have the best note but omits its content. It then stalls until every replica has received the follow-up request.
    /// </summary>
    [Fact]
    public async Task Omitted_notes_are_requested_from_all_replicas_concurrently()
    {
        var peers = await Network.StartCircleAsync(4);
        await peers[0].PublishNoteAsync("The ferry leaves at noon.");
        var (asked, askedAgain) = (0, 0);
        var followUps = new ConcurrentBag<DateTimeOffset>();
        var together = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        foreach (var replica in peers.Skip(1))
        {
            replica.Rpc.Replace(RpcMethods.MemoryRecall, StallAsync);
        }

        Assert.Equal(["The ferry leaves at noon."], await peers[0].RecallAllAsync("ferry"));
        Assert.InRange(askedAgain, 2, asked);
        Assert.Equal(followUps.Min(), followUps.Max(), TimeSpan.FromMilliseconds(100));

        async IAsyncEnumerable<ReadOnlyMemory<byte>> StallAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
        {
            var request = MemoryRecallRequest.Parser.ParseFrom(call.Payload.Span);
            if (request.Enclosed > 0)
            {
                yield return CreateFakeReply(request.Terms.Count, 1, (byte)Interlocked.Increment(ref asked));
                yield break;
            }

            followUps.Add(Network.Time.GetUtcNow());
            if (Interlocked.Increment(ref askedAgain) == asked)
            {
                together.SetResult();
            }

            await together.Task.WaitAsync(cancellationToken);
            yield return CreateFakeReply(request.Terms.Count, 1, 0);
        }
    }

    [Theory]
    [InlineData(0UL, true)]
    [InlineData(4_000_000_000_000UL, true)]
    [InlineData(1UL << 62, false)]
    public void Note_with_an_out_of_range_expiry_is_rejected(ulong expiresMs, bool isNote)
    {
        var item = new MemoryItem
        {
            Scope = ByteString.CopyFrom(new byte[16]),
            Seq = 1,
            ExpiresMs = expiresMs,
            Published = true,
            Open = new MemoryContent { Text = "Tomorrow." },
        };
        var envelope = SignedEnvelope.Seal(GoldenKeys.CreateIdentity(1).Keys, EnvelopeTypes.Memory, item.ToByteArray(), new HybridTime(1, 1));
        Assert.Equal(isNote, MemoryRecord.Open(envelope.Bytes, out _) is not null);
    }

    // Fills the response with the maximum number of perfectly matching candidates, none of which exists.
    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> RespondWithFakeCandidates(
        RpcCall call,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await Task.CompletedTask;
        yield return CreateFakeReply(MemoryRecallRequest.Parser.ParseFrom(call.Payload.Span).Terms.Count, 200, 0);
    }

    private static byte[] CreateFakeReply(int terms, int candidates, byte first)
    {
        var counts = new MemoryCounts
        {
            Count = 1000,
            Length = 1000,
            WithTerm = { new uint[terms] },
        };
        var reply = new MemoryRecallReply { Items = counts, Scopes = counts };
        for (var i = 0; i < candidates; i++)
        {
            reply.Candidates.Add(
                new MemoryCandidate
                {
                    Id = ByteString.CopyFrom([(byte)(first + i), .. new byte[31]]),
                    Frequencies = { Enumerable.Repeat(1e9f, terms) },
                    Length = 1,
                    ScopeFrequencies = { Enumerable.Repeat(1_000_000u, terms) },
                    ScopeLength = 1,
                }
            );
        }

        return reply.ToByteArray();
    }
}
