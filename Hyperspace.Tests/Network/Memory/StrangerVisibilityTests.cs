using System.Collections.Concurrent;
using Google.Protobuf;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests the data that strangers can obtain through the memory protocol.</summary>
[ThoroughClass]
public class StrangerVisibilityTests : VirtualTimeTest
{
    [Fact]
    public async Task Stranger_receives_only_sorted_prefixes_of_a_query()
    {
        var peers = await Network.StartStrangersAsync(2);
        var requests = new ConcurrentBag<MemoryRecallRequest>();
        peers[1].Rpc.Replace(RpcMethods.MemoryRecall, (call, _) => Record(call));
        var recall = new MemoryCommands.Recall("zebra merger lisbon", MemoryScopes.Network, "session", ["tag"], MemoryPeer.Now, MemoryPeer.Now.AddDays(1));
        await peers[0].AskMemoryAsync<MemoriesFound>(recall);

        var request = Assert.Single(requests);
        Assert.Equal(
            new MemoryRecallRequest { Prefixes = { SearchTokenizer.GetQueryTerms(recall.Query).Select(term => term >> 22).Order() }, Limit = 200 },
            request
        );

        async IAsyncEnumerable<ReadOnlyMemory<byte>> Record(RpcCall call)
        {
            await Task.Yield();
            requests.Add(MemoryRecallRequest.Parser.ParseFrom(call.Payload.Span));
            yield return new MemoryRecallReply().ToByteArray();
        }
    }

    [Fact]
    public async Task Public_notes_on_strangers_are_found_by_prefix_and_filtered_locally()
    {
        var peers = await Network.StartStrangersAsync(5);
        var prefix = PrefixSearch.GetTermRange(SearchTokenizer.GetQueryTerms("ferry")[0] >> 22);
        var collision = Enumerable
            .Range(0, 100_000)
            .Select(i => $"w{i}")
            .First(word => SearchTokenizer.GetQueryTerms(word)[0] is var term && term >= prefix.First && term <= prefix.Last);
        await peers[0].AskMemoryAsync<MemoryStored>(new MemoryCommands.Store("other", collision, Audience.Public));
        await peers[0].AskMemoryAsync<MemoryStored>(new MemoryCommands.Store("", "The ferry\u200b is late.", Audience.Public, ["delay"]));
        await peers[0].AskMemoryAsync<MemoryStored>(new MemoryCommands.Store("", "The ferry is blue.", Audience.Public));

        // At least one of the four readers is not a replica of the notes.
        foreach (var reader in peers.Skip(1))
        {
            var found = await reader.AskMemoryAsync<MemoriesFound>(new MemoryCommands.Recall("ferries", MemoryScopes.Network, Tags: ["delay"]));
            Assert.Equal(("The ferry is late.", false), Assert.Single(found.Notes.Select(note => (note.Content, note.IsTrusted))));
            Assert.Equal(["The ferry is blue.", "The ferry is late."], await reader.RecallAllAsync("ferries"));
            Assert.Empty((await reader.AskMemoryAsync<MemoriesFound>(new MemoryCommands.Recall("ferries", MemoryScopes.Circles))).Notes);
        }
    }

    [Fact]
    public void Private_note_reveals_neither_its_session_nor_its_tags()
    {
        var (notes, writer) = MemoryPeer.Notes();
        var records = writer.Decide(new MemoryCommands.Store("marker-session", "marker-text", Tags: ["marker-tag"]), MemoryPeer.Now).Records;
        notes.Add(records);
        Assert.All([.. records, .. writer.Decide(new MemoryCommands.Forget(SessionId: "marker-session"), MemoryPeer.Now).Records], (MemoryRecord record) =>
        {
            Assert.Equal(-1, record.Envelope.Bytes.Span.IndexOf("marker"u8));
            Assert.NotEqual(MemoryPeer.Key(8).GetScope(record.Scope.Author, new("marker-session")), record.Scope);
        });
    }

    [Fact]
    public async Task Stranger_cannot_obtain_other_records_by_reporting_them_as_missing()
    {
        var peers = await Network.StartStrangersAsync(2);
        peers[1].Rpc.Replace(RpcMethods.MemoryMissing, (_, _) => Respond());
        var asked = new string('a', 64);
        Assert.Empty((await new ReplicaClient(peers[0].Rpc).FindMissingAsync(peers[1].PeerId, 0, [asked], CancellationToken.None))!);

        static async IAsyncEnumerable<ReadOnlyMemory<byte>> Respond()
        {
            await Task.Yield();
            yield return new MemoryMissingReply { Ids = { ByteString.CopyFrom(new byte[32]) } }.ToByteArray();
        }
    }
}
