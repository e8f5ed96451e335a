using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

/// <summary>Stores and reads the notes of a <see cref="TestPeer"/>.</summary>
internal static class NoteExtensions
{
    public static Task<T> AskMemoryAsync<T>(this TestPeer peer, object command) => peer.AskAsync<ActorKeys.Memory, T>(command);

    public static async Task<string> StoreAsync(this TestPeer peer, string content, string? audience = null, string? sessionId = null) =>
        (await peer.CallAsync(new Client.Api.MemoryStore(System.Text.Json.JsonSerializer.SerializeToElement(content), sessionId, Audience: audience))).Id;

    /// <summary>Returns the texts of the matching notes, best first.</summary>
    public static async Task<IReadOnlyList<string>> RecallAsync(this TestPeer peer, string query, string scope = "mine", string? sessionId = null) =>
        [.. (await peer.CallAsync(new Client.Api.MemoryRecall(query, scope, sessionId))).Select(note => note.Content)];

    public static async Task<string> PublishNoteAsync(this TestPeer peer, string content) =>
        (await peer.AskMemoryAsync<MemoryStored>(new MemoryCommands.Store("", content, Audience.Public))).Id;

    /// <summary>Returns the texts of the matching notes in the whole network, in alphabetical order.</summary>
    public static async Task<IReadOnlyList<string>> RecallAllAsync(this TestPeer peer, string query)
    {
        var found = await peer.AskMemoryAsync<MemoriesFound>(new MemoryCommands.Recall(query, MemoryScopes.Network, Limit: 100));
        return [.. found.Notes.Select(note => note.Content).Order()];
    }

    /// <summary>Returns the number of records that a peer stores as a replica.</summary>
    public static async Task<int> CountHeldAsync(this TestPeer peer) => (await peer.AskMemoryAsync<MemoryStatus>(new MemoryCommands.GetStatus())).StoredRecords;

    /// <summary>Returns an author's records that a replica stores.</summary>
    public static Task<IReadOnlyList<MemoryRecord>> GetOwnRecordsAsync(this TestPeer author, TestPeer replica) =>
        author.Network.RunAsync(new ReplicaClient(author.Rpc).GetAuthoredRecordsAsync(replica.PeerId, author.PeerId, CancellationToken.None));

    /// <summary>Stops a peer and deletes its notes and their encryption key. The peer's identity is retained.</summary>
    public static async Task LoseMemoryAsync(this TestPeer peer)
    {
        await peer.StopAsync();
        Array.ForEach(Directory.GetFiles(peer.DataDirectory, "memory.*"), File.Delete);
        Array.ForEach(Directory.GetFiles(peer.DataDirectory, "records.db*"), File.Delete);
    }

    /// <summary>Restarts a peer with records that bypass its checks.</summary>
    public static async Task RestartWithRecordsAsync(this TestPeer peer, params MemoryChange[] changes)
    {
        await peer.StopAsync();
        using (var store = new NoteStore(peer.DataDirectory))
        {
            await Task.WhenAll(changes.Select(change => store.WriteAsync(change)));
        }

        await peer.StartAsync();
        await peer.Network.UntilConnectedAsync();
    }
}
